//! The public handle of one group's replica on this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::consensus::{self, Proposed, Replica};
use crate::opaque::Opaque;
use crate::{GroupId, GroupRefusal, Later, Leader, LeaderWatch, Leadership, NodeId, NotCommitted, StateHash};

/// A replica of a group. Cheap to clone. A follower refuses the operations that only a leader can perform.
#[derive(Clone)]
pub struct Group(pub(crate) Opaque<Arc<Replica>>);

impl Group {
    pub(crate) fn new(replica: Arc<Replica>) -> Self {
        Self(Opaque::new(replica))
    }

    /// The id of the group.
    pub fn id(&self) -> GroupId {
        self.0.group
    }

    /// Proposes `bytes` and returns the index at which they are committed. Refused unless `expected` is still the leadership. On
    /// success, the entry is on disk on a majority and has been sent to this node's [`crate::Applied`].
    pub fn propose(&self, expected: Leadership, bytes: Bytes) -> Later<'_, Result<u64, NotCommitted>> {
        Box::pin(async move { self.submit(expected, bytes).await?.outcome().await })
    }

    /// Like [`Group::propose`], but returns once the entry is queued. The log keeps the order of these calls. Waits while too
    /// many bytes are in flight.
    pub fn submit(&self, expected: Leadership, bytes: Bytes) -> Later<'_, Result<Proposed, GroupRefusal>> {
        self.submit_batch(expected, Vec::new(), bytes)
    }

    /// Submits `earlier`, and then `last`. The outcome is that of `last` alone, so the application must detect a gap before it.
    pub fn submit_batch(
        &self,
        expected: Leadership,
        earlier: Vec<Bytes>,
        last: Bytes,
    ) -> Later<'_, Result<Proposed, GroupRefusal>> {
        Box::pin(consensus::submit(&self.0, expected, earlier, last))
    }

    /// Confirms with a majority that this node still leads (ReadIndex). Concurrent calls share one round of heartbeats.
    ///
    /// Returns a log index that covers every entry acknowledged before the call. Before answering a read, apply the entries from
    /// [`crate::Applied`] up to that index.
    pub fn read_barrier(&self) -> Later<'_, Result<u64, GroupRefusal>> {
        Box::pin(async move { self.0.barrier.pass().await })
    }

    /// Returns a watch of the group's leader.
    pub fn leader(&self) -> LeaderWatch {
        LeaderWatch::new(Arc::clone(&self.0))
    }

    /// Whether this node leads the group and has a quorum. A leader without a quorum does not count, because it
    /// commits nothing.
    pub fn leads(&self) -> bool {
        matches!(self.leader().now(), Leader::Us(_))
    }

    /// Transfers the leadership to another voter, and returns the new leader. Tries `to` first, then the other voters, longest
    /// log first. Each has half a second to take over. Voters in `barred` are never tried.
    pub fn transfer(&self, to: Option<NodeId>, barred: Vec<NodeId>) -> Later<'_, Result<NodeId, GroupRefusal>> {
        Box::pin(async move { consensus::transfer(&self.0, to, barred).await })
    }

    /// Gives up the leadership of a node with a bad link or disk. If `to` does not take over, the other voters elect a leader.
    /// Unlike after a failed [`Group::transfer`], this node does not take the leadership back. With a hung disk, the call hangs.
    pub fn step_down(&self, to: NodeId) -> Later<'_, Result<NodeId, GroupRefusal>> {
        Box::pin(consensus::step_down(&self.0, to))
    }

    /// Adds `node` as a learner. The group must already be started on that node.
    pub fn add_learner(&self, node: NodeId) -> Later<'_, Result<(), NotCommitted>> {
        Box::pin(async move { consensus::add_learner(&self.0, node).await })
    }

    /// Gives a learner a vote, once it has caught up. Like every change of voters, this fails with
    /// [`GroupRefusal::VotersNotReady`] unless a majority of the future voters store a test entry.
    pub fn promote(&self, node: NodeId) -> Later<'_, Result<(), NotCommitted>> {
        Box::pin(async move { consensus::promote(&self.0, &[node]).await })
    }

    /// Like [`Group::promote`], for two learners in one change. A sole voter thus never rests on a single second voter.
    pub fn promote_two(&self, nodes: [NodeId; 2]) -> Later<'_, Result<(), NotCommitted>> {
        Box::pin(async move { consensus::promote(&self.0, &nodes).await })
    }

    /// Replaces the voter `old` with the learner `new`, once `new` has caught up.
    pub fn replace(&self, old: NodeId, new: NodeId) -> Later<'_, Result<(), NotCommitted>> {
        Box::pin(async move { consensus::replace(&self.0, old, new).await })
    }

    /// Removes a voter or learner. If `node` is the leader itself, it only transfers its leadership, and returns a refusal that
    /// names the new leader.
    pub fn remove(&self, node: NodeId) -> Later<'_, Result<(), NotCommitted>> {
        Box::pin(async move { consensus::remove(&self.0, node).await })
    }

    /// Fails unless the voters are `seen`, and no change is under way. A status in joint consensus lists the old and the new voters
    /// together. A change that is planned from that could leave the group without a majority.
    pub fn check_voters(&self, seen: Vec<NodeId>) -> Later<'_, Result<(), NotCommitted>> {
        Box::pin(async move { consensus::check_voters(&self.0, &seen).await })
    }

    /// Writes a checkpoint now and returns its index. `None` if nothing was applied yet, or the group was stopped.
    ///
    /// The task that reads [`crate::Applied`] must not await this call or a proposal: both wait for that task and would deadlock.
    pub fn checkpoint(&self) -> Later<'_, Option<u64>> {
        Box::pin(async move { self.0.checkpoint().await })
    }

    /// The index of the last checkpoint on disk. [`Group::read`] finds all that was applied up to it.
    pub fn checkpoint_index(&self) -> Option<u64> {
        self.0.store.summary(self.id().0).map(|(index, _)| index)
    }

    /// Reads a value of this replica's last checkpoint; `None` if it has no such key, or the node has shut down. Blocks.
    pub fn read(&self, key: &[u8]) -> Option<Bytes> {
        self.0.store.read_expected(self.id().0, key).ok().flatten()
    }

    /// Returns the replica's current status.
    pub fn status(&self) -> ReplicaStatus {
        consensus::status(&self.0)
    }
}

