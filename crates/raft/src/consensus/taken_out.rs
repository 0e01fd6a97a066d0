//! Tests the election of a node during its own removal from the group. The public API cannot reproduce that reliably. So the
//! tests make openraft append only the joint configuration, and omit the final one.

use std::collections::{BTreeMap, BTreeSet};

use openraft::EmptyNode;
use openraft::async_runtime::watch::WatchReceiver as _;

use super::trial::Trial;
use super::types::{Membership, Payload};
use crate::{GroupRefusal, Leader, NodeId, NotCommitted};

impl Trial {
    /// The leader that wrote the latest membership entry of node `at`.
    fn written_by(&self, at: u64) -> Option<u64> {
        self.groups[&at].0.server.borrow_watched().membership_config.log_id().map(|id| id.leader_id.node_id)
    }

    /// Makes the leader append one membership entry, and waits until it is committed.
    async fn write(&self, leader: u64, configs: Vec<BTreeSet<u64>>) {
        let nodes: BTreeMap<_, _> = configs.iter().flatten().map(|node| (*node, EmptyNode::new())).collect();
        let membership = Membership::new(configs, nodes).unwrap();
        let written = self.groups[&leader].0.raft.append_membership(membership, Payload::Blank, []);
        self.limited("an entry about members is committed", written).await.unwrap();
    }

    /// Adds node 4 as a learner, so that it can later replace the current leader. Returns the current leader's id.
    async fn leader_to_go(&self) -> u64 {
        let leader = self.leader().await;
        self.adds(leader, 4).await;
        leader
    }

    /// Waits until one of `voters` is the leader and its voter set equals `voters`. Returns that node's id.
    async fn leads(&self, voters: &BTreeSet<u64>) -> u64 {
        let leads = |node: &&u64| matches!(self.groups[node].leader().now(), Leader::Us(_)) && self.voters(**node) == *voters;
        self.within("one of them leads", || voters.iter().find(leads).copied()).await
    }
}

/// The voters before and after node 4 replaces `leaving`.
fn before_and_after(leaving: u64) -> [BTreeSet<u64>; 2] {
    [(1..=3).collect(), (1..=4).filter(|node| *node != leaving).collect()]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_hands_over_before_the_change_is_ended_that_takes_it_out() {
    let trial = Trial::start().await;
    let leader = trial.leader_to_go().await;
    let both = before_and_after(leader);
    let written = async {
        trial.write(leader, both.to_vec()).await;
        std::future::pending().await
    };
    let next = tokio::select! {
        next = trial.leads(&both[1]) => next,
        // Do not wait for the write to finish: the old leader transfers its leadership, and may never learn the outcome.
        never = written => never,
    };
    assert_ne!(trial.written_by(next), Some(leader));
    trial.adds(next, leader).await;
    trial.end().await;
}

/// A membership change is refused during joint consensus. In that state, the caller sees the old and new voters as one set. A
/// change based on that set could leave the group without a majority.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_that_was_half_done_is_ended_before_another_is_asked_for() {
    let trial = Trial::start().await;
    let leader = trial.leader().await;
    let (all, left) = (BTreeSet::from([1, 2, 3]), BTreeSet::from([leader, leader % 3 + 1]));
    let group = &trial.groups[&leader];
    let alone = trial.limited("nobody changes anything", group.0.membership.lock()).await;
    // A background task completes half-done membership changes. This call runs before that task, because it queues for the
    // membership lock first.
    let asked = group.remove(NodeId(leader % 3 + 1));
    let left_half_done = async {
        trial.write(leader, vec![all, left.clone()]).await;
        drop(alone);
    };
    let (refused, ()) = trial.limited("it refuses", futures_util::future::join(asked, left_half_done)).await;
    assert!(matches!(refused, Err(NotCommitted::Refused(GroupRefusal::Membership(_)))), "{refused:?}");
    trial.within("the change is ended", || (trial.voters(leader) == left).then_some(())).await;
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_voters_of_a_joint_consensus_fail_the_check_after_it_has_ended() {
    let trial = Trial::start().await;
    let leader = trial.leader_to_go().await;
    let both = before_and_after(leader % 3 + 1);
    trial.write(leader, both.to_vec()).await;
    let group = &trial.groups[&trial.leads(&both[1]).await];

    let together = (1..=4).map(NodeId).collect();
    assert!(trial.limited("it refuses", group.check_voters(together)).await.is_err());
    trial.limited("it agrees", group.check_voters(group.status().voters)).await.unwrap();
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_no_member_any_more_changes_nothing() {
    let trial = Trial::start().await;
    let leader = trial.leader_to_go().await;
    let both = before_and_after(leader);
    let group = &trial.groups[&leader];
    // Hold the membership lock. Otherwise the leader would transfer its leadership before the second write removes it.
    let alone = trial.limited("nobody changes anything", group.0.membership.lock()).await;
    trial.write(leader, both.to_vec()).await;
    trial.write(leader, both[1..].to_vec()).await;
    drop(alone);
    // The leader has just removed itself from the group. It still leads for a moment, but must refuse membership changes.
    let refused = trial.limited("it refuses", group.remove(NodeId(4))).await;
    assert!(matches!(refused, Err(NotCommitted::Refused(GroupRefusal::Membership(_)))), "{refused:?}");
    let next = trial.leads(&both[1]).await;
    trial.adds(next, leader).await;
    trial.end().await;
}
