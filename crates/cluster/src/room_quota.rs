//! Counts the rooms of all shards before a home creates one, so that a burst at several nodes exceeds no limit.
//!
//! The home takes a ticket from its node's Lamport clock, and asks all nodes. Each answers with the rooms of its replicas, plus its
//! pending creations with a lower ticket. The question also advances that node's clock, so its later creations get higher tickets.
//! Of any two creations, one thus counts the other, and neither waits for the other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use conclave_xmpp::BareJid;

/// Orders the creations of the whole cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Ticket {
    /// The Lamport clock of the home's node.
    pub clock: u64,
    /// The id of that node.
    pub node: u32,
}

/// Asks for the rooms that count against one creation.
#[derive(Clone, PartialEq, Debug)]
pub struct CountQuery {
    /// Only the pending creations with a lower ticket count.
    pub ticket: Ticket,
    /// Who wants to create a room.
    pub creator: BareJid,
    /// Whether [`RoomCount::by_domain`] is needed.
    pub by_domain: bool,
}

/// The answer to a [`CountQuery`], for one shard or for all.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct RoomCount {
    /// The number of all rooms.
    pub all: u64,
    /// How many of them the query's creator has created.
    pub of_creator: u64,
    /// How many of them the users of each domain have created.
    pub by_domain: BTreeMap<BareJid, u64>,
}

/// The answer of one replica.
#[derive(Clone, PartialEq, Debug)]
pub struct ReplicaCount {
    /// The replica's shard.
    pub shard: u16,
    /// A log index at which the shard had these rooms.
    pub index: u64,
    /// Whether `rooms` includes pending creations, which only the home knows.
    pub has_pending: bool,
    /// The rooms and the pending creations.
    pub rooms: RoomCount,
}

/// The rooms of a node's replicas, and the pending creations of its homes.
#[derive(Debug, Default)]
pub struct RoomQuota(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    clock: u64,
    shards: BTreeMap<u16, ShardRooms>,
    pending: BTreeMap<Ticket, Creation>,
    /// The number of each shard's rooms at the last count. It stands in while none of the shard's replicas answers.
    last_counted: BTreeMap<u16, u64>,
}

#[derive(Debug)]
struct Creation {
    shard: u16,
    room: BareJid,
    creator: BareJid,
}

#[derive(Debug, Default)]
struct ShardRooms {
    index: u64,
    all: u64,
    by_creator: BTreeMap<BareJid, u64>,
    by_domain: BTreeMap<BareJid, u64>,
}

/// One replica's access to the quota. A stopped replica's rooms stay there, and lose to any answer with a higher index.
#[derive(Clone, Debug)]
pub(crate) struct ShardQuota {
    pub quota: Arc<RoomQuota>,
    pub shard: u16,
}

/// A pending creation. It counts until it is dropped, or its room exists.
#[derive(Debug)]
pub(crate) struct Claim {
    quota: Arc<RoomQuota>,
    pub query: CountQuery,
}

impl RoomQuota {
    /// Answers for all replicas of this node.
    pub fn answer(&self, query: &CountQuery) -> Vec<ReplicaCount> {
        let mut counts = self.counts();
        counts.clock = counts.clock.max(query.ticket.clock);
        let mut answers: BTreeMap<_, _> =
            counts.shards.iter().map(|(shard, rooms)| (*shard, rooms.answer(*shard, query))).collect();
        // Many users may join one absent room at once.
        let (mut all, mut of_creator, mut by_domain) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for (_, Creation { shard, room, creator }) in counts.pending.range(..query.ticket) {
            let Some(ReplicaCount { has_pending, rooms, .. }) = answers.get_mut(shard) else { continue };
            *has_pending = true;
            rooms.all += u64::from(all.insert(room));
            rooms.of_creator += u64::from(*creator == query.creator && of_creator.insert(room));
            if query.by_domain && by_domain.insert((creator.domain(), room)) {
                add(&mut rooms.by_domain, domain_of(creator), 1);
            }
        }
        answers.into_values().collect()
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ShardRooms {
    fn answer(&self, shard: u16, query: &CountQuery) -> ReplicaCount {
        let of_creator = self.by_creator.get(&query.creator).copied().unwrap_or(0);
        let by_domain = if query.by_domain { self.by_domain.clone() } else { BTreeMap::new() };
        ReplicaCount { shard, index: self.index, has_pending: false, rooms: RoomCount { all: self.all, of_creator, by_domain } }
    }

    fn add(&mut self, creator: Option<&BareJid>, rooms: i64) {
        self.all = self.all.saturating_add_signed(rooms);
        if let Some(creator) = creator {
            add(&mut self.by_creator, creator.clone(), rooms);
            add(&mut self.by_domain, domain_of(creator), rooms);
        }
    }
}

impl ShardQuota {
    /// Replaces the shard's rooms with those at log index `index`. `creators` has one item for each room.
    pub fn reset<'a>(&self, index: u64, creators: impl Iterator<Item = Option<&'a BareJid>>) {
        let mut rooms = ShardRooms { index, ..ShardRooms::default() };
        creators.for_each(|creator| rooms.add(creator, 1));
        self.quota.counts().shards.insert(self.shard, rooms);
    }

    /// Records that the entry at `index` has created a room (`rooms` is 1) or ended one (-1).
    pub fn add(&self, index: u64, room: &BareJid, creator: Option<&BareJid>, rooms: i64) {
        let mut counts = self.quota.counts();
        counts.pending.retain(|_, creation| rooms < 0 || creation.room != *room);
        let shard = counts.shards.entry(self.shard).or_default();
        shard.index = index;
        shard.add(creator, rooms);
    }

    /// Whether `creator` has a pending creation at any home of this node.
    pub fn has_pending(&self, creator: &BareJid) -> bool {
        self.quota.counts().pending.values().any(|creation| creation.creator == *creator)
    }

    pub fn claim(&self, node: u32, room: BareJid, creator: BareJid, by_domain: bool) -> Claim {
        let mut counts = self.quota.counts();
        counts.clock += 1;
        let ticket = Ticket { clock: counts.clock, node };
        counts.pending.insert(ticket, Creation { shard: self.shard, room, creator: creator.clone() });
        Claim { quota: self.quota.clone(), query: CountQuery { ticket, creator, by_domain } }
    }
}

impl Claim {
    /// Sums the best answer for each shard: that of its home, or else the newest. `answers` are those of the other nodes.
    pub fn count(&self, mut answers: Vec<ReplicaCount>) -> RoomCount {
        answers.extend(self.quota.answer(&self.query));
        answers.sort_by_key(|answer| std::cmp::Reverse((answer.shard, answer.has_pending, answer.index)));
        answers.dedup_by_key(|answer| answer.shard);
        let last_counted = &mut self.quota.counts().last_counted;
        last_counted.extend(answers.iter().map(|answer| (answer.shard, answer.rooms.all)));
        let mut sum = RoomCount { all: last_counted.values().sum(), ..RoomCount::default() };
        for ReplicaCount { rooms, .. } in answers {
            sum.of_creator += rooms.of_creator;
            rooms.by_domain.into_iter().for_each(|(domain, rooms)| *sum.by_domain.entry(domain).or_default() += rooms);
        }
        sum
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.quota.counts().pending.remove(&self.query.ticket);
    }
}

fn domain_of(creator: &BareJid) -> BareJid {
    BareJid::from_stored(creator.domain())
}

fn add(counts: &mut BTreeMap<BareJid, u64>, key: BareJid, rooms: i64) {
    let sum = counts.remove(&key).unwrap_or(0).saturating_add_signed(rooms);
    counts.extend((sum > 0).then_some((key, sum)));
}
