//! A group's replica on this node: the openraft instance, and the state that this crate keeps beside it.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};

use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::sync::{Mutex, Notify, Semaphore, watch};
use tokio_util::sync::CancellationToken;

use super::barrier::Barrier;
use super::lazy::LazyFollowers;
use super::leases::Leases;
use super::log_store::GroupLog;
use super::progress::Progress;
use super::retention::Retention;
use super::snapshot::LastOutgoing;
use super::state_export::ForBackups;
use super::types::{LogId, Metrics, Raft, ServerMetrics, Vote, instant};
use crate::node::held;
use crate::opaque::Opaque;
use crate::settings::Timing;
use crate::state::StateStore;
use crate::steps::Executed;
use crate::transport::Transport;
use crate::{GroupId, NodeId, ReplicaStatus};

pub(crate) struct Replica {
    pub node: NodeId,
    pub group: GroupId,
    pub raft: Opaque<Raft>,
    pub metrics: Metrics,
    /// The part of openraft's metrics that has the vote, the leader and the membership.
    pub server: ServerMetrics,
    /// Tells when one of these changes, and closes with openraft's task. `server` itself changes with each append.
    pub role_changes: watch::Receiver<()>,
    pub leases: Arc<std::sync::Mutex<Leases>>,
    pub lazy: Arc<LazyFollowers>,
    pub timing: Timing,
    pub transport: Arc<Transport>,
    pub log: GroupLog,
    pub store: StateStore,
    pub progress: Arc<Progress>,
    pub executed: Executed,
    /// On the leader: the followers that were still applying when they last answered a pulse.
    pub applying: std::sync::Mutex<BTreeSet<NodeId>>,
    /// See [`ReplicaStatus::stalled`].
    pub stalled: std::sync::Mutex<Vec<NodeId>>,
    /// See [`crate::RaftNode::set_low_scored`].
    pub low_scored: Arc<std::sync::Mutex<BTreeSet<NodeId>>>,
    pub retention: std::sync::Mutex<Retention>,
    pub outgoing: LastOutgoing,
    pub for_backups: ForBackups,
    pub barrier: Barrier,
    /// Limits the bytes of proposals that have no outcome yet.
    pub in_flight: Arc<Semaphore>,
    /// The number of leadership transfers in progress. During a transfer, watchers are not told that this node leads.
    pub leaving: AtomicUsize,
    /// Wakes the tasks that watch who leads the group.
    pub leading_changed: Notify,
    /// Held while a checkpoint or a snapshot is written to the state store.
    pub saving: Arc<Mutex<()>>,
    /// When this replica started. A lease that it granted before the restart may stay valid for a short time after that. `None`
    /// if the replica had never voted, and so had granted no lease.
    pub voted_before: Option<Instant>,
    /// If this node once deleted its replica of the group, the last log id of that replica.
    pub forgotten_last: Option<LogId>,
    /// The name of the last snapshot that this replica has installed, for a leader that polls for the result.
    pub installed: std::sync::Mutex<Option<String>>,
    /// Serialises the membership changes that this node starts.
    pub membership: Mutex<()>,
    /// Takes the reason why the node must exit.
    pub node_failure: watch::Sender<Option<String>>,
    /// Whether any replica of this node has met another history.
    pub node_has_forked: Arc<AtomicBool>,
    /// Ends the tasks of the group.
    pub stop: CancellationToken,
}

