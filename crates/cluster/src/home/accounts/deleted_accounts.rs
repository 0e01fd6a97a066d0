//! Removes a deleted account from this shard: its sessions and data, and its affiliations, nicks and seats in rooms. The home
//! then reports the removal to meta. Once all homes have reported, a new account may take the name.

use std::collections::BTreeMap;

use conclave_accounts::{AccountData, AccountStep, SessionChange, SessionRequest};
use conclave_muc::Room;
use conclave_xmpp::{BareJid, Condition, Feature, Iq, IqKind, Message, MessageKind, Stanza, StanzaError};

use super::Accounts;
use crate::delivery::answer::Verdict;
use crate::delivery::request::{Request, RequestKind};
use crate::home::answers::Asking;
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::home::rooms::Rooms;
use crate::incarnation::Incarnation;
use crate::meta::DeletedAccount;
use crate::planted::{self, Bug};

/// The home reports to meta when it has removed a deleted account from the shard. A report can be lost, so the home repeats it at
/// this interval.
const TELL_AGAIN_MS: u64 = 2_000;

/// Meta's list of deleted accounts. An account stays on it until every shard has removed its data.
#[derive(Debug, Default)]
pub(super) struct DeletedAccounts(BTreeMap<BareJid, State>);

impl DeletedAccounts {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[derive(Clone, Debug)]
struct State {
    number: u64,
    here: bool,
    /// When this home last told meta that the deleted account is removed from all rooms of the shard.
    told: Option<u64>,
    /// Once the account is removed here: the envelopes from before that are still unconfirmed. They must not reach the next
    /// account of that name.
    unconfirmed: Option<Vec<(u16, u64)>>,
}

impl Accounts {
    /// Stores meta's current list of deleted accounts. An account stays on that list until every shard has removed its data.
    pub fn note_deleted_accounts(&mut self, deleted: &[DeletedAccount]) {
        let known = std::mem::take(&mut self.deleted_accounts.0);
        let state = |one: &DeletedAccount| {
            let known = known.get(&one.account).filter(|state| state.number == one.number).cloned();
            let told = known.as_ref().and_then(|state| state.told);
            let unconfirmed = known.and_then(|state| state.unconfirmed);
            (one.account.clone(), State { number: one.number, here: one.here, told, unconfirmed })
        };
        self.deleted_accounts.0 = deleted.iter().map(state).collect();
    }

    /// Refuses the request and returns `true` if its account has been deleted. Such requests arrive until the client's connection
    /// learns of the deletion. Error stanzas are not refused, so that bounces still reach their senders.
    ///
    /// Below feature level 6, a new account that reuses the name may be refused by mistake. This happens while the home's copy of
    /// meta is stale.
    pub fn declines_deleted(&mut self, home: &mut HomeContext, from: Incarnation, request: &Request) -> bool {
        let account = request.session.jid.to_bare();
        let is_over = home.speculative_accounts().generations().get(&account).is_some_and(|next| request.generation < *next);
        if !is_over && self.deleted_accounts.0.get(&account).is_none_or(|state| request.generation >= state.number) {
            return false;
        }

        let asking = Asking { request, at: from.attachment() };
        match &request.kind {
            RequestKind::Session(SessionRequest::Rebind { .. }) => home.tell(asking, Verdict::Replaced),
            kind if kind.is_repeated_until_answered() => return false,
            RequestKind::DirectStanza(_, stanza) if !is_over || is_error(stanza) => return false,
            RequestKind::DirectStanza(to, stanza) => home.refuse(&to.to_bare(), stanza, asking, &deleted()),
            RequestKind::Room(room, stanza) if is_over => home.refuse(room, stanza, asking, &deleted()),
            RequestKind::Room(room, stanza) => {
                let error = StanzaError::wait(
                    "a deleted account with your name is still being removed from the rooms; try again in a moment",
                );
                home.refuse(room, stanza, asking, &error);
            }
            RequestKind::AccountStanza(stanza) => home.answer_user(stanza.error_reply(&deleted()), asking),
            RequestKind::LegacyVCardIq(_) | RequestKind::SetVCard(_) => home.tell(asking, Verdict::Declined),
            _ => home.done(asking),
        }
        true
    }

