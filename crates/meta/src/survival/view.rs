//! The facts about nodes and groups that the rules need.

use std::collections::BTreeMap;

use crate::wholeness::Wholeness;

/// The number of a shard; `None` stands for meta.
pub type GroupName = Option<u16>;

/// A cluster at one moment.
#[derive(Clone, Debug, Default)]
pub struct ClusterView {
    /// All nodes, by number.
    pub nodes: BTreeMap<u32, NodeView>,
    /// Meta first, then the shards by number.
    pub groups: Vec<GroupView>,
    /// Whether replicas have conflicting logs. Replacing a node could then destroy the only copy of one.
    pub has_two_histories: bool,
}

/// What a node does.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum NodePhase {
    /// It has not joined yet.
    Invited,
    /// It takes clients and homes.
    #[default]
    Serving,
    /// It does not respond, but meta has not declared it down.
    Silent,
    /// It moves its clients and homes to other nodes.
    Draining,
    /// It has no clients and homes, but still votes.
    Drained,
    /// Its replicas move to other nodes.
    Leaving,
    /// Meta has declared it down.
    Down,
}

/// One node. The defaults are those of a sound node.
#[derive(Clone, Debug, Default)]
pub struct NodeView {
    /// What it does.
    pub phase: NodePhase,
    /// Whether it is being removed, but works like a member until its shards have moved.
    pub leaves_gradually: bool,
    /// Whether it has been down for long enough that other nodes replace its replicas.
    pub is_absent: bool,
    /// Whether its disk finishes no sync.
    pub is_disk_stalled: bool,
    /// See [`crate::scores`].
    pub score: Option<u32>,
    /// The running peers to which its link is down or unsteady.
    pub bad_links: Vec<u32>,
    /// Whether it is becoming the gateway.
    pub is_taking_over_gateway: bool,
    /// Whether it has the only copy of sessions that it has yet to adopt.
    pub is_adopting: bool,
}

/// One Raft group.
#[derive(Clone, Debug, Default)]
pub struct GroupView {
    /// Which group it is.
    pub name: GroupName,
    /// Whether its leader responds.
    pub is_led: bool,
    /// The nodes whose replicas vote.
    pub voters: Vec<u32>,
    /// The nodes that are to become voters.
    pub incoming: Vec<u32>,
    /// Whether it is getting another voter, or waits for the one with which it would survive a stop.
    pub is_growing: bool,
    /// Its voters and learners, by node.
    pub replicas: BTreeMap<u32, Wholeness>,
    /// By node: how many entries the replica has yet to store.
    pub lags: BTreeMap<u32, u64>,
}

impl NodeView {
    /// Whether the node takes clients and homes.
    pub fn serves(&self) -> bool {
        self.phase == NodePhase::Serving || self.phase == NodePhase::Leaving && self.leaves_gradually
    }

    /// Whether the node has joined the cluster, and will stay in it.
    pub fn is_member(&self) -> bool {
        !matches!(self.phase, NodePhase::Invited | NodePhase::Leaving) && !self.leaves_gradually
    }

    /// Whether the node is down or not responding.
    pub fn is_away(&self) -> bool {
        matches!(self.phase, NodePhase::Down | NodePhase::Silent)
    }
}

impl GroupView {
    /// Whether the group has one voter, and a learner that is to stay a learner.
    pub fn has_lasting_learner(&self) -> bool {
        self.voters.len() == 1 && self.incoming.is_empty() && self.replicas.len() > 1
    }

    fn needs(&self, node: u32) -> bool {
        let has_other_copy = self.has_lasting_learner() && self.replicas.contains_key(&node);
        self.voters.contains(&node) || self.incoming.contains(&node) || has_other_copy
    }
}

impl ClusterView {
    /// The node that alone votes in all groups, if there is one.
    pub fn sole_voter(&self) -> Option<u32> {
        let &[sole] = &self.groups.first()?.voters[..] else { return None };
        self.groups.iter().all(|group| group.voters == [sole]).then_some(sole)
    }

    /// The nodes that have joined the cluster, and will stay in it.
    pub fn members(&self) -> impl Iterator<Item = &NodeView> {
        self.nodes.values().filter(|node| node.is_member())
    }

    /// Whether `node` is down, and no group needs it any more.
    pub fn is_replaced(&self, node: u32) -> bool {
        let is_needed = self.groups.iter().any(|group| group.needs(node));
        self.node_is(node, |view| view.is_absent) && !is_needed
    }

    /// Whether another node knows that `node` runs, but has a bad link to it.
    pub fn is_behind_bad_link(&self, node: u32) -> bool {
        self.nodes.values().any(|other| other.bad_links.contains(&node))
    }

    /// The nodes that are still adopting sessions, although all nodes are back. Until then, the absence is the reason to wait.
    pub(super) fn adopters(&self) -> impl Iterator<Item = u32> {
        let is_any_away = self.nodes.iter().any(|(node, view)| view.is_away() && !self.is_replaced(*node));
        self.nodes.iter().filter(move |(_, view)| view.is_adopting && !is_any_away).map(|(node, _)| *node)
    }

    pub(super) fn node_is(&self, node: u32, matches: impl FnOnce(&NodeView) -> bool) -> bool {
        self.nodes.get(&node).is_some_and(matches)
    }

    /// `None` if no group matches.
    pub(super) fn groups_where(&self, matches: impl Fn(&GroupView) -> bool) -> Option<Vec<GroupName>> {
        let names: Vec<GroupName> = self.groups.iter().filter(|group| matches(group)).map(|group| group.name).collect();
        (!names.is_empty()).then_some(names)
    }
}
