//! Decides whether a node can be stopped safely, and drains the node once that is safe.
//!
//! Each of its groups must keep a quorum of whole replicas with working disks and links. Meta lets only one node drain at a time.

use std::sync::atomic::Ordering;

use conclave_cluster::meta::{MetaRefusal, MetaRequest};
use conclave_cluster::wholeness::Wholeness;
use conclave_node::Node;
use conclave_node::membership::MetaError;
use conclave_node::shards::probes::Probes;
use conclave_xmpp::Feature;
use serde::{Deserialize, Serialize};

use super::cluster::{ClusterHealth, ClusterStatus, GroupLine, NodeStands, named};
use super::cluster_of_node::cluster_status_now;
use super::node_states::witness;
use super::{AdminError, AdminResponse, changes};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CanStop {
    pub node: u32,
}

impl CanStop {
    pub(super) async fn run(self, node: &Node) -> AdminResponse {
        let status = cluster_status_now(node).await;
        AdminResponse::CanStop { reasons: status.against_stopping_after_trial(node, self.node).await }
    }
}

/// Tests the disks that the stop of the node `stopping` relies on, and returns a reason for each that hangs.
async fn try_other_disks(node: &Node, status: &ClusterStatus, stopping: u32) -> Vec<String> {
    let serving = status.nodes.iter().filter(|line| line.serves()).map(|line| line.node);
    let relied_on: Vec<u32> = serving.filter(|other| *other != stopping && !status.is_disk_stalled(*other)).collect();

    let hung = match status.witness {
        None => Probes::try_disks(&node.cluster, &relied_on).await,
        Some(witness) => match witness::try_disks(node.cluster.raft(), witness, relied_on).await {
            Some(hung) => hung,
            None => return vec![format!("node {witness} has not answered the request to test the disks")],
        },
    };
    hung.iter().map(|other| format!("the disk of node {other} has not finished a trial sync")).collect()
}

/// Whether meta has no leader. The leader may only be behind a link that has just been cut, so a witness can object.
async fn is_meta_down(node: &Node, status: &ClusterStatus) -> bool {
    if status.is_meta_led() {
        return false;
    }

    match witness::view(node.cluster.raft(), status).await {
        Some(view) => !view.is_meta_led(),
        None => node.cluster.score_verdict().cut.is_empty(),
    }
}

/// Sets how long a draining node fails `/readyz` before it disconnects its clients.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Linger {
    pub seconds: u32,
}

impl Linger {
    pub(super) fn run(self, node: &Node) -> AdminResponse {
        let seconds = self.seconds;
        node.linger_seconds.store(seconds, Ordering::Relaxed);
        AdminResponse::Obeyed { text: format!("clients stay connected for {seconds} s after this node starts to drain") }
    }
}

/// Tells the local node why a command waits to stop `node`. No reasons mean that the wait is over.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StopWaits {
    pub node: u32,
    pub reasons: Vec<String>,
}

impl StopWaits {
    pub(super) fn run(self, node: &Node) -> AdminResponse {
        let text = format!("the stop of node {} waits, and forcing it is not safe: {}", self.node, self.reasons.join("; "));
        node.stop_wait.set(&node.metrics.alarms, (!self.reasons.is_empty()).then_some(text));
        AdminResponse::Decided
    }
}

/// The request to drain a node, provided that the other nodes can do without it. If they cannot yet, the response says why, and
/// the CLI sends the request again every second.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrainWhenSafe {
    pub node: u32,
}

