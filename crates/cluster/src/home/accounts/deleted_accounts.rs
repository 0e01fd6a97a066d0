//! Removes a deleted account from this shard: its sessions and data, and its affiliations, nicks and seats in rooms. The home
//! then reports the removal to meta. Once all homes have reported, a new account may take the name.

use std::collections::BTreeMap;

use conclave_accounts::{AccountData, AccountStep, SessionChange, SessionRequest};
use conclave_muc::Room;
use conclave_xmpp::{BareJid, Condition, Feature, Iq, IqKind, Message, MessageKind, Stanza, StanzaError};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::Verdict;
use crate::delivery::request::{Request, RequestKind};
use crate::home::barrier::Unlogged;
use crate::incarnation::Incarnation;
use crate::meta::DeletedAccount;
use crate::planted::{self, Bug};
use crate::shard::Shard;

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

impl Home {
    /// Stores meta's current list of deleted accounts. An account stays on that list until every shard has removed its data.
    pub fn note_deleted_accounts(&mut self, deleted: &[DeletedAccount]) {
        let known = std::mem::take(&mut self.deleted_accounts.0);
        let state = |one: &DeletedAccount| {
            let known = known.get(&one.account).filter(|state| state.number == one.number).cloned();
            let (told, unconfirmed) = known.map(|state| (state.told, state.unconfirmed)).unwrap_or_default();
            (one.account.clone(), State { number: one.number, here: one.here, told, unconfirmed })
        };
        self.deleted_accounts.0 = deleted.iter().map(state).collect();
    }

    /// Refuses the request and returns `true` if its account has been deleted. Such requests arrive until the client's connection
    /// learns of the deletion. Error stanzas are not refused, so that bounces still reach their senders.
    ///
    /// Below feature level 6, a new account that reuses the name may be refused by mistake. This happens while the home's copy of
    /// meta is stale.
    pub(super) fn declines_deleted(
        &mut self,
        shard: &Shard,
        from: Incarnation,
        request: &Request,
        out: &mut Vec<HomeOutput>,
    ) -> bool {
        let account = request.session.jid.to_bare();
        let is_over = self.ahead.sessions(shard).generations().get(&account).is_some_and(|next| request.generation < *next);
        if !is_over && self.deleted_accounts.0.get(&account).is_none_or(|state| request.generation >= state.number) {
            return false;
        }
        let asking = Asking { request, at: from.attachment() };
        match &request.kind {
            RequestKind::Session(SessionRequest::Rebind { .. }) => self.tell(asking, Verdict::Replaced, out),
            kind if kind.is_repeated_until_answered() => return false,
            RequestKind::DirectStanza(_, stanza) if !is_over || is_error(stanza) => return false,
            RequestKind::DirectStanza(to, stanza) => self.refuse(&to.to_bare(), stanza, asking, &deleted(), out),
            RequestKind::Room(room, stanza) if is_over => self.refuse(room, stanza, asking, &deleted(), out),
            RequestKind::Room(room, stanza) => {
                let error = StanzaError::wait(
                    "a deleted account with your name is still being removed from the rooms; try again in a moment",
                );
                self.refuse(room, stanza, asking, &error, out);
            }
            RequestKind::AccountStanza(stanza) => self.answer_user(stanza.error_reply(&deleted()), asking, out),
            RequestKind::LegacyVCardIq(_) | RequestKind::SetVCard(_) => self.tell(asking, Verdict::Declined, out),
            _ => self.done(asking, out),
        }
        true
    }

    /// Continues to remove deleted accounts from this shard, and reports each finished one to meta. `now` is the home's monotonic
    /// time in milliseconds.
    pub(super) fn clear_deleted_accounts(&mut self, shard: &Shard, now: u64, out: &mut Vec<HomeOutput>) {
        if self.epoch.is_none() {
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
            let is_logged = self.ahead.sessions(shard).generations().get(&account).is_some_and(|next| *next >= state.number);
            if !is_logged && state.unconfirmed.is_none() {
                if !(self.has_capacity()
                    && self.clear_rooms(shard, &account, out)
                    && self.clear_contacts(shard, &account, out)
                    && self.clear_files(shard, &account, out))
                {
                    continue;
                }
                self.end_generation(shard, &account, state.number, out);
            }
            let unconfirmed = self.unconfirmed(shard, state.unconfirmed.as_deref());
            let told = (unconfirmed.is_empty() || planted::is(Bug::ClearedEarly)).then_some(now);
            self.deleted_accounts.0.insert(account.clone(), State { told, unconfirmed: Some(unconfirmed), ..state });
            if told.is_some() {
                // Tell meta that the account is removed, but only after a barrier. Another replica may have become the home
                // unnoticed, and may have added the account to more rooms.
                let unlogged = Unlogged { cleared: Some((account, state.number)), ..Unlogged::default() };
                self.barrier.push(unlogged, self.ahead.proposed());
                self.begin_barrier(out);
            }
        }
    }

    /// Removes a deleted account from rooms while the log has capacity. Returns true if no room knew it.
    fn clear_rooms(&mut self, shard: &Shard, account: &BareJid, out: &mut Vec<HomeOutput>) -> bool {
        let knows = |room: &&Room| room.forgetting(account).is_some();
        let known: Vec<BareJid> =
            shard.rooms.values().chain(self.ahead.rooms()).filter(knows).map(|room| room.jid().clone()).collect();
        for room in &known {
            // `change` is `None` if an entry in flight already removes the account from this room.
            if let Some(change) = self.speculative_room(shard, room).forgetting(account).filter(|_| self.has_capacity()) {
                self.change_room(shard, room, None, change, out);
            }
        }
        known.is_empty()
    }

    /// Cancels the subscriptions between this shard's accounts and a deleted one. Returns false if the log ran out of capacity.
    fn clear_contacts(&mut self, shard: &Shard, deleted: &BareJid, out: &mut Vec<HomeOutput>) -> bool {
        let accounts = self.ahead.sessions(shard).acquaintances(deleted);
        accounts.iter().filter(|_| !planted::is(Bug::ContactsInherited)).all(|account| {
            self.decide(shard, out, |decision| decision.forget(account, deleted));
            self.has_capacity()
        })
    }

    /// Unbinds the sessions of a deleted account. It does not wait for the sessions' nodes, because a node may be stalled. It
    /// then drops the data, and logs the deletion, so that the shard refuses the account's later requests.
    fn end_generation(&mut self, shard: &Shard, account: &BareJid, next: u64, out: &mut Vec<HomeOutput>) {
        for session in self.ahead.sessions(shard).of(account).map(|bound| bound.session.clone()).collect::<Vec<_>>() {
            self.change_sessions(shard, None, SessionChange::Unbound { session }, out);
        }
        // Only a vCard can exist below feature level 10.
        let mut data = self.ahead.sessions(shard).data(account);
        if data.vcard.take().is_some() {
            self.change_sessions(shard, None, SessionChange::VCard(account.clone(), None), out);
        }
        if data != AccountData::default() {
            self.decide(shard, out, |decision| decision.cancel_remote_subscriptions(account));
            self.decide(shard, out, |decision| decision.push(AccountStep::Erase(account.clone())));
        }
        if self.settings.has(Feature::Generations) {
            self.change_sessions(shard, None, SessionChange::Deleted { account: account.clone(), generation: next }, out);
        }
    }
}

fn deleted() -> StanzaError {
    StanzaError::new(Condition::NotAuthorized).text("your account was deleted")
}

fn is_error(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Message(Message { kind: MessageKind::Error, .. }) | Stanza::Iq(Iq { kind: IqKind::Error, .. }))
}
