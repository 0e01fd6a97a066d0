//! Counts each account's use of its budgets, over all replicas on a node. No shard can check a budget alone, because an account's
//! rooms are spread over many shards.
//!
//! The ledger is not stored: each replica computes the usage from its own rooms. A home reserves budget for each proposal, so
//! concurrent proposals on one node cannot exceed a budget. Changes from homes on other nodes count once the local replicas apply
//! them. The rooms of the other nodes are counted by [`crate::room_quota`].

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use conclave_muc::{Budgets, Holdings};
use conclave_xmpp::{BareJid, StanzaError};

/// One node's count of each account's rooms, seats and affiliations, for enforcing the per-account limits.
#[derive(Default)]
pub struct Ledger {
    sums: Mutex<Sums>,
}

#[derive(Default)]
struct Sums {
    here: ByAccount,
    refused: u64,
}

/// The rooms, seats and affiliations that count against each account's budgets. An account that has none has no entry.
#[derive(Debug, Default)]
struct ByAccount(BTreeMap<BareJid, Holdings>);

/// The budget usage that one replica or one proposal has added to a ledger. Dropping the `Part` subtracts it again.
#[derive(Debug, Default)]
pub(crate) struct Part {
    ledger: Arc<Ledger>,
    own: ByAccount,
}

impl Ledger {
    /// An account's budget usage in the replicas of this node, including what the local homes have reserved.
    pub fn of(&self, account: &BareJid) -> Holdings {
        self.sums().here.of(account)
    }

    /// How many requests were refused for exceeding an account's budget since the last call.
    pub fn take_refused(&self) -> u64 {
        std::mem::take(&mut self.sums().refused)
    }

    fn sums(&self) -> MutexGuard<'_, Sums> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Ledger {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Ledger").finish_non_exhaustive()
    }
}

impl Part {
    pub fn of(ledger: Arc<Ledger>) -> Part {
        Part { ledger, own: ByAccount::default() }
    }

    pub fn ledger(&self) -> &Arc<Ledger> {
        &self.ledger
    }

    /// Updates the budget usage of `account`. `before` and `after` are the old and new usage of one of its seats or rooms.
    pub fn note(&mut self, account: &BareJid, before: Holdings, after: Holdings) {
        if before != after {
            let change = |held| held + after - before;
            self.own.change(account, change);
            self.ledger.sums().here.change(account, change);
        }
    }

    /// Fails if an account has reached its limit of rooms in this node's replicas alone. A follower may still hold an ended room.
    pub fn check_rooms(&self, account: &BareJid, budgets: Budgets) -> Result<(), StanzaError> {
        let mut sums = self.ledger.sums();
        budgets.admit(sums.here.of(account), Holdings { rooms: 1, ..Holdings::default() }).inspect_err(|_| sums.refused += 1)
    }

    /// Reserves the additional usage `more` for an account, or fails if that would exceed `budgets`. The reservation lasts until
    /// the returned `Part` is dropped. `rooms` is what the account has created in all shards, if they were counted.
    pub fn reserve(&self, account: &BareJid, more: Holdings, rooms: Option<u64>, budgets: Budgets) -> Result<Part, StanzaError> {
        let mut sums = self.ledger.sums();
        let held = sums.here.of(account);
        budgets.admit(Holdings { rooms: rooms.unwrap_or(held.rooms), ..held }, more).inspect_err(|_| sums.refused += 1)?;
        sums.here.change(account, |held| held + more);
        Ok(Part { ledger: self.ledger.clone(), own: ByAccount([(account.clone(), more)].into()) })
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        let mut sums = self.ledger.sums();
        self.own.0.iter().for_each(|(account, own)| sums.here.change(account, |held| held - *own));
    }
}

impl ByAccount {
    fn of(&self, account: &BareJid) -> Holdings {
        self.0.get(account).copied().unwrap_or_default()
    }

    fn change(&mut self, account: &BareJid, change: impl FnOnce(Holdings) -> Holdings) {
        match change(self.of(account)) {
            held if held == Holdings::default() => self.0.remove(account),
            held => self.0.insert(account.clone(), held),
        };
    }
}
