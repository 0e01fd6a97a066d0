//! Decides whether a drained node can be stopped safely. The cluster may have changed since the drain began.

use super::cluster::{ClusterStatus, GroupLine, NodeStands, named};

/// Whether a drained node can be stopped.
#[derive(PartialEq, Eq, Debug)]
pub enum AfterDrain {
    /// The other nodes can do without the drained node.
    Safe,
    /// No other node serves clients, so stopping the drained node cannot interrupt any client.
    NobodyServes,
    /// Stopping the node would do harm now, but may be safe later. Holds the reasons.
    Wait(Vec<String>),
    /// Stopping the node would do harm. Either waiting cannot help, or the operator did not ask to wait.
    Harm(Vec<String>),
}

impl ClusterStatus {
    /// Decides whether the drained `node` can be stopped. With `when_safe`, the operator wants to wait until stopping is safe.
    ///
    /// Two drained nodes must not wait for each other forever. So a waiting node treats drained nodes with higher numbers as
    /// serving, and the node with the lowest number stops first.
    pub fn after_drain(&self, node: u32, when_safe: bool) -> AfterDrain {
        if !self.nodes.iter().any(|line| line.node != node && line.serves()) {
            return AfterDrain::NobodyServes;
        }
        let is_drained = |stands| matches!(stands, NodeStands::Draining | NodeStands::Drained);
        let waits = when_safe && self.nodes.iter().any(|line| line.node == node && is_drained(line.stands));
        let mut status = self.clone();
        for later in status.nodes.iter_mut().filter(|line| waits && line.node > node && is_drained(line.stands)) {
            later.stands = NodeStands::Serving;
        }
        match status.against_stopping(node) {
            reasons if reasons.is_empty() => AfterDrain::Safe,
            reasons if waits && !status.worth_waiting_for(node).is_empty() => AfterDrain::Wait(reasons),
            reasons => AfterDrain::Harm(reasons),
        }
    }

    /// Names the groups that serve clients now, but would lose their quorum while `node` restarts; `None` if there are none.
    /// Other drained nodes still count towards a quorum.
    pub(super) fn paused_by_restart(&self, node: u32) -> Option<String> {
        self.nodes.iter().find(|line| line.serves())?;
        let stays = |voter: &&u32| **voter != node && self.nodes.iter().any(|line| line.node == **voter && !line.is_away());
        let pauses = |group: &&GroupLine| group.is_led() && group.voters.iter().filter(stays).count() * 2 <= group.voters.len();
        let groups: Vec<Option<u16>> = self.groups.iter().filter(pauses).map(|group| group.shard).collect();
        (!groups.is_empty()).then(|| named(&groups))
    }
}

#[cfg(test)]
mod tests {
    use NodeStands::{Down, Drained, Draining, Serving, Silent};

    use super::*;

    #[test]
    fn a_drained_node_stays_while_the_others_need_it() {
        let after = |stands: &[NodeStands], when_safe| ClusterStatus::for_tests(stands).after_drain(1, when_safe);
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
        let status = ClusterStatus::for_tests(&[Serving, Drained, Drained]);
        assert_eq!(status.after_drain(2, true), AfterDrain::Safe);
        assert!(matches!(status.after_drain(3, true), AfterDrain::Wait(_)));
    }

    #[test]
    fn a_restart_pauses_only_groups_that_need_the_node() {
        let paused = |stands: &[NodeStands]| ClusterStatus::for_tests(stands).paused_by_restart(1);
        assert_eq!(paused(&[Drained, Serving, Drained]), None);
        assert_eq!(paused(&[Drained]), None, "it has no clients");
        assert_eq!(paused(&[Drained, Serving, Down]).as_deref(), Some("meta and shard 0"));
    }
}
