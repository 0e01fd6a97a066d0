//! Counts each account's use of its budgets, over all replicas on a node. No shard can check a budget alone, because an account's
//! rooms are spread over many shards.
//!
//! The ledger is not stored: each replica computes the usage from its own rooms. A home reserves budget for each proposal, so
//! concurrent proposals on one node cannot exceed a budget. Changes from homes on other nodes count once the local replicas apply
//! them. The homes of shards without a local replica report their rooms.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use conclave_muc::{Budgets, Holdings};
use conclave_xmpp::{BareJid, StanzaError};

/// The lowest feature level at which a room records the account that created it.
pub const SINCE_LEVEL: u32 = 7;

type Watcher = Box<dyn Fn(&BareJid) + Send + Sync>;

/// One node's count of each account's rooms, seats and affiliations, for enforcing the per-account limits.
#[derive(Default)]
pub struct Ledger {
    sums: Mutex<Sums>,
    watcher: OnceLock<Watcher>,
    /// The sum of the rooms in `Sums::remote`. Homes read it for every request, so it takes no lock.
    remote_rooms: AtomicUsize,
}

/// The rooms of one shard, as they count against the limits of the service. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct RoomCount {
    /// The number of all rooms.
    pub rooms: usize,
    /// How many of them the users of each domain have created.
    pub by_domain: Arc<BTreeMap<BareJid, u64>>,
}

#[derive(Default)]
struct Sums {
    here: ByAccount,
    /// The rooms in `here`, by the domain of their creators.
    by_domain: ByAccount,
    /// How many rooms each account has created in shards without a replica on this node, as those shards last reported.
    elsewhere: ByAccount,
    /// The last report of each shard without a replica on this node.
    remote: BTreeMap<u16, RoomCount>,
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
    /// The rooms of a replica, by the domain of their creators.
    pub by_domain: Arc<BTreeMap<BareJid, u64>>,
}

impl Ledger {
    /// An account's budget usage in the replicas of this node, including what the local homes have reserved.
    pub fn of(&self, account: &BareJid) -> Holdings {
        self.sums().here.of(account)
    }

    /// How many rooms the users of some domains have created, in all shards.
    pub(crate) fn rooms_of_domains(&self, which: impl Fn(&BareJid) -> bool) -> u64 {
        let sums = self.sums();
        let here = sums.by_domain.0.iter().map(|(domain, held)| (domain, &held.rooms));
        let remote = sums.remote.values().flat_map(|count| count.by_domain.iter());
        here.chain(remote).filter(|(domain, _)| which(domain)).map(|(_, rooms)| rooms).sum()
    }

    /// Records the report of a shard without a replica on this node. `None` means that the shard has one now.
    pub fn note_remote(&self, shard: u16, count: Option<RoomCount>) {
        let remote = &mut self.sums().remote;
        remote.remove(&shard);
        remote.extend(count.map(|count| (shard, count)));
        self.remote_rooms.store(remote.values().map(|count| count.rooms).sum(), Ordering::Relaxed);
    }

    /// The number of rooms in the shards without a replica on this node.
    pub fn remote_rooms(&self) -> usize {
        self.remote_rooms.load(Ordering::Relaxed)
    }

    /// Calls `watcher` whenever an account with a room limit asks a local home to create a room. `watcher` must not block.
    pub fn watch_creators(&self, watcher: impl Fn(&BareJid) + Send + Sync + 'static) {
        // `set` fails only on a second call, and a node registers just one watcher.
        let _ = self.watcher.set(Box::new(watcher));
    }

    /// Records the number of rooms that an account has created in shards without a replica on this node.
    pub fn note_elsewhere(&self, account: &BareJid, rooms: u64) {
        self.sums().elsewhere.change(account, |_| Holdings { rooms, ..Holdings::default() });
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
        Part { ledger, own: ByAccount::default(), by_domain: Arc::default() }
    }

    pub fn ledger(&self) -> &Arc<Ledger> {
        &self.ledger
    }

    /// Updates the budget usage of `account`. `before` and `after` are the old and new usage of one of its seats or rooms.
    pub fn note(&mut self, account: &BareJid, before: Holdings, after: Holdings) {
        if before != after {
            let change = |held| held + after - before;
            self.own.change(account, change);
            self.ledger.sums().change(account, change);
        }
        if before.rooms != after.rooms {
            let (by_domain, domain) = (Arc::make_mut(&mut self.by_domain), BareJid::from_stored(account.domain()));
            let rooms = (by_domain.remove(&domain).unwrap_or(0) + after.rooms).saturating_sub(before.rooms);
            by_domain.extend((rooms > 0).then_some((domain, rooms)));
        }
    }

    /// Reserves the additional usage `more` for an account, or fails if that would exceed `budgets`. The reservation lasts until
    /// the returned `Part` is dropped.
    pub fn reserve(&self, account: &BareJid, more: Holdings, budgets: Budgets) -> Result<Part, StanzaError> {
        if more.rooms > 0 && budgets.rooms_max > 0 {
            self.ledger.watcher.get().inspect(|watcher| watcher(account));
        }
        let mut sums = self.ledger.sums();
        budgets.admit(sums.here.of(account) + sums.elsewhere.of(account), more).inspect_err(|_| sums.refused += 1)?;
        sums.change(account, |held| held + more);
        Ok(Part { ledger: self.ledger.clone(), own: ByAccount([(account.clone(), more)].into()), by_domain: Arc::default() })
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        let mut sums = self.ledger.sums();
        self.own.0.iter().for_each(|(account, own)| sums.change(account, |held| held - *own));
    }
}

impl Sums {
    fn change(&mut self, account: &BareJid, change: impl FnOnce(Holdings) -> Holdings) {
        let (before, rooms) = (self.here.of(account), |held: Holdings| Holdings { rooms: held.rooms, ..Holdings::default() });
        let after = change(before);
        self.here.change(account, |_| after);
        if after.rooms != before.rooms {
            self.by_domain.change(&BareJid::from_stored(account.domain()), |sum| sum + rooms(after) - rooms(before));
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rooms_of_a_remote_shard_count_once_and_until_it_has_a_local_replica() {
        let (mut here, mut there) = (Part::default(), Part::default());
        let (none, room) = (Holdings::default(), Holdings { rooms: 1, ..Holdings::default() });
        here.note(&BareJid::from_stored("a@far"), none, room);
        for (creator, before, after) in
            [("a@far", none, room), ("b@far", none, room), ("a@near", none, room), ("a@far", room, none)]
        {
            there.note(&BareJid::from_stored(creator), before, after);
        }
        let report = Some(RoomCount { rooms: 2, by_domain: there.by_domain.clone() });
        for (report, expected) in [(report.clone(), (2, 2)), (report, (2, 2)), (None, (0, 1))] {
            here.ledger.note_remote(7, report);
            assert_eq!((here.ledger.remote_rooms(), here.ledger.rooms_of_domains(|domain| domain.as_str() == "far")), expected);
        }
    }
}
