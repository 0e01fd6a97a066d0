//! Removes a deleted account from this shard: its sessions and data, and its affiliations, nicks and seats in rooms. The home
//! then reports the removal to meta. Once all homes have reported, a new account may take the name.

use std::collections::BTreeMap;

use conclave_accounts::{AccountData, AccountStep, SessionChange, SessionRequest};
use conclave_meta::{Incarnation, OpenDeletions};
use conclave_xmpp::{BareJid, Condition, Iq, IqKind, Message, MessageKind, Stanza, StanzaError};

use super::Accounts;
use crate::delivery::answer::HomeReply;
use crate::delivery::request::{Request, RequestKind};
use crate::home::answers::Asking;
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::home::rooms::Rooms;
use crate::planted::{self, Bug};

/// The home reports to meta when it has removed a deleted account from the shard. A report can be lost, so the home repeats it at
/// this interval.
const TELL_AGAIN_MS: u64 = 2_000;

/// How many deleted accounts a home removes at a time. This bounds the work of a tick.
const CLEARING_MAX: usize = 256;

/// How many reports of a home wait for meta at a time. Meta takes them one by one, so further ones would only be repeated.
const REPORTS_MAX: usize = 64;

/// The home's progress with the open deletions. It takes them in the order of their numbers, which are the keys of the maps.
#[derive(Debug, Default)]
pub(super) struct DeletedAccounts {
    open: OpenDeletions,
    /// The highest number that has entered `clearing`.
    last_begun: u64,
    clearing: BTreeMap<u64, BareJid>,
    cleared: BTreeMap<u64, Report>,
}

impl DeletedAccounts {
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Takes the accounts that are being removed, and as many further ones as fit.
    fn take_clearing(&mut self) -> BTreeMap<u64, BareJid> {
        let mut clearing = std::mem::take(&mut self.clearing);
        for (number, account) in self.open.after(self.last_begun).take(CLEARING_MAX - clearing.len()) {
            clearing.insert(*number, account.clone());
            self.last_begun = *number;
        }
        clearing
    }

    /// Takes the oldest reports that meta still awaits, and drops the others on the way.
    fn take_reports(&mut self, shard: u16) -> Vec<(u64, Report)> {
        let open = &self.open;
        let oldest = std::iter::from_fn(|| self.cleared.pop_first());
        oldest.filter(|(number, report)| open.awaits(&report.account, *number, shard)).take(REPORTS_MAX).collect()
    }
}

/// An account that is removed from this shard.
#[derive(Debug)]
struct Report {
    account: BareJid,
    /// When this home last told meta.
    told: Option<u64>,
    /// The envelopes from before the removal that are still unconfirmed. They must not reach the next account of that name.
    unconfirmed: Vec<(u16, u64)>,
    /// A revision of the groups that lacks the account, until the home has compared it. The next account must find no mark.
    team_revision: Option<u64>,
}

impl Accounts {
    /// Stores meta's current list of deleted accounts. An account stays on that list until every shard has removed its data.
    pub fn note_deleted_accounts(&mut self, deleted: &OpenDeletions) {
        self.deleted_accounts.open = deleted.clone();
    }

    /// Refuses the request and returns `true` if its account has been deleted. Such requests arrive until the client's connection
    /// learns of the deletion. Error stanzas are not refused, so that bounces still reach their senders.
    pub fn declines_deleted(&mut self, home: &mut HomeContext, from: Incarnation, request: &Request) -> bool {
        let account = request.session.jid.to_bare();
        let is_over = home.speculative_accounts().has_ended(&account, request.generation);
        if !is_over && self.deleted_accounts.open.get(&account).is_none_or(|deletion| request.generation >= deletion.number) {
            return false;
        }

        let asking = Asking { request, at: from.attachment() };
        match &request.kind {
            RequestKind::Session(SessionRequest::Rebind { .. }) => home.tell(asking, HomeReply::Replaced),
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
            RequestKind::AccountIq(_) => home.tell(asking, HomeReply::Declined),
            _ => home.done(asking),
        }
        true
    }