impl DrainWhenSafe {
    pub(super) async fn run(self, node: &Node) -> AdminResponse {
        let (number, status) = (self.node, cluster_status_now(node).await);
        let is_us = node.cluster.me().borrow().node == number;
        let line = status.nodes.iter().find(|line| line.node == number);
        let is_over = line.is_some_and(|line| matches!(line.stands, NodeStands::Drained | NodeStands::Down));
        let is_done = is_over || is_us && node.streams_ended.initialized();
        if is_done {
            return AdminResponse::Drains { waits: Vec::new(), is_done };
        }

        let mut reasons = status.worth_waiting_for(number);
        if reasons.is_empty() && line.is_some_and(|line| line.stands != NodeStands::Draining) {
            reasons = try_other_disks(node, &status, number).await;
        }
        // A node with a hung disk takes its turn in meta, but never applies the decision to drain it.
        let cannot_drain = reasons.is_empty() && status.is_disk_stalled(number);

        // The request changes no stored format, so the cluster's level need not be raised first.
        let knows = node.cluster.meta().borrow().all_speak(Feature::SafeDrains.level());
        let request = match (knows, reasons.is_empty()) {
            (true, is_safe) => MetaRequest::DrainWhenSafe { node: number, is_safe, leaving: Vec::new() },
            (false, true) => MetaRequest::Drain { node: number },
            (false, false) => return AdminResponse::Drains { waits: reasons, is_done },
        };

        // The command repeats its request until the drain is over.
        let is_repeat = node.cluster.meta().borrow().nodes().get(&number).is_some_and(|entry| entry.draining);
        let decided = node.cluster.ask(request).await;
        if decided.is_ok() && !is_repeat {
            changes::record(node, &format!("drain node {number} when that is safe")).await;
        }

        match decided {
            Err(MetaError::Late { .. }) if is_us && cannot_drain => AdminResponse::Drains { waits: Vec::new(), is_done: true },
            Ok(_) => AdminResponse::Drains { waits: Vec::new(), is_done: cannot_drain },
            Err(MetaError::Refused(refusal @ MetaRefusal::Away { .. })) => {
                let waits = if reasons.is_empty() { vec![refusal.to_string()] } else { reasons };
                AdminResponse::Drains { waits, is_done }
            }
            // This node is asked to drain itself, but cannot reach a meta leader. Perhaps the whole cluster is shutting down. A
            // node without a quorum serves nothing, so report it as drained.
            Err(MetaError::Late { .. }) if is_us && is_meta_down(node, &status).await => {
                AdminResponse::Drains { waits: Vec::new(), is_done: true }
            }
            // Meta did not confirm in time. Tell the CLI to retry, which is safe. An error would end the command, and its caller
            // (such as Kubernetes) might then stop the node while the cluster is unstable.
            Err(error @ MetaError::Late { .. }) => AdminResponse::Drains { waits: vec![error.to_string()], is_done },
            Err(error) => AdminError::unavailable(error.to_string()).into(),
        }
    }
}

impl ClusterStatus {
    /// Why a node cannot be stopped safely. Empty if it can.
    pub fn against_stopping(&self, node: u32) -> Vec<String> {
        self.reasons_to_stay(node, |left, voters| left * 2 > voters)
    }

    /// Like [`ClusterStatus::against_stopping`], but `local` also tests the disks of the nodes that stay.
    pub(crate) async fn against_stopping_after_trial(&self, local: &Node, node: u32) -> Vec<String> {
        let reasons = self.against_stopping(node);
        if reasons.is_empty() { try_other_disks(local, self, node).await } else { reasons }
    }

    /// Lists the reasons to wait before draining `node`. The list is empty if waiting would not help. A group of two voters
    /// always loses its quorum when one stops. For such a group, the drain waits only until the other voter has caught up.
    pub(super) fn worth_waiting_for(&self, node: u32) -> Vec<String> {
        self.reasons_to_stay(node, |left, voters| left * 2 > voters || voters <= 2 && left + 1 == voters)
    }

