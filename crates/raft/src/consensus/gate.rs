//! The test before each change of voters: a majority of the future voters must store a new entry promptly. Otherwise the change
//! would stop the group, and could not be undone. Connections, pulses and barriers prove too little, because they touch no disk.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::RaftMetrics;
use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::time::{sleep, timeout};

use super::pulse;
use super::replica::Replica;
use super::types::{Types, is_majority};
use crate::node::held;
use crate::{GroupRefusal, NodeId, planted};

/// How long the future voters have to store an entry. A slower majority would come close to the timeout of proposals.
const STORE_MAX: Duration = Duration::from_secs(3);

/// The delay of a refusal for low scores. Callers retry at once, and scores change only about this often.
const LOW_SCORE_PAUSE: Duration = Duration::from_secs(1);

/// What a change needs of the nodes that store the entry.
struct Needs<'a> {
    /// A majority of these.
    future: &'a BTreeSet<NodeId>,
    /// One of these, if the leader leaves.
    successors: Option<BTreeSet<NodeId>>,
}

impl Needs<'_> {
    fn are_met_by(&self, stored: &BTreeSet<NodeId>) -> bool {
        is_majority(stored, self.future) && self.successors.as_ref().is_none_or(|successors| !successors.is_disjoint(stored))
    }
}

/// Tests the `future` voters. If this leader must hand over before the change, returns the voters that may succeed it.
pub(super) async fn pass(replica: &Replica, future: &BTreeSet<NodeId>) -> Result<Option<BTreeSet<NodeId>>, GroupRefusal> {
    let needs = Needs { future, successors: successors(replica, future).await? };
    if planted::are_voters_unproven() {
        return Ok(needs.successors);
    }

    replica.lazy.hurry();

    // While the last attempt's entry is outstanding, a retry appends no other.
    await_stored(replica, &needs, last_index(replica)).await?;

    pulse::wake(replica).await;
    let index = last_index(replica) + 1;
    let stored = tokio::select! {
        Err(_) = replica.raft.write_blank() => return Err(not_leader(replica)),
        stored = await_stored(replica, &needs, index) => stored?,
    };

    held(&replica.stalled).clear();
    Ok(needs.successors.map(|successors| &successors & &stored))
}

/// The voters that stay and have no low score; `None` if this node stays, or is the only voter.
async fn successors(replica: &Replica, future: &BTreeSet<NodeId>) -> Result<Option<BTreeSet<NodeId>>, GroupRefusal> {
    let staying: BTreeSet<NodeId> = replica.voters().into_iter().filter(|voter| future.contains(voter)).collect();
    if staying.is_empty() || staying.contains(&replica.node) {
        return Ok(None);
    }

    let sound = &staying - &held(&replica.low_scored);
    if sound.is_empty() {
        sleep(LOW_SCORE_PAUSE).await;
        return Err(GroupRefusal::VotersNotReady { lagging: staying.into_iter().collect() });
    }
    Ok(Some(sound))
}

/// Waits until enough nodes have the entry `index` on disk, and returns them.
async fn await_stored(replica: &Replica, needs: &Needs<'_>, index: u64) -> Result<BTreeSet<NodeId>, GroupRefusal> {
    let is_decided = |metrics: &RaftMetrics<Types>| stored_by(metrics, index).is_none_or(|stored| needs.are_met_by(&stored));
    if let Ok(Err(_)) = timeout(STORE_MAX, replica.raft.metrics().wait_until(is_decided)).await {
        return Err(GroupRefusal::stopped());
    }

    let stored = stored_by(&replica.metrics.borrow_watched(), index);
    let stored = stored.ok_or_else(|| not_leader(replica))?;
    if needs.are_met_by(&stored) {
        return Ok(stored);
    }

    let lagging: Vec<NodeId> = needs.future.difference(&stored).copied().collect();
    held(&replica.stalled).clone_from(&lagging);
    Err(GroupRefusal::VotersNotReady { lagging })
}

/// The members that have the entry `index` on disk; `None` unless this node leads.
fn stored_by(metrics: &RaftMetrics<Types>, index: u64) -> Option<BTreeSet<NodeId>> {
    let stored = metrics.replication.as_ref()?.iter().filter(|(_, matched)| matched.is_some_and(|id| id.index >= index));
    Some(stored.map(|(node, _)| NodeId(*node)).collect())
}

fn last_index(replica: &Replica) -> u64 {
    replica.last().map_or(0, |id| id.index)
}

fn not_leader(replica: &Replica) -> GroupRefusal {
    GroupRefusal::NotLeader { leader: replica.heard_leader().filter(|leader| *leader != replica.node) }
}
