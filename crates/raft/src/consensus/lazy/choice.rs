//! Chooses a group's lazy followers. Zones play no part: where placement heeds them, every majority spans two.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::time::Instant;

use crate::NodeId;
use crate::consensus::network::META;
use crate::consensus::replica::Replica;
use crate::node::held;

/// Followers within this time of the fastest count as equally fast, so that jitter does not change the choice.
const JITTER: Duration = Duration::from_millis(2);

/// A slow answer raises a peer's time by `1 / RISE_PARTS` of the difference.
const RISE_PARTS: u32 = 8;

/// How long each peer takes to store an append. All groups of a node share these times, and so choose alike.
#[derive(Clone, Default)]
pub(crate) struct AnswerTimes(Arc<Mutex<BTreeMap<NodeId, Duration>>>);

impl AnswerTimes {
    /// The time falls at once and rises slowly, so that it shows the peer's link and disk rather than a burst.
    pub fn record(&self, peer: NodeId, took: Duration) {
        let mut times = held(&self.0);
        let time = times.entry(peer).or_insert(took);
        *time = took.min(*time + took.saturating_sub(*time) / RISE_PARTS);
    }

    /// The longest time among the peers for which `counts` is true.
    pub fn longest(&self, counts: impl Fn(NodeId) -> bool) -> Duration {
        let times = held(&self.0).clone();
        times.into_iter().filter(|(peer, _)| counts(*peer)).map(|(_, time)| time).max().unwrap_or_default()
    }

    /// The `sound` followers that a majority of `voters` can do without: the slowest, and among equals the last in cyclic order
    /// after `leader`. The first in that order is usually the leader's standby, so that appends and journal share packets.
    pub(super) fn spare(&self, leader: NodeId, voters: usize, mut sound: Vec<NodeId>) -> BTreeSet<NodeId> {
        let times = held(&self.0);
        let time = |node: &NodeId| times.get(node).copied().unwrap_or_default();
        let fast_enough = sound.iter().map(time).min().unwrap_or_default() + JITTER;

        sound.sort_by_key(|node| (time(node).max(fast_enough), *node < leader, *node));
        sound.into_iter().skip(voters / 2).collect()
    }
}

/// The followers that may wait for the next pulse. Meta has none, because every node reads it locally.
pub(super) fn choose(replica: &Replica, times: &AnswerTimes, now: Instant) -> BTreeSet<NodeId> {
    if replica.group.0 == META || replica.is_leaving() {
        return BTreeSet::new();
    }

    let metrics = replica.metrics.borrow_watched();
    let Some(matched) = &metrics.replication else { return BTreeSet::new() };
    // Joint consensus needs two majorities, and ends soon.
    let [voters] = &metrics.membership_config.get_joint_config()[..] else { return BTreeSet::new() };

    let due = std::mem::replace(&mut *held(&replica.lazy.due), metrics.cluster_committed);
    let keeps_up = |node: &u64| *node != replica.node.0 && matched.get(node).is_some_and(|matched| *matched >= due);
    let mut sound: Vec<NodeId> = voters.iter().copied().filter(keeps_up).map(NodeId).collect();
    let voters = voters.len();
    let vote = metrics.vote;
    drop(metrics);

    sound.retain(|node| replica.leases().holds(*node, vote, now));
    sound.retain(|node| replica.transport.is_connected(*node) && !held(&replica.low_scored).contains(node));
    times.spare(replica.node, voters, sound)
}
