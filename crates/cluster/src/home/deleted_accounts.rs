//! Deleted accounts lose their vCards, and their rights, nicks and seats in the rooms of this shard. When no room knows an account
//! any more, the home tells meta. When all homes have done so, a new account may get the name.

use std::collections::BTreeMap;

use conclave_muc::Room;
use conclave_xmpp::{BareJid, StanzaError};

use super::asking::Asking;
use super::{Home, Output};
use crate::delivery::answer::Verdict;
use crate::delivery::request::{Ask, Request};
use crate::home::barrier::Soft;
use crate::incarnation::Incarnation;
use crate::meta::DeletedAccount;
use crate::shard::Shard;

/// Milliseconds after which the home tells meta again that an account is cleared, because the first word may be lost.
const TELL_AGAIN_MS: u64 = 2_000;

/// The deleted accounts that rooms may still know, as meta says.
#[derive(Debug, Default)]
pub(super) struct DeletedAccounts(BTreeMap<BareJid, State>);

impl DeletedAccounts {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[derive(Clone, Copy, Debug)]
struct State {
    number: u64,
    here: bool,
    /// When this home last told meta that no room here knows the account.
    told: Option<u64>,
}

impl Home {
    /// Meta says which deleted accounts rooms may still know.
    pub fn note_deleted_accounts(&mut self, deleted: &[DeletedAccount]) {
        let known = std::mem::take(&mut self.deleted_accounts.0);
        let state = |one: &DeletedAccount| {
            let told = known.get(&one.account).filter(|state| state.number == one.number).and_then(|state| state.told);
            (one.account.clone(), State { number: one.number, here: one.here, told })
        };
        self.deleted_accounts.0 = deleted.iter().map(state).collect();
    }

    /// Declines a request in the name of a deleted account, and returns whether it did. The request may come from a connection
    /// that has not heard of the deletion. It may also come from the next account of that name, if the word that the rooms are
    /// clear is late here. Stanzas to users pass, so that errors still go back to their senders.
    pub(super) fn declines_deleted(&mut self, from: Incarnation, request: &Request, out: &mut Vec<Output>) -> bool {
        if !self.deleted_accounts.0.contains_key(&request.session.jid.to_bare()) || request.ask.is_repeated_until_answered() {
            return false;
        }
        let asking = Asking { request, at: from.attachment() };
        match &request.ask {
            Ask::User(..) => return false,
            Ask::Room(room, stanza) => {
                let error = StanzaError::wait(
                    "a deleted account with your name is still being removed from the rooms; try again in a moment",
                );
                self.refuse(room, stanza, asking, &error, out);
            }
            Ask::SetVCard(_) => self.tell(asking, Verdict::Declined, out),
            _ => self.done(asking, out),
        }
        true
    }

    /// Takes the next steps for all deleted accounts. `now` is in milliseconds of the home's own clock.
    pub(super) fn clear_deleted_accounts(&mut self, shard: &Shard, now: u64, out: &mut Vec<Output>) {
        if self.epoch.is_none() {
            return;
        }
        let due = |state: &State| state.here && state.told.is_none_or(|told| now >= told + TELL_AGAIN_MS);
        let accounts: Vec<(BareJid, State)> =
            self.deleted_accounts.0.iter().filter(|(_, state)| due(state)).map(|(jid, state)| (jid.clone(), *state)).collect();
        for (account, state) in accounts {
            if self.vcard_of(shard, &account).is_some() {
                if !self.has_room() {
                    continue;
                }
                // The word to meta waits until this entry is committed.
                self.change_vcard(shard, account.clone(), None, None, out);
            }
            let knows = |room: &&Room| room.forgetting(&account).is_some();
            // Once the rooms were clear, do not search them again: rights that others have given to the name since are for the
            // next account.
            let rooms = shard.rooms.values().chain(self.ahead.rooms()).filter(|_| state.told.is_none());
            let known: Vec<BareJid> = rooms.filter(knows).map(|room| room.jid().clone()).collect();
            if known.is_empty() {
                self.deleted_accounts.0.insert(account.clone(), State { told: Some(now), ..state });
                // This waits for a barrier. A home that was deposed and does not know it may lack rooms.
                let soft = Soft { cleared: Some((account, state.number)), ..Soft::default() };
                self.barrier.push(soft, self.ahead.proposed());
                self.begin_barrier(out);
                continue;
            }
            for room in known {
                // There is no change if it is in flight already.
                let change = self.judged(shard, &room).forgetting(&account).filter(|_| self.has_room());
                if let Some(change) = change {
                    self.change_room(shard, &room, None, change, out);
                }
            }
        }
    }
}
