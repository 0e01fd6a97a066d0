//! The removal of a node. The planner moves its shards away; then the node drains, and meta forgets it.

use crate::{MetaChange, MetaRefusal, MetaRequest, NodeEntry, NodeState, Topology};

impl Topology {
    /// Whether `node` is being removed.
    pub fn is_leaving(&self, node: u32) -> bool {
        self.nodes.get(&node).is_some_and(|entry| entry.state == NodeState::Leaving)
    }

    /// Whether `node` is being removed, but works like a member until its shards have gone.
    pub(super) fn leaves_gradually(&self, node: u32) -> bool {
        self.is_leaving(node) && self.has_shards(node)
    }

    /// False once a removal has drained `node`.
    pub fn may_serve_again(&self, node: u32) -> bool {
        !self.is_leaving(node) || self.leaves_gradually(node)
    }

    /// Whether `node` may lead Raft groups.
    pub fn may_lead(&self, node: u32) -> bool {
        self.nodes.get(&node).is_some_and(NodeEntry::serves)
    }

    /// The nodes that are being removed, and that no shard uses.
    pub fn leaving_without_shards(&self) -> impl Iterator<Item = u32> {
        self.nodes.keys().copied().filter(|node| self.is_leaving(*node) && !self.has_shards(*node))
    }

    pub(crate) fn has_shards(&self, node: u32) -> bool {
        self.placements.values().any(|at| at.has(node))
    }

    /// The state right after the request to remove `node`.
    pub fn with_removal(&self, node: u32) -> Result<Topology, MetaRefusal> {
        let mut changes = self.remove(node)?;
        self.follow_up(&mut changes);

        let mut after = self.clone();
        changes.iter().for_each(|change| after.apply(change));
        Ok(after)
    }

    pub(crate) fn remove(&self, node: u32) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.incarnation == 0 {
            return Ok(vec![MetaChange::Forget(node)]);
        }
        if entry.state == NodeState::Leaving {
            // A repetition for a node that has gone down accepts the loss of what only that node has.
            let accepts_loss = entry.awaits_copies && !entry.runs();
            let accepted = NodeEntry { awaits_copies: false, ..entry.clone() };
            return Ok(Vec::from_iter(accepts_loss.then_some(MetaChange::Node(node, accepted))));
        }
        if !self.members().any(|(other, entry)| other != node && entry.serves()) {
            return Err(MetaRefusal::LastNode(node));
        }

        // The node may have created the group already, so assigning another node could give the shard two groups.
        if self.placements.values().any(|placement| placement.maker == Some(node)) {
            return Err(MetaRefusal::Making(node));
        }

        let awaits_copies = entry.runs();
        Ok(vec![MetaChange::Node(node, NodeEntry { state: NodeState::Leaving, awaits_copies, ..entry.clone() })])
    }

    /// The moves that have begun go on, and the planner then gives the node its share back.
    pub(crate) fn cancel_removal(&self, node: u32) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.state != NodeState::Leaving {
            return Ok(Vec::new());
        }

        if !self.has_shards(node) {
            return Err(MetaRefusal::RemovalEnds(node));
        }
        Ok(vec![MetaChange::Node(node, NodeEntry { state: NodeState::Member, awaits_copies: false, ..entry.clone() })])
    }

    /// Drains and forgets the nodes whose last shard has gone. The leader delays the latter: see [`Topology::forgets_early`].
    pub(crate) fn end_removals(&self) -> Vec<MetaChange> {
        let mut changes = Vec::new();
        for node in self.leaving_without_shards() {
            let undrained = self.nodes.get(&node).filter(|entry| !entry.draining);
            changes.extend(undrained.map(|entry| MetaChange::Node(node, NodeEntry { draining: true, ..entry.clone() })));
            changes.push(MetaChange::Forget(node));
        }
        changes
    }

    /// Whether `change` would forget a registered node too early. A forgotten node exits, so it must first leave the `voters` of
    /// meta's Raft group, and be a learner there to hear of its removal. The leader sees to both, and then repeats `Remove`.
    pub fn forgets_early(&self, request: &MetaRequest, change: &MetaChange, voters: impl FnOnce() -> Vec<u32>) -> bool {
        let MetaChange::Forget(node) = *change else { return false };
        let Some(entry) = self.nodes.get(&node).filter(|entry| entry.incarnation != 0) else { return false };
        let is_repeated = entry.state == NodeState::Leaving && *request == MetaRequest::Remove { node };
        !is_repeated || voters().contains(&node)
    }
}
