//! Changes to a Raft group's voters and learners. They run one at a time and are committed through the log. Each change of voters
//! first passes the [`gate`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::raft::Precondition;
use openraft::{ChangeMembers, EmptyNode, ServerState};
use tokio::sync::MutexGuard;

use super::proposal::not_committed;
use super::replica::Replica;
use super::{gate, pulse, transfer};
use crate::{GroupRefusal, NodeId, NotCommitted};

type Change = ChangeMembers<u64, EmptyNode>;

/// A learner is promoted only if it lags by at most this many entries. A lagging voter would enlarge the quorum without helping
/// to commit.
const LAG_MAX: u64 = 1000;

/// How long a promotion waits for the learner to get within `LAG_MAX` entries of the leader.
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// The timeout for committing a membership change. After it, the change's outcome is reported as unknown.
const CHANGE_MAX: Duration = Duration::from_secs(30);

pub(crate) async fn add_learner(replica: &Arc<Replica>, node: NodeId) -> Result<(), NotCommitted> {
    let _alone = begin(replica).await?;
    if members(replica).1.contains(&node) {
        return Ok(());
    }
    change(replica, Change::AddNodes(BTreeMap::from([(node.0, EmptyNode::new())])), true).await
}

/// Makes `learners` voters in one change, once they have caught up.
pub(crate) async fn promote(replica: &Arc<Replica>, learners: &[NodeId]) -> Result<(), NotCommitted> {
    let _alone = begin(replica).await?;
    let (voters, nodes) = members(replica);
    let new: Vec<NodeId> = learners.iter().copied().filter(|node| !voters.contains(node)).collect();
    if new.is_empty() {
        return Ok(());
    }

    for node in &new {
        if !nodes.contains(node) {
            return Err(refused(format!("node {node} is not a learner of this group: add it as a learner first")));
        }
        caught_up(replica, *node).await?;
    }
    change_voters(replica, None, &new).await
}

/// Replaces a voter with a learner in one change, once the learner has caught up.
pub(crate) async fn replace(replica: &Arc<Replica>, old: NodeId, new: NodeId) -> Result<(), NotCommitted> {
    let _alone = begin(replica).await?;
    let (voters, nodes) = members(replica);
    if !voters.contains(&old) {
        return Err(refused(format!("node {old} is not a voter of this group")));
    }
    if voters.contains(&new) {
        return Err(refused(format!("node {new} is already a voter of this group: remove node {old} instead")));
    }
    if !nodes.contains(&new) {
        return Err(refused(format!("node {new} is not a learner of this group: add it as a learner first")));
    }
    caught_up(replica, new).await?;
    change_voters(replica, Some(old), &[new]).await
}

/// Removes a voter or learner. If `node` is this leader itself, it only transfers its leadership and returns `NotLeader`, so that
/// the caller retries at the new leader.
pub(crate) async fn remove(replica: &Arc<Replica>, node: NodeId) -> Result<(), NotCommitted> {
    let _alone = begin(replica).await?;
    let (voters, nodes) = members(replica);
    if voters.contains(&node) {
        if voters.len() == 1 {
            return Err(refused(format!("node {node} is the last voter of this group")));
        }
        change_voters(replica, Some(node), &[]).await
    } else if nodes.contains(&node) {
        change(replica, Change::RemoveNodes(BTreeSet::from([node.0])), false).await
    } else {
        Ok(())
    }
}

pub(crate) async fn check_voters(replica: &Arc<Replica>, seen: &[NodeId]) -> Result<(), NotCommitted> {
    let _alone = begin(replica).await?;
    check_unchanged(replica, seen)
}

fn check_unchanged(replica: &Replica, seen: &[NodeId]) -> Result<(), NotCommitted> {
    if replica.voters() != seen {
        return Err(refused("the voters have changed meanwhile: check the group's members and retry"));
    }
    Ok(())
}

fn refused(why: impl Into<String>) -> NotCommitted {
    GroupRefusal::Membership(why.into()).into()
}

/// Takes the lock for one membership change.
///
/// A previous leader may have left the group in joint consensus. In that case, completes the old change and returns an error. The
/// caller has seen a mix of old and new voters, so its planned change could cost the group its majority.
async fn begin(replica: &Arc<Replica>) -> Result<MutexGuard<'_, ()>, NotCommitted> {
    let alone = replica.membership.lock().await;
    if finish(replica).await? {
        let why = "a previous leader's unfinished membership change was completed first: check the group's members and retry";
        return Err(refused(why));
    }
    Ok(alone)
}

/// Returns two sets: the group's voters, and all its members including learners.
fn members(replica: &Replica) -> (BTreeSet<NodeId>, BTreeSet<NodeId>) {
    let metrics = replica.server.borrow_watched();
    let voters = metrics.membership_config.voter_ids().map(NodeId).collect();
    let nodes = metrics.membership_config.nodes().map(|(node, _)| NodeId(*node)).collect();
    (voters, nodes)
}

/// Removes the voter `old`, and adds `new`. A leader that leaves only hands over, and its successor passes the gate again.
async fn change_voters(replica: &Arc<Replica>, old: Option<NodeId>, new: &[NodeId]) -> Result<(), NotCommitted> {
    check_is_member(replica)?;

    let planned_from = replica.voters();
    let future = planned_from.iter().copied().filter(|voter| Some(*voter) != old).chain(new.iter().copied()).collect();
    let successors = gate::pass(replica, &future).await?;

    // Another node may have led during the wait.
    check_unchanged(replica, &planned_from)?;
    match successors {
        Some(successors) => {
            hand_over(replica, planned_from.into_iter().filter(|node| !successors.contains(node)).collect()).await
        }
        None => change(replica, Change::ReplaceAllVoters(future.iter().map(|node| node.0).collect()), false).await,
    }
}