/// The status of a replica. A log index is `None` if there is no such entry yet, such as `purged` before the first purge.
#[derive(Debug, Clone)]
pub struct ReplicaStatus {
    /// Raft's term.
    pub term: u64,
    /// The last known leader, which may be outdated. [`Group::leader`] is stricter: it reports this node as the leader only if a
    /// majority has recently confirmed that.
    pub leader: Option<NodeId>,
    /// The index of the last entry in the log.
    pub last: Option<u64>,
    /// The index of the last committed entry.
    pub committed: Option<u64>,
    /// The index of the last entry sent to [`crate::Applied`].
    pub applied: Option<u64>,
    /// The index of the last entry that the application has executed; `None` while it loads a state.
    pub executed: Option<u64>,
    /// The index and state hash of the last checkpoint on disk.
    pub checkpoint: Option<(u64, StateHash)>,
    /// The index of the last entry purged from the log.
    pub purged: Option<u64>,
    /// The members that vote.
    pub voters: Vec<NodeId>,
    /// The members that receive entries but do not vote.
    pub learners: Vec<NodeId>,
    /// On the leader: the last entry that each other replica has on disk.
    pub matched: BTreeMap<NodeId, Option<u64>>,
    /// On the leader: the replicas whose application loads its state or is far behind its log. They could not serve as leader.
    pub applying: BTreeSet<NodeId>,
    /// On the leader: the replicas that held up the last attempt to change the voters, because they stored no entry.
    pub stalled: Vec<NodeId>,
    /// On the leader: the time since each other replica last answered. Replicas that never answered are absent.
    pub silent_for: BTreeMap<NodeId, Duration>,
    /// On the leader: the time since a majority last confirmed its leadership.
    pub unconfirmed_for: Option<Duration>,
    /// The error that stopped the replica; `None` while it runs.
    pub failure: Option<String>,
}
