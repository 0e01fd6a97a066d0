//! Tells the operator why a node must stay.

use conclave_meta::survival::{Action, AfterDrain, NodePhase, Objection};

use super::health::describe_adoption;
use super::{ClusterStatus, RaftGroupRow, named};

impl ClusterStatus {
    /// Why a node cannot be stopped safely. Empty if it can.
    pub fn against_stopping(&self, node: u32) -> Vec<String> {
        self.explain(node, &self.view().check(Action::Stop, node))
    }

    /// The reasons to wait before draining `node`. Empty if waiting would not help.
    pub(crate) fn worth_waiting_for(&self, node: u32) -> Vec<String> {
        self.explain(node, &self.view().check(Action::Drain, node))
    }

    /// Whether the drained `node` can be stopped. The cluster may have changed since the drain began.
    pub fn after_drain(&self, node: u32, when_safe: bool) -> AfterDrain<Vec<String>> {
        match self.view().after_drain(node, when_safe) {
            AfterDrain::Safe => AfterDrain::Safe,
            AfterDrain::NobodyServes => AfterDrain::NobodyServes,
            AfterDrain::Wait(objections) => AfterDrain::Wait(self.explain(node, &objections)),
            AfterDrain::Harm(objections) => AfterDrain::Harm(self.explain(node, &objections)),
        }
    }

    /// Names the groups that would pause while `node` restarts; `None` if there are none.
    pub(crate) fn paused_by_restart(&self, node: u32) -> Option<String> {
        self.view().check(Action::Restart, node).first().map(|objection| named(objection.groups()))
    }

    pub(crate) fn describe_objection(&self, node: u32, objection: &Objection) -> String {
        let groups = named(objection.groups());
        match objection {
            Objection::NoSuchNode => format!("there is no node {node}"),
            Objection::NodeAway(other, phase) => format!("node {other} {}", self.describe_phase(*other, *phase)),
            Objection::GatewayTakeover(gateway) => format!("node {gateway} is taking over the gateway"),
            Objection::Adoption(standby) => describe_adoption(*standby),
            Objection::NoLeader(_) => format!("{groups} without a reachable leader"),
            Objection::Growing(_) => format!("{groups} with replicas still being added"),
            Objection::NoQuorum(_) => format!("{groups} would have no quorum of up-to-date replicas"),
            Objection::NoWorkingQuorum(_) => format!("{groups} would have no quorum with working disks and links"),
            Objection::NeedsSilentNode(_) => format!("{groups} would need a node that is not responding"),
        }
    }

    fn describe_phase(&self, node: u32, phase: NodePhase) -> &'static str {
        match phase {
            NodePhase::Invited => "is invited",
            NodePhase::Serving => "is serving",
            NodePhase::Silent if self.view().is_behind_bad_link(node) => "runs, but cannot be reached from here",
            NodePhase::Silent => "is not responding",
            NodePhase::Draining => "is being drained",
            NodePhase::Drained => "is drained",
            NodePhase::Leaving => "is being removed",
            NodePhase::Down => "is down",
        }
    }

    /// Describes the objections to a stop of `node`, and then their likely causes.
    fn explain(&self, node: u32, objections: &[Objection]) -> Vec<String> {
        let mut reasons: Vec<String> = objections.iter().map(|objection| self.describe_objection(node, objection)).collect();
        if matches!(objections, [] | [Objection::NoSuchNode]) {
            return reasons;
        }
        reasons.extend(self.gray_alarms());

        let without_quorum = objections.iter().find(|objection| matches!(objection, Objection::NoQuorum(_)));
        let without_quorum = without_quorum.map(Objection::groups).unwrap_or_default();
        let its_groups = self.groups.iter().filter(|group| group.voters.contains(&node));
        let waiting: Vec<&RaftGroupRow> =
            its_groups.filter(|group| group.is_moving() || without_quorum.contains(&group.shard)).collect();

        let awaited = self.nodes.iter().filter(|line| line.node != node && waiting.iter().any(|group| group.has(line.node)));
        reasons.extend(awaited.flat_map(|line| self.shortfalls(line.node)));
        if waiting.iter().any(|group| group.is_moving()) {
            reasons.extend(self.stuck_moves());
        }
        reasons
    }
}

#[cfg(test)]
mod tests {
    use NodeStands::{Down, Drained, Draining, Serving, Silent};

    use super::super::{Behind, NodeStands};
    use super::*;
    use crate::fixtures;

    fn status(stands: [NodeStands; 3], behind: &[(u32, u64)]) -> ClusterStatus {
        let nodes = (1..).zip(stands).map(|(node, stands)| fixtures::node(node, stands));
        let group = |shard| fixtures::group(shard, Some(1), &[1, 2, 3], behind);
        ClusterStatus::new("c".to_owned(), 1, 3, nodes.collect(), vec![group(None), group(Some(0)), group(Some(1))])
    }

    #[test]
    fn a_node_can_go_while_the_others_have_everything() {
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
        assert!(!status.view().is_settled(), "{:?}", status.reasons);
        status.nodes.pop();
        assert!(status.view().is_settled());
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

    #[test]
    fn a_drained_node_stays_while_the_others_need_it() {
        let after = |stands: &[NodeStands], when_safe| fixtures::status(stands).after_drain(1, when_safe);
        assert_eq!(after(&[Drained, Serving, Serving], false), AfterDrain::Safe);
        assert!(matches!(after(&[Drained, Serving, Down], false), AfterDrain::Harm(_)));
        assert!(matches!(after(&[Drained, Serving, Drained], false), AfterDrain::Harm(_)));
        assert!(matches!(after(&[Drained, Serving, Down], true), AfterDrain::Wait(_)));
        assert!(matches!(after(&[Drained, Serving], true), AfterDrain::Harm(_)), "two nodes never become safer");
        assert!(matches!(after(&[Serving, Serving, Silent], true), AfterDrain::Harm(_)), "no quorum has recorded the drain");
        for all_stop in [&[Drained][..], &[Drained, Draining, Down], &[Serving, Silent, Silent]] {
            assert_eq!(after(all_stop, true), AfterDrain::NobodyServes);
        }
    }

    #[test]
    fn two_drained_nodes_stop_one_after_the_other() {
        let status = fixtures::status(&[Serving, Drained, Drained]);
        assert_eq!(status.after_drain(2, true), AfterDrain::Safe);
        assert!(matches!(status.after_drain(3, true), AfterDrain::Wait(_)));
    }

    #[test]
    fn a_restart_pauses_only_groups_that_need_the_node() {
        let paused = |stands: &[NodeStands]| fixtures::status(stands).paused_by_restart(1);
        assert_eq!(paused(&[Drained, Serving, Drained]), None);
        assert_eq!(paused(&[Drained]), None, "it has no clients");
        assert_eq!(paused(&[Drained, Serving, Down]).as_deref(), Some("meta and shard 0"));
    }
}