impl Replica {
    /// Locks the leases. To avoid a deadlock, never call this while openraft's metrics are borrowed.
    pub fn leases(&self) -> MutexGuard<'_, Leases> {
        held(&self.leases)
    }

    /// The last known leader, which may be this node.
    pub fn heard_leader(&self) -> Option<NodeId> {
        self.server.borrow_watched().current_leader.map(NodeId)
    }

    /// The last vote that is on disk.
    pub fn vote(&self) -> Vote {
        self.server.borrow_watched().vote
    }

    /// The last entry in the log.
    pub fn last(&self) -> Option<LogId> {
        self.raft.data_metrics().borrow_watched().last_log
    }

    /// The error that stopped the replica; `None` while it runs.
    pub fn failure(&self) -> Option<String> {
        self.raft.metrics().borrow_watched().running_state.as_ref().err().map(ToString::to_string)
    }

    /// The current voters, sorted.
    pub fn voters(&self) -> Vec<NodeId> {
        sorted(self.server.borrow_watched().membership_config.voter_ids())
    }

    /// Whether this replica started so recently that a lease from before its restart could still be valid.
    pub fn may_have_granted_lease(&self) -> bool {
        self.voted_before.is_some_and(|started| started.elapsed() < self.timing.election_max)
    }

    /// Whether this node has deleted log entries newer than `last`, a candidate's last entry. That can happen when the node
    /// deletes an earlier replica of this group. The earlier replica would not have voted for the candidate, so this one must not
    /// either.
    pub fn forgot_more_than(&self, last: Option<LogId>) -> bool {
        self.forgotten_last > last
    }

    /// Whether this node is handing the group's leadership over to another node.
    pub fn is_leaving(&self) -> bool {
        self.leaving.load(Ordering::Acquire) > 0
    }

    /// Writes checkpoints until the group stops. It writes one every `interval`, and whenever enough entries are unsaved. All
    /// groups of a node count the intervals from the same instant, `began`, so their periodic checkpoints coincide.
    pub async fn checkpoints(self: Arc<Self>, began: Instant, interval: Duration) {
        while self.stop.run_until_cancelled(self.next_checkpoint(began, interval)).await == Some(true) {}
    }

    async fn next_checkpoint(&self, began: Instant, interval: Duration) -> bool {
        self.progress.dirty.notified().await;
        let wait = until_next(began.elapsed(), interval);
        let _ = tokio::time::timeout(wait, self.progress.full.notified()).await;
        let applied = self.progress.applied();
        self.progress.saved() >= applied || self.checkpoint().await.is_some()
    }

    /// Writes a checkpoint of all applied entries and returns its index. `None` if nothing was applied, or the group was stopped.
    pub async fn checkpoint(&self) -> Option<u64> {
        let applied = self.progress.applied();
        while self.progress.saved() < applied {
            self.raft.trigger().snapshot().await.ok()?;
            // A checkpoint that was already in progress may not include all entries up to `applied`. Then this wait times out,
            // and the loop triggers another checkpoint.
            let saved = self.progress.saved_at_least(applied);
            let _ = tokio::time::timeout(Duration::from_millis(200), saved).await;
            if self.failure().is_some() {
                return None;
            }
        }
        applied.checked_sub(1)
    }

    /// Stops the replica and keeps its data. After this returns, the replica writes nothing more.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        let _ = self.raft.shutdown().await;
        // Wait for any checkpoint or snapshot installation in progress. No new one begins once `stop` is cancelled.
        drop(self.saving.lock().await);
    }
}

/// Sorts node ids and removes duplicates.
fn sorted(nodes: impl Iterator<Item = u64>) -> Vec<NodeId> {
    BTreeSet::from_iter(nodes).into_iter().map(NodeId).collect()
}

/// The time from `now` to the next multiple of `interval`.
fn until_next(now: Duration, interval: Duration) -> Duration {
    let passed = now.as_nanos() % interval.as_nanos().max(1);
    interval.saturating_sub(Duration::from_nanos(u64::try_from(passed).unwrap_or(u64::MAX)))
}

pub(crate) fn status(replica: &Replica) -> ReplicaStatus {
    let checkpoint = replica.store.summary(replica.group.0);
    let leases = replica.leases();
    let metrics = replica.metrics.borrow_watched();
    let membership = metrics.membership_config.membership();
    let matched =
        metrics.replication.iter().flatten().map(|(node, id)| (NodeId(*node), id.as_ref().map(|id| id.index))).collect();
    let heard = metrics.heartbeat.iter().flatten();
    let heard = heard.map(|(node, at)| (NodeId(*node), leases.confirmed_by(NodeId(*node), at.map(instant))));
    let silent_for = heard.filter_map(|(node, at)| Some((node, at?.elapsed()))).collect();
    ReplicaStatus {
        term: metrics.current_term,
        leader: metrics.current_leader.map(NodeId),
        last: metrics.last_log_index,
        committed: metrics.cluster_committed.as_ref().map(|id| id.index),
        applied: replica.progress.applied().checked_sub(1),
        executed: replica.executed.index(),
        checkpoint,
        purged: metrics.purged.as_ref().map(|id| id.index),
        voters: sorted(membership.voter_ids()),
        learners: membership.non_write_voter_ids().map(NodeId).collect(),
        matched,
        applying: held(&replica.applying).clone(),
        stalled: held(&replica.stalled).clone(),
        silent_for,
        unconfirmed_for: leases.confirmed(metrics.vote, metrics.last_quorum_acked.map(instant)).map(|at| at.elapsed()),
        failure: metrics.running_state.as_ref().err().map(ToString::to_string),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whenever_groups_have_something_to_save_they_save_it_together() {
        let interval = Duration::from_secs(10);
        for millis in [20_000, 20_001, 25_000, 29_999] {
            let now = Duration::from_millis(millis);
            assert_eq!(now + until_next(now, interval), Duration::from_secs(30), "{millis} ms");
        }
        assert_eq!(until_next(Duration::from_secs(5), Duration::ZERO), Duration::ZERO);
    }
}
