//! Transfers leadership with a timeout. Without one, openraft would wait forever if the chosen successor never takes over.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::VoteRequest;

use super::replica::Replica;
use super::types::{LeaderId, LogId, Vote};
use crate::node::held;
use crate::tasks;
use crate::{GroupRefusal, NodeId};

/// How long a leadership transfer waits for a voter to take over before it tries another. A healthy voter takes 8 to 64 ms.
const TARGET_MAX: Duration = Duration::from_millis(500);

/// How long a leader that steps down stays silent. If its request is lost, the followers elect a leader within this time.
const STEP_DOWN_MAX: Duration = Duration::from_secs(2);

/// Runs [`Group::step_down`](crate::Group::step_down) in its own task, like [`transfer`].
pub(crate) async fn step_down(replica: &Arc<Replica>, to: NodeId) -> Result<NodeId, GroupRefusal> {
    let task = tasks::spawn(fall_silent(replica.clone(), to));
    task.await.unwrap_or_else(|_| Err(GroupRefusal::stopped()))
}

async fn fall_silent(replica: Arc<Replica>, to: NodeId) -> Result<NodeId, GroupRefusal> {
    let own_vote = vote_as_leader(&replica)?;

    // The guard stops the pulses, also while a hung disk blocks one of the next steps.
    let _guard = Leaving::begin(&replica);
    replica.raft.trigger().transfer_leader(to.0).await.map_err(|_| GroupRefusal::stopped())?;
    if let Ok(leader) = tokio::time::timeout(STEP_DOWN_MAX, leader_other_than(&replica, replica.node)).await {
        return Ok(leader);
    }

    resign(&replica, own_vote, Some(to)).await;
    Err(GroupRefusal::NotLeader { leader: None })
}

fn vote_as_leader(replica: &Replica) -> Result<Vote, GroupRefusal> {
    let leader = replica.heard_leader();
    if leader == Some(replica.node) { Ok(replica.vote()) } else { Err(GroupRefusal::NotLeader { leader }) }
}

/// Runs [`Group::transfer`](crate::Group::transfer) in its own task, so that it completes even if the caller stops waiting.
pub(crate) async fn transfer(replica: &Arc<Replica>, to: Option<NodeId>, barred: Vec<NodeId>) -> Result<NodeId, GroupRefusal> {
    let task = tasks::spawn(hand_over(replica.clone(), to, barred));
    task.await.unwrap_or_else(|_| Err(GroupRefusal::stopped()))
}

async fn hand_over(replica: Arc<Replica>, to: Option<NodeId>, barred: Vec<NodeId>) -> Result<NodeId, GroupRefusal> {
    let own_vote = vote_as_leader(&replica)?;
    let allowed: Vec<NodeId> = targets(&replica, to).into_iter().filter(|target| !barred.contains(target)).collect();
    if allowed.is_empty() {
        return Err(GroupRefusal::Membership("no other node is eligible to become leader".to_owned()));
    }
    let _guard = Leaving::begin(&replica);
    for target in allowed {
        if replica.raft.trigger().transfer_leader(target.0).await.is_err() {
            return Err(GroupRefusal::Stopped(replica.failure().unwrap_or_default()));
        }
        if let Ok(leader) = tokio::time::timeout(TARGET_MAX, leader_other_than(&replica, replica.node)).await {
            return Ok(leader);
        }
        tracing::warn!(group = %replica.group, %target, "the leadership transfer timed out after {} ms", TARGET_MAX.as_millis());
    }
    resign(&replica, own_vote, None).await;
    Err(GroupRefusal::Membership("no other node took over as leader: they are unreachable or too far behind".to_owned()))
}

/// Makes this leader step down after a failed leadership transfer. Otherwise openraft would refuse writes and send no heartbeats
/// indefinitely. Does nothing if `vote` is no longer this node's vote.
///
/// To step down, this node fakes a vote request from another voter, and then starts an election. The request cannot name this
/// node, because openraft would then keep leading under a mismatched vote.
///
/// This node grants the fake request, and that vote must not elect a node that never campaigned. So the request uses the term
/// right after `vote`. In that term, the other voter can only have campaigned for itself.
///
/// A `successor` may lead already, unheard by this node. The request then names it, and the election begins with a pre-vote, so
/// that neither deposes it.
async fn resign(replica: &Replica, vote: Vote, successor: Option<NodeId>) {
    if replica.vote() != vote {
        return;
    }
    let Some(other) = targets(replica, successor).first().map(|node| node.0) else { return };
    // The fake vote request claims the highest possible log index, because openraft rejects a candidate whose log is shorter than
    // its own. The real election that follows compares the real logs. openraft must be able to add one to the index.
    let last = LogId::new(LeaderId { term: vote.leader_id.term, node_id: replica.node.0 }, u64::MAX - 1);
    let mut request = VoteRequest::new(Vote::new(vote.leader_id.term + 1, other), Some(last));
    request.leadership_transfer_from = Some(vote);
    let _ = replica.raft.vote(request).await;
    let _ = replica.raft.trigger().elect(successor.is_some()).await;
    let _ = tokio::time::timeout(TARGET_MAX, async {
        let mut changes = replica.raft.server_metrics();
        while changes.borrow_watched().vote == vote && changes.changed().await.is_ok() {}
    })
    .await;
}

/// The candidates for a leadership transfer, best first. `wish` comes first, and nodes proven dead come last, after those that
/// are still applying. Otherwise a longer log ranks higher.
fn targets(replica: &Replica, wish: Option<NodeId>) -> Vec<NodeId> {
    let applying = held(&replica.applying).clone();
    let metrics = replica.metrics.borrow_watched();
    let reached = |node: NodeId| {
        let id = metrics.replication.as_ref().and_then(|replication| replication.get(&node.0).cloned().flatten());
        id.map_or(0, |id| id.index + 1)
    };
    let mut voters: Vec<_> = metrics.membership_config.voter_ids().map(NodeId).filter(|node| *node != replica.node).collect();
    voters.sort_by_key(|node| {
        (Some(*node) != wish, replica.transport.is_dead(*node), applying.contains(node), std::cmp::Reverse(reached(*node)))
    });
    voters.dedup();
    voters
}

pub(super) async fn leader_other_than(replica: &Replica, former: NodeId) -> NodeId {
    let mut changes = replica.raft.server_metrics();
    loop {
        let leader = changes.borrow_watched().current_leader.map(NodeId);
        if let Some(leader) = leader.filter(|leader| *leader != former) {
            return leader;
        }
        if changes.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

/// A guard for a leadership transfer. While it exists, `LeaderWatch` does not report this node as leader, because another node
/// can be elected at any moment.
struct Leaving<'a>(&'a Replica);

impl<'a> Leaving<'a> {
    fn begin(replica: &'a Replica) -> Self {
        replica.leaving.fetch_add(1, Ordering::AcqRel);
        // The successor needs the whole log.
        replica.lazy.hurry();
        replica.leading_changed.notify_waiters();
        Self(replica)
    }
}

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        self.0.leaving.fetch_sub(1, Ordering::AcqRel);
        self.0.leading_changed.notify_waiters();
    }
}
