//! Detects that a new node has replaced an old one at the same address, as happens when a node loses its disk.

use crate::{NodeEntry, NodeState, Topology};

impl Topology {
    /// Finds a node that a new node has replaced, so that meta can remove it. The old node must be down, and the new node must
    /// run at the same address. The new node must also name the old one in `succeeds`, so a mere swap of addresses does not
    /// count.
    pub fn succeeded(&self) -> Option<u32> {
        let successors = self.nodes.values().filter(|entry| entry.lives && entry.state == NodeState::Member);
        let replaced = successors.filter_map(|entry| entry.succeeds.filter(|node| self.is_down_at(*node, &entry.peer)));
        replaced.filter(|node| !self.is_leaving(*node)).min()
    }

    /// Finds a node that is down and had the address `peer`; the newest one if there are several.
    pub(super) fn down_at(&self, peer: &str) -> Option<u32> {
        self.nodes.keys().copied().rfind(|node| self.is_down_at(*node, peer))
    }

    fn is_down_at(&self, node: u32, peer: &str) -> bool {
        let gone = |entry: &NodeEntry| entry.incarnation != 0 && !entry.runs();
        self.nodes.get(&node).is_some_and(|entry| gone(entry) && entry.peer == peer)
    }
}

#[cfg(test)]
mod tests {
    use super::NodeEntry;
    use crate::tests::{ask, cluster_of, end};
    use crate::{MetaChange, MetaRequest};

    #[test]
    fn a_node_succeeds_the_absent_one_whose_address_it_was_invited_to() {
        let mut meta = cluster_of(3);
        let peer = meta.topology().nodes()[&2].peer.clone();
        ask(&mut meta, end(2, 1)).unwrap();
        ask(&mut meta, MetaRequest::Invite { peer: peer.clone() }).unwrap();
        assert_eq!(meta.topology().nodes()[&4].succeeds, Some(2));
        assert_eq!(meta.topology().succeeded(), None, "the new node has not come");
        let came =
            NodeEntry { state: super::NodeState::Member, incarnation: 1, lives: true, ..meta.topology().nodes()[&4].clone() };
        meta.apply(&MetaChange::Node(4, came));
        let moved = NodeEntry { peer: "elsewhere:1".to_owned(), ..meta.topology().nodes()[&2].clone() };
        let mut other = meta.clone();
        other.apply(&MetaChange::Node(2, moved));
        assert_eq!(other.topology().succeeded(), None, "the old node had come back at another address");
        assert_eq!(meta.topology().succeeded(), Some(2));
        ask(&mut meta, MetaRequest::Remove { node: 2 }).unwrap();
        assert_eq!(meta.topology().succeeded(), None);
    }

    #[test]
    fn machines_that_exchange_their_addresses_succeed_nobody() {
        let mut meta = cluster_of(3);
        let moved = NodeEntry { peer: meta.topology().nodes()[&1].peer.clone(), ..meta.topology().nodes()[&3].clone() };
        ask(&mut meta, end(1, 1)).unwrap();
        meta.apply(&MetaChange::Node(3, moved));
        assert_eq!(meta.topology().succeeded(), None);
    }
}