    /// Continues to remove deleted accounts from this shard, and reports each finished one to meta. `now` is the home's monotonic
    /// time in milliseconds. `teams_compared` is the revision of the groups up to which all removals are proposed.
    pub fn clear_deleted_accounts(&mut self, home: &mut HomeContext, rooms: &mut Rooms, teams_compared: u64, now: u64) {
        if !home.serves() {
            return;
        }

        let shard = home.shared.directory.shard;
        for (number, account) in self.deleted_accounts.take_clearing() {
            if !self.deleted_accounts.open.awaits(&account, number, shard) {
                continue;
            }

            if self.clear_account(home, rooms, &account, number) {
                let unconfirmed = self.unconfirmed(home, None);
                let team_revision = Some(home.shared.directory.teams.revision()).filter(|due| *due > teams_compared);
                self.deleted_accounts.cleared.insert(number, Report { account, told: None, unconfirmed, team_revision });
            } else {
                self.deleted_accounts.clearing.insert(number, account);
            }
        }

        self.report_cleared(home, teams_compared, now);
    }

    fn report_cleared(&mut self, home: &mut HomeContext, teams_compared: u64, now: u64) {
        for (number, mut report) in self.deleted_accounts.take_reports(home.shared.directory.shard) {
            if report.team_revision.take_if(|due| *due <= teams_compared).is_some() {
                // Until now, the account's colleagues have sent it their presences.
                report.unconfirmed = self.unconfirmed(home, None);
            }
            let is_unmarked = report.team_revision.is_none();

            report.unconfirmed = self.unconfirmed(home, Some(report.unconfirmed.as_slice()));
            let is_confirmed = report.unconfirmed.is_empty() || planted::is(Bug::ClearedEarly);

            if is_unmarked && is_confirmed && report.told.is_none_or(|told| now >= told + TELL_AGAIN_MS) {
                // Tell meta that the account is removed, but only after a barrier. Another replica may have become the home
                // unnoticed, and may have added the account to more rooms.
                home.queue(Unlogged { cleared: Some((report.account.clone(), number)), ..Unlogged::default() });
                home.begin_barrier();
                report.told = Some(now);
            }
            self.deleted_accounts.cleared.insert(number, report);
        }
    }

    /// Proposes the next steps of one deletion. Returns true if none is left.
    fn clear_account(&mut self, home: &mut HomeContext, rooms: &mut Rooms, account: &BareJid, number: u64) -> bool {
        // Remove a deleted account's data only once. Whatever the JID gets afterwards, such as an affiliation, belongs to the
        // next account with that name.
        if home.speculative_accounts().generations().get(account).is_some_and(|next| *next >= number) {
            return true;
        }

        let keeps_files = self.deleted_accounts.open.get(account).is_some_and(|deletion| deletion.keeps_files);
        let is_cleared = home.has_capacity()
            && self.clear_rooms(home, rooms, account)
            && rooms.clear_trash(home, account)
            && self.clear_contacts(home, account)
            && self.clear_files(home, account, keeps_files);
        if is_cleared {
            self.end_generation(home, account, number);
        }
        is_cleared
    }

    /// Removes a deleted account from rooms while the log has capacity. Returns true if no room knew it.
    fn clear_rooms(&mut self, home: &mut HomeContext, rooms: &mut Rooms, account: &BareJid) -> bool {
        let known = self.traces.rooms(home, account);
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
        let accounts = self.traces.accounts(home, deleted);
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

        let mut data = home.speculative_accounts().data(account);
        if data.vcard.take().is_some() {
            self.change_sessions(home, None, SessionChange::VCard(account.clone(), None));
        }
        if data != AccountData::default() {
            self.decide(home, |decision| decision.cancel_remote_subscriptions(account));
            self.decide(home, |decision| decision.push(AccountStep::Erase(account.clone())));
        }

        self.change_sessions(home, None, SessionChange::Deleted { account: account.clone(), generation: next });
    }
}

fn deleted() -> StanzaError {
    StanzaError::new(Condition::NotAuthorized).text("your account was deleted")
}

fn is_error(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Message(Message { kind: MessageKind::Error, .. }) | Stanza::Iq(Iq { kind: IqKind::Error, .. }))
}