/// Transfers the leadership, and returns `NotLeader`. A leader must not remove itself, because the group needs a leader to commit
/// the removal.
async fn hand_over<T>(replica: &Arc<Replica>, barred: Vec<NodeId>) -> Result<T, NotCommitted> {
    let leader = transfer::transfer(replica, None, barred).await?;
    Err(GroupRefusal::NotLeader { leader: Some(leader) }.into())
}

/// This node may have been elected while its removal from the group was in flight. It then leads briefly without being a member.
/// If it proposed a membership change in that state, openraft would stop the replica.
fn check_is_member(replica: &Replica) -> Result<(), NotCommitted> {
    if !members(replica).1.contains(&replica.node) {
        return Err(refused("this node is no longer a member: retry with the next leader"));
    }
    Ok(())
}

async fn caught_up(replica: &Arc<Replica>, node: NodeId) -> Result<(), NotCommitted> {
    let lag = |metrics: &openraft::RaftMetrics<super::types::Types>| {
        let last = metrics.last_log_index.map_or(0, |index| index + 1);
        let has = metrics.replication.as_ref().and_then(|replication| replication.get(&node.0).cloned().flatten());
        last.saturating_sub(has.map_or(0, |id| id.index + 1))
    };
    let mut metrics = replica.raft.metrics();
    let waited = tokio::time::timeout(CATCH_UP_MAX, async {
        loop {
            {
                let metrics = metrics.borrow_watched();
                if metrics.replication.is_none() {
                    return Err(GroupRefusal::NotLeader { leader: metrics.current_leader.map(NodeId) });
                }
                if lag(&metrics) <= LAG_MAX {
                    return Ok(());
                }
            }
            if metrics.changed().await.is_err() {
                return Err(GroupRefusal::stopped());
            }
        }
    })
    .await;
    match waited {
        Ok(outcome) => Ok(outcome?),
        Err(_) => Err(refused(format!("node {node} is not catching up: check that it is running and reachable"))),
    }
}

/// Completes membership changes that a leader began but did not finish. Otherwise the group would stay in joint consensus.
pub(crate) async fn follow_changes(replica: Arc<Replica>) {
    let mut changes = replica.role_changes.clone();
    loop {
        let leads_joint = {
            let metrics = replica.server.borrow_watched();
            metrics.state == ServerState::Leader && metrics.membership_config.get_joint_config().len() > 1
        };
        if leads_joint {
            // If this node started the membership change, the task that started it holds this lock until it is done. `finish`
            // then has nothing to do.
            let _alone = replica.membership.lock().await;
            let _ = finish(&replica).await;
        }
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(Duration::from_secs(1)), if leads_joint => {}
            () = replica.stop.cancelled() => return,
        }
    }
}

/// Completes an unfinished joint-consensus change. Returns whether there was one.
async fn finish(replica: &Arc<Replica>) -> Result<bool, NotCommitted> {
    let Some(voters) = voters_in_the_end(replica) else { return Ok(false) };
    if !voters.contains(&replica.node.0) {
        // Even a low score will do: until joint consensus ends, the group cannot replace any voter.
        return hand_over(replica, Vec::new()).await;
    }
    change(replica, Change::AddVoterIds(BTreeSet::new()), false).await?;
    Ok(true)
}

async fn change(replica: &Replica, change: Change, retain: bool) -> Result<(), NotCommitted> {
    own_entry_committed(replica).await;

    let said_by = || *replica.raft.server_metrics().borrow_watched().membership_config.log_id();
    let before = said_by();
    check_is_member(replica)?;
    pulse::wake(replica).await;
    let still = [
        // Make the change fail if the leadership has changed. This node leads, so its own vote identifies the current leadership.
        Precondition::CommittedLeaderId { committed_leader_id: replica.vote().leader_id },
        Precondition::LastMembershipLogId { last_membership_log_id: before },
    ];
    match tokio::time::timeout(CHANGE_MAX, replica.raft.change_membership_if(change, retain, still)).await {
        Ok(Ok(_)) => Ok(()),
        // The change failed after its joint configuration was logged. The next leader may still complete it, so the outcome is
        // unknown.
        Ok(Err(RaftError::APIError(_))) if said_by() != before => {
            Err(NotCommitted::Unknown("the membership change is incomplete; the leader will finish it".to_owned()))
        }
        Ok(Err(RaftError::APIError(error))) => Err(not_committed(error)),
        Ok(Err(RaftError::Fatal(fatal))) => Err(NotCommitted::Unknown(fatal.to_string())),
        Err(_) => {
            Err(NotCommitted::Unknown(format!("the membership change was not committed within {} s", CHANGE_MAX.as_secs())))
        }
    }
}

/// Gives a new leader the time to commit its first entry. Until then, openraft refuses membership changes.
async fn own_entry_committed(replica: &Replica) {
    let is_settled = |metrics: &openraft::RaftMetrics<super::types::Types>| {
        metrics.state != ServerState::Leader || metrics.cluster_committed.is_some_and(|id| id.leader_id == metrics.vote.leader_id)
    };
    let _ = tokio::time::timeout(replica.timing.election_max, replica.raft.metrics().wait_until(is_settled)).await;
}

/// If this node sees the group in joint consensus, the voters of the new configuration; otherwise `None`.
fn voters_in_the_end(replica: &Replica) -> Option<BTreeSet<u64>> {
    let metrics = replica.server.borrow_watched();
    let both = metrics.membership_config.get_joint_config();
    if both.len() > 1 { both.last().cloned() } else { None }
}