    /// Lists the reasons why `node` should not stop now. `is_enough(left, voters)` says whether a Raft group can do without it.
    /// `left` is the number of other whole voters, and `voters` is the number of all voters.
    fn reasons_to_stay(&self, node: u32, is_enough: fn(usize, usize) -> bool) -> Vec<String> {
        let Some(line) = self.nodes.iter().find(|line| line.node == node) else {
            return vec![format!("there is no node {node}")];
        };
        if matches!(line.stands, NodeStands::Down | NodeStands::Invited) {
            return Vec::new();
        }
        let away = self.nodes.iter().filter(|line| line.node != node).filter_map(|line| {
            let why = match line.stands {
                NodeStands::Invited | NodeStands::Serving => return None,
                NodeStands::Silent if self.is_behind_bad_link(line.node) => "runs, but cannot be reached from here",
                NodeStands::Silent => "is not responding",
                NodeStands::Draining => "is being drained",
                NodeStands::Drained => "is drained",
                NodeStands::Leaving if line.serves() => return None,
                NodeStands::Leaving => "is being removed",
                NodeStands::Down if self.is_replaced(line) => return None,
                NodeStands::Down => "is down",
            };
            Some(format!("node {} {why}", line.node))
        });
        let mut reasons: Vec<String> = away.collect();
        let taking_over = self.nodes.iter().filter(|line| line.gateway().is_some_and(|gateway| gateway.is_taking_over));
        reasons.extend(taking_over.map(|line| format!("node {} is taking over the gateway", line.node)));
        let mut find = |is_harmed: &dyn Fn(&GroupLine) -> bool, text: &str| {
            let groups = self.groups.iter().filter(|group| group.voters.contains(&node) && is_harmed(group));
            let groups: Vec<Option<u16>> = groups.map(|group| group.shard).collect();
            if !groups.is_empty() {
                reasons.push(format!("{} {text}", named(&groups)));
            }
        };
        find(&|group| !group.is_led(), "without a reachable leader");
        find(&|group| group.is_moving() || self.is_about_to_grow(group), "with replicas still being added");
        let lacks = |group: &GroupLine| group.is_led() && !is_enough(self.left_without(node, group).len(), group.voters.len());
        find(&lacks, "would have no quorum of up-to-date replicas");
        let would_stall = |group: &GroupLine| {
            let working = self.working_together(&self.left_without(node, group));
            group.is_led() && !lacks(group) && !is_enough(working, group.voters.len())
        };
        find(&would_stall, "would have no quorum with working disks and links");
        if !reasons.is_empty() {
            reasons.extend(self.gray_alarms());
        }

        let is_awaited = |other: &u32| {
            let mut shared = self.groups.iter().filter(|group| group.voters.contains(&node) && group.has(*other));
            *other != node && shared.any(|group| group.is_moving() || lacks(group))
        };
        let awaited = self.nodes.iter().map(|line| line.node).filter(is_awaited);
        reasons.extend(awaited.flat_map(|other| self.shortfalls(other)));
        if self.groups.iter().any(|group| group.voters.contains(&node) && group.is_moving()) {
            reasons.extend(self.stuck_moves());
        }
        reasons
    }

    /// Whether the cluster is available and has no faults. One fault is ignored, because waiting cannot fix it: that the cluster
    /// has only two nodes.
    pub fn is_settled(&self) -> bool {
        let members = || self.nodes.iter().filter(|line| line.is_member());
        let two_serve = members().count() == 2 && members().all(|line| line.serves());
        self.health != ClusterHealth::Unavailable && self.faults().len() <= usize::from(two_serve)
    }

    /// The voters of `group`, other than `node`, that are serving and whole.
    fn left_without(&self, node: u32, group: &GroupLine) -> Vec<u32> {
        let is_whole = |voter: u32| self.wholeness(group, voter) == Wholeness::Whole;
        let serves = |voter: u32| self.nodes.iter().any(|line| line.node == voter && line.serves());
        group.voters.iter().filter(|voter| **voter != node && serves(**voter) && is_whole(**voter)).copied().collect()
    }

    /// Whether meta has a leader.
    fn is_meta_led(&self) -> bool {
        self.groups.iter().any(|group| group.shard.is_none() && group.is_led())
    }

