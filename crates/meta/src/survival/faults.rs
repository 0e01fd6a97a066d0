//! What reduces the cluster's fault tolerance. Alarms are not listed: they may last until a node restarts.

use std::ops::RangeBounds;

use super::{ClusterView, GroupName, GroupView, NodePhase, NodeView};
use crate::REPLICAS;
use crate::wholeness::{BEHIND_MAX, Wholeness};

/// A restore skips at least this many log indexes. A replica that lags further has no entry yet, and the figure says nothing.
pub const LAG_OF_EMPTY_MIN: u64 = 1 << 32;

/// Why a cluster is not healthy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// These groups have no leader that responds.
    NoLeader(Vec<GroupName>),
    /// The cluster loses its quorum if either node fails.
    OnlyTwoNodes,
    /// Of two nodes, only this one votes. The other has copies, but cannot take over.
    SoleVoter(u32),
    /// This node does not serve, or will not stay.
    Node(u32, NodeFault),
    /// Groups have lost their quorum with the nodes that are away, so these cannot be removed.
    LostQuorum,
    /// These groups have fewer voters than this.
    FewReplicas(Vec<GroupName>, usize),
    /// In these groups, the replica of a serving node has none of the log.
    EmptyReplica(Vec<GroupName>),
    /// In these groups, the replica of a serving node lags by more than [`BEHIND_MAX`] entries.
    LateReplica(Vec<GroupName>),
    /// This running node has yet to load a replica, to apply its log, or to fetch its data.
    Incomplete(u32),
    /// This node has yet to adopt the sessions of a node that has restarted.
    Adoption(u32),
}

/// What is wrong with a node. Each case needs another remedy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NodeFault {
    /// It runs, but not all nodes reach it.
    BehindBadLink,
    /// It is away, and may have the only copy of one of two histories.
    MayHaveOtherHistory,
    /// It is down, and a group has no leader without it.
    DownAndMissed,
    /// It is silent, and a group has no leader without it.
    SilentAndMissed,
    /// It is down, and is being removed.
    DownAndLeaving,
    /// It is down.
    Down,
    /// It is silent.
    Silent,
    /// It is drained.
    Drained,
    /// It is being removed, and no longer serves.
    Leaving,
    /// It serves while it is being removed.
    LeavingGradually,
}

impl Fault {
    /// Whether some rooms or accounts are not served.
    pub fn is_outage(&self) -> bool {
        matches!(self, Fault::NoLeader(_) | Fault::LostQuorum)
    }

    /// A gradual removal holds up no restart, because it may need one to end.
    pub fn is_gradual_removal(&self) -> bool {
        matches!(self, Fault::Node(_, NodeFault::LeavingGradually))
    }
}

impl ClusterView {
    /// All faults, in the order in which an operator should read them.
    pub fn faults(&self) -> Vec<Fault> {
        let members = self.members().count();
        let mut faults = Vec::from_iter(self.groups_where(|group| !group.is_led).map(Fault::NoLeader));

        if members == 2 && !self.nodes.values().any(NodeView::is_away) {
            faults.push(self.sole_voter().map_or(Fault::OnlyTwoNodes, Fault::SoleVoter));
        }
        faults.extend(self.nodes.iter().filter_map(|(node, view)| Some(Fault::Node(*node, self.fault_of(*node, view)?))));
        if faults.iter().any(|fault| matches!(fault, Fault::Node(_, NodeFault::DownAndMissed | NodeFault::SilentAndMissed))) {
            faults.push(Fault::LostQuorum);
        }

        let wanted = members.min(REPLICAS);
        let has_few = |group: &GroupView| group.voters.len() + usize::from(group.has_lasting_learner()) < wanted;
        faults.extend(self.groups_where(has_few).map(|few| Fault::FewReplicas(few, wanted)));
        faults.extend(self.groups_with_lag(LAG_OF_EMPTY_MIN..).map(Fault::EmptyReplica));
        faults.extend(self.groups_with_lag(BEHIND_MAX + 1..LAG_OF_EMPTY_MIN).map(Fault::LateReplica));

        faults.extend(self.nodes.keys().copied().filter(|node| self.is_incomplete(*node)).map(Fault::Incomplete));
        faults.extend(self.adopters().map(Fault::Adoption));
        faults
    }

    /// Whether the cluster has no fault that a command should wait out.
    pub fn is_settled(&self) -> bool {
        self.faults().iter().all(|fault| match fault {
            Fault::OnlyTwoNodes | Fault::SoleVoter(_) => self.members().all(NodeView::serves),
            _ => fault.is_gradual_removal(),
        })
    }

    /// Whether `node` serves, and its replicas are whole.
    pub fn has_caught_up(&self, node: u32) -> bool {
        let are_leaders_heard = self.groups.iter().all(|group| group.is_led);
        are_leaders_heard
            && self.node_is(node, NodeView::serves)
            && self.replicas_of(node).all(|replica| replica == Wholeness::Whole)
    }

    fn fault_of(&self, node: u32, view: &NodeView) -> Option<NodeFault> {
        let is_missed = self.groups.iter().any(|group| !group.is_led && group.voters.contains(&node));

        Some(match view.phase {
            NodePhase::Invited | NodePhase::Serving | NodePhase::Draining => return None,
            NodePhase::Down | NodePhase::Silent if self.is_behind_bad_link(node) => NodeFault::BehindBadLink,
            NodePhase::Down | NodePhase::Silent if self.has_two_histories => NodeFault::MayHaveOtherHistory,
            NodePhase::Down if self.is_replaced(node) => return None,
            NodePhase::Down if is_missed => NodeFault::DownAndMissed,
            NodePhase::Down if view.leaves_gradually => NodeFault::DownAndLeaving,
            NodePhase::Down => NodeFault::Down,
            NodePhase::Silent if is_missed => NodeFault::SilentAndMissed,
            NodePhase::Silent => NodeFault::Silent,
            NodePhase::Drained => NodeFault::Drained,
            NodePhase::Leaving if view.leaves_gradually => NodeFault::LeavingGradually,
            NodePhase::Leaving => NodeFault::Leaving,
        })
    }

    fn groups_with_lag(&self, lags: impl RangeBounds<u64>) -> Option<Vec<GroupName>> {
        self.groups_where(|group| {
            group.lags.iter().any(|(node, lag)| lags.contains(lag) && self.node_is(*node, NodeView::serves))
        })
    }

    fn is_incomplete(&self, node: u32) -> bool {
        let lacks_data = |replica| matches!(replica, Wholeness::Loading | Wholeness::Unapplied(_) | Wholeness::Fetching);
        !self.node_is(node, NodeView::is_away) && self.replicas_of(node).any(lacks_data)
    }

    fn replicas_of(&self, node: u32) -> impl Iterator<Item = Wholeness> {
        self.groups.iter().filter_map(move |group| group.replicas.get(&node).copied())
    }
}