    /// Continues to remove deleted accounts from this shard, and reports each finished one to meta. `now` is the home's monotonic
    /// time in milliseconds.
    pub fn clear_deleted_accounts(&mut self, home: &mut HomeContext, rooms: &mut Rooms, now: u64) {
        if !home.serves() {
            return;
        }

        let due = |state: &State| state.here && state.told.is_none_or(|told| now >= told + TELL_AGAIN_MS);
        let accounts: Vec<(BareJid, State)> = self
            .deleted_accounts
            .0
            .iter()
            .filter(|(_, state)| due(state))
            .map(|(jid, state)| (jid.clone(), state.clone()))
            .collect();

        for (account, state) in accounts {
            // Remove a deleted account's data only once. Whatever the JID gets afterwards, such as an affiliation, belongs to the
            // next account with that name.
            let is_logged = home.speculative_accounts().generations().get(&account).is_some_and(|next| *next >= state.number);

            if !is_logged && state.unconfirmed.is_none() {
                if !(home.has_capacity()
                    && self.clear_rooms(home, rooms, &account)
                    && self.clear_contacts(home, &account)
                    && self.clear_files(home, &account))
                {
                    continue;
                }
                self.end_generation(home, &account, state.number);
            }

            let unconfirmed = self.unconfirmed(home, state.unconfirmed.as_deref());
            let told = (unconfirmed.is_empty() || planted::is(Bug::ClearedEarly)).then_some(now);
            self.deleted_accounts.0.insert(account.clone(), State { told, unconfirmed: Some(unconfirmed), ..state });

            if told.is_some() {
                // Tell meta that the account is removed, but only after a barrier. Another replica may have become the home
                // unnoticed, and may have added the account to more rooms.
                let unlogged = Unlogged { cleared: Some((account, state.number)), ..Unlogged::default() };
                home.queue(unlogged);
                home.begin_barrier();
            }
        }
    }

    /// Removes a deleted account from rooms while the log has capacity. Returns true if no room knew it.
    fn clear_rooms(&mut self, home: &mut HomeContext, rooms: &mut Rooms, account: &BareJid) -> bool {
        let knows = |room: &&Room| room.forgetting(account).is_some();
        let known: Vec<BareJid> =
            home.shard.rooms.values().chain(home.shared.ahead.rooms()).filter(knows).map(|room| room.jid().clone()).collect();

        for room in &known {
            // `change` is `None` if an entry in flight already removes the account from this room.
            if let Some(change) = home.speculative_room(room).forgetting(account).filter(|_| home.has_capacity()) {
                rooms.change_room(home, room, None, change);
            }
        }
        known.is_empty()
    }

    /// Cancels the subscriptions between this shard's accounts and a deleted one. Returns false if the log ran out of capacity.
    fn clear_contacts(&mut self, home: &mut HomeContext, deleted: &BareJid) -> bool {
        let accounts = home.speculative_accounts().acquaintances(deleted);
        accounts.iter().filter(|_| !planted::is(Bug::ContactsInherited)).all(|account| {
            self.decide(home, |decision| decision.forget(account, deleted));
            home.has_capacity()
        })
    }

    /// Unbinds the sessions of a deleted account. It does not wait for the sessions' nodes, because a node may be stalled. It
    /// then drops the data, and logs the deletion, so that the shard refuses the account's later requests.
    fn end_generation(&mut self, home: &mut HomeContext, account: &BareJid, next: u64) {
        for session in home.speculative_accounts().of(account).map(|bound| bound.session.clone()).collect::<Vec<_>>() {
            self.change_sessions(home, None, SessionChange::Unbound { session });
        }

        // Only a vCard can exist below feature level 10.
        let mut data = home.speculative_accounts().data(account);
        if data.vcard.take().is_some() {
            self.change_sessions(home, None, SessionChange::VCard(account.clone(), None));
        }
        if data != AccountData::default() {
            self.decide(home, |decision| decision.cancel_remote_subscriptions(account));
            self.decide(home, |decision| decision.push(AccountStep::Erase(account.clone())));
        }

        if home.has(Feature::Generations) {
            self.change_sessions(home, None, SessionChange::Deleted { account: account.clone(), generation: next });
        }
    }
}

fn deleted() -> StanzaError {
    StanzaError::new(Condition::NotAuthorized).text("your account was deleted")
}

fn is_error(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Message(Message { kind: MessageKind::Error, .. }) | Stanza::Iq(Iq { kind: IqKind::Error, .. }))
}