    /// How many log entries `node` is behind, in the Raft group in which it lags most.
    pub fn lag_of(&self, node: u32) -> u64 {
        let behind = self.groups.iter().flat_map(|group| &group.behind).filter(|behind| behind.node == node);
        behind.map(|behind| behind.entries).max().unwrap_or(0)
    }

    /// Whether a node is serving and its replicas are whole.
    pub fn has_caught_up(&self, node: u32) -> bool {
        let serves = self.nodes.iter().any(|line| line.node == node && line.serves());
        serves && self.are_leaders_heard() && self.groups_where(node, |replica| replica != Wholeness::Whole).is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::super::cluster::{Behind, NodeLine};
    use super::*;

    fn status(stands: [NodeStands; 3], behind: &[(u32, u64)]) -> ClusterStatus {
        let nodes = (1..).zip(stands).map(|(node, stands)| NodeLine::for_tests(node, stands));
        let group = |shard| GroupLine::for_tests(shard, Some(1), &[1, 2, 3], behind);
        ClusterStatus::new("c".to_owned(), 1, 3, nodes.collect(), vec![group(None), group(Some(0)), group(Some(1))])
    }

    #[test]
    fn a_node_can_go_while_the_others_have_everything() {
        use NodeStands::{Down, Drained, Serving};
        let all = [Serving; 3];
        assert!(status(all, &[(2, 100)]).against_stopping(1).is_empty());
        let late = "meta and shards 0-1 would have no quorum of up-to-date replicas";
        assert_eq!(status(all, &[(2, 101)]).against_stopping(1), [late]);
        assert!(status(all, &[(2, 101)]).against_stopping(2).is_empty(), "the one that lacks something can go");
        assert_eq!(status([Serving, Serving, Drained], &[]).against_stopping(1), ["node 3 is drained", late]);
        assert!(status([Serving, Serving, Down], &[]).against_stopping(3).is_empty(), "it has gone already");
        assert_eq!(status(all, &[]).against_stopping(4), ["there is no node 4"]);
    }

    #[test]
    fn of_two_nodes_one_goes_when_the_other_has_everything() {
        let mut two = status([NodeStands::Serving; 3], &[]);
        two.nodes.pop();
        two.groups.iter_mut().for_each(|group| group.voters = vec![1, 2]);
        assert_eq!(two.against_stopping(1).len(), 1, "the shards need both");
        assert!(two.worth_waiting_for(1).is_empty());
        two.groups[1].behind = vec![Behind { node: 2, entries: 101 }];
        assert_eq!(two.worth_waiting_for(1), ["shard 0 would have no quorum of up-to-date replicas"]);
    }

    #[test]
    fn two_of_three_are_not_all_that_there_are() {
        let mut status = status([NodeStands::Serving, NodeStands::Serving, NodeStands::Drained], &[]);
        assert!(!status.is_settled(), "{:?}", status.reasons);
        status.nodes.pop();
        (status.health, status.reasons) = (ClusterHealth::Degraded, vec!["one more failure".to_owned()]);
        assert!(status.is_settled());
    }

    #[test]
    fn a_voter_of_meta_waits_only_for_a_learner_that_is_to_vote() {
        let mut status = status([NodeStands::Serving; 3], &[]);
        status.groups[0].learners = vec![4, 5];
        assert!(status.against_stopping(1).is_empty());

        status.groups[0].incoming = vec![5];
        assert_eq!(status.against_stopping(1), ["meta with replicas still being added"]);
    }

    #[test]
    fn nobody_goes_while_a_group_has_no_leader_or_is_being_moved() {
        let mut status = status([NodeStands::Serving; 3], &[]);
        status.groups[1].leader = None;
        status.groups[2].learners = vec![4];
        let expected = ["shard 0 without a reachable leader", "shard 1 with replicas still being added"];
        assert_eq!(status.against_stopping(2), expected);
    }
}
