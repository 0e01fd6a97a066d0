//! Decides whether an operator may stop, drain, restart or remove a node.

use std::collections::BTreeMap;

use super::voters::Need;
use super::{ClusterView, GroupName, GroupView, NodePhase, NodeView};

/// The voters that each group has after a removal, if it changes them.
pub type FutureVoters = BTreeMap<GroupName, Vec<u32>>;

/// What an operator wants to do with a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action<'a> {
    /// Stop it, for any length of time.
    Stop,
    /// Drain it for a stop that happens anyway, so only objections that waiting can end count. A group of two voters always loses
    /// its quorum, and waits only until the other voter has caught up.
    Drain,
    /// Restart it at once, to end its drain. Only groups that serve clients now count.
    Restart,
    /// Remove it. Another node may be down meanwhile, or two dead nodes would block each other.
    Remove(&'a FutureVoters),
}

/// A reason against an [`Action`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Objection {
    /// The cluster has no such node.
    NoSuchNode,
    /// This other node does not serve.
    NodeAway(u32, NodePhase),
    /// This node is becoming the gateway.
    GatewayTakeover(u32),
    /// This node has yet to adopt sessions. They end if it stops, and their moves need the other nodes too.
    Adoption(u32),
    /// These groups have no leader that responds.
    NoLeader(Vec<GroupName>),
    /// These groups are getting another voter.
    Growing(Vec<GroupName>),
    /// These groups would have too few voters that count for the action.
    NoQuorum(Vec<GroupName>),
    /// These groups would have too few voters whose disks and links work.
    NoWorkingQuorum(Vec<GroupName>),
    /// These groups would have a quorum only if a silent node answers again.
    NeedsSilentNode(Vec<GroupName>),
}

impl Objection {
    /// The groups that it concerns.
    pub fn groups(&self) -> &[GroupName] {
        match self {
            Objection::NoSuchNode | Objection::NodeAway(..) | Objection::GatewayTakeover(_) | Objection::Adoption(_) => &[],
            Objection::NoLeader(groups)
            | Objection::Growing(groups)
            | Objection::NoQuorum(groups)
            | Objection::NoWorkingQuorum(groups)
            | Objection::NeedsSilentNode(groups) => groups,
        }
    }
}

/// Whether a drained node can be stopped.
#[derive(PartialEq, Eq, Debug)]
pub enum AfterDrain<Reasons> {
    /// The other nodes can do without the drained node.
    Safe,
    /// No other node serves clients, so stopping the drained node cannot interrupt any client.
    NobodyServes,
    /// Stopping the node would do harm now, but may be safe later.
    Wait(Reasons),
    /// Stopping the node would do harm. Either waiting cannot help, or the operator did not ask to wait.
    Harm(Reasons),
}

impl ClusterView {
    /// The reasons against doing `action` with `node` now; empty if there are none.
    pub fn check(&self, action: Action<'_>, node: u32) -> Vec<Objection> {
        match action {
            Action::Stop => self.against_stop(node, is_majority),
            Action::Drain => self.against_stop(node, |left, group| is_majority(left, group) || left + 1 == group.voters.len()),
            Action::Restart => Vec::from_iter(self.against_restart(node)),
            Action::Remove(future) => Vec::from_iter(self.against_removal(node, future)),
        }
    }

    /// Decides whether the drained `node` can be stopped. With `when_safe`, the operator wants to wait until that is safe.
    ///
    /// Two drained nodes must not wait for each other forever. So a waiting node treats drained nodes with higher numbers as
    /// serving, and the node with the lowest number stops first.
    pub fn after_drain(mut self, node: u32, when_safe: bool) -> AfterDrain<Vec<Objection>> {
        if !self.nodes.iter().any(|(other, view)| *other != node && view.serves()) {
            return AfterDrain::NobodyServes;
        }

        let is_drained = |view: &NodeView| matches!(view.phase, NodePhase::Draining | NodePhase::Drained);
        let waits = when_safe && self.node_is(node, is_drained);
        for (_, later) in self.nodes.range_mut(node..).filter(|(_, view)| waits && is_drained(view)) {
            later.phase = NodePhase::Serving;
        }

        match self.check(Action::Stop, node) {
            objections if objections.is_empty() => AfterDrain::Safe,
            objections if waits && !self.check(Action::Drain, node).is_empty() => AfterDrain::Wait(objections),
            objections => AfterDrain::Harm(objections),
        }
    }

    fn against_stop(&self, node: u32, is_enough: fn(usize, &GroupView) -> bool) -> Vec<Objection> {
        let Some(stopping) = self.nodes.get(&node) else { return vec![Objection::NoSuchNode] };
        if matches!(stopping.phase, NodePhase::Down | NodePhase::Invited) {
            return Vec::new();
        }

        let away = self.nodes.iter().filter(|(other, view)| **other != node && self.holds_up_stops(**other, view));
        let mut objections: Vec<Objection> = away.map(|(other, view)| Objection::NodeAway(*other, view.phase)).collect();

        let taking_over = self.nodes.iter().filter(|(_, view)| view.is_taking_over_gateway);
        objections.extend(taking_over.map(|(gateway, _)| Objection::GatewayTakeover(*gateway)));
        objections.extend(self.adopters().map(Objection::Adoption));

        let its_groups =
            |is_harmed: &dyn Fn(&GroupView) -> bool| self.groups_where(|group| group.voters.contains(&node) && is_harmed(group));
        let left = |group: &GroupView| self.voters_without(group, node, Need::Stop);
        let has_quorum = |group: &GroupView| is_enough(left(group).len(), group);
        let stalls = |group: &GroupView| !is_enough(self.working_together(&left(group)), group);

        objections.extend(its_groups(&|group| !group.is_led).map(Objection::NoLeader));
        objections.extend(its_groups(&|group| group.is_growing).map(Objection::Growing));
        objections.extend(its_groups(&|group| group.is_led && !has_quorum(group)).map(Objection::NoQuorum));
        objections
            .extend(its_groups(&|group| group.is_led && has_quorum(group) && stalls(group)).map(Objection::NoWorkingQuorum));
        objections
    }

    fn holds_up_stops(&self, node: u32, view: &NodeView) -> bool {
        match view.phase {
            NodePhase::Invited => false,
            NodePhase::Down => !self.is_replaced(node),
            _ => !view.serves(),
        }
    }

    fn against_restart(&self, node: u32) -> Option<Objection> {
        self.nodes.values().find(|view| view.serves())?;

        let pauses = |group: &GroupView| !is_majority(self.voters_without(group, node, Need::Restart).len(), group);
        self.groups_where(|group| group.is_led && pauses(group)).map(Objection::NoQuorum)
    }

    fn against_removal(&self, node: u32, future: &FutureVoters) -> Option<Objection> {
        let groups =
            future.iter().map(|(name, voters)| GroupView { name: *name, voters: voters.clone(), ..GroupView::default() });
        let after = ClusterView { groups: groups.collect(), ..self.clone() };

        let stalling = |need| {
            after.groups_where(|group| !is_majority(after.working_together(&after.voters_without(group, node, need)), group))
        };
        let adoption = self.adopters().find(|adopter| *adopter == node).map(Objection::Adoption);

        match stalling(Need::RemovalLater) {
            Some(groups) => Some(Objection::NoWorkingQuorum(groups)),
            None => stalling(Need::RemovalNow).map(Objection::NeedsSilentNode).or(adoption),
        }
    }
}

fn is_majority(count: usize, group: &GroupView) -> bool {
    debug_assert!(count <= group.voters.len());

    count * 2 > group.voters.len()
}
