//! Lets a node learn about joined and removed nodes from its peers. The node needs this when its copy of meta is outdated.

use std::collections::BTreeMap;

use super::invitations::INVITED_MAX;
use crate::Topology;

/// The nodes of the cluster according to a peer's copy of meta.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Acquaintance {
    /// The address of each node.
    pub nodes: BTreeMap<u32, String>,
    /// The highest node id ever assigned. If an id up to this one is missing from `nodes`, that node was removed.
    pub last_node: u32,
}

/// Whether `node` was removed: its id was assigned, but is not in `nodes`. Ids are assigned in order and never reused.
fn is_gone<T>(node: u32, nodes: &BTreeMap<u32, T>, last_node: u32) -> bool {
    node <= last_node && !nodes.contains_key(&node)
}

impl Topology {
    /// Returns the addresses of new nodes, which peers know but this copy of meta does not. `by` holds the peers' current
    /// reports, and `told` holds the addresses from earlier reports.
    ///
    /// A node is new if its id is above `self.last_node()`. It is left out if any peer reports it as removed. The result has at
    /// most `INVITED_MAX` nodes.
    pub fn introduced(&self, told: &BTreeMap<u32, String>, by: &[Acquaintance]) -> BTreeMap<u32, String> {
        let gone = |node: &u32| by.iter().any(|other| is_gone(*node, &other.nodes, other.last_node));
        let all = told.iter().chain(by.iter().flat_map(|other| &other.nodes));
        let new = all.filter(|(node, _)| **node > self.head.last_node && !gone(node));
        let new: BTreeMap<u32, String> = new.map(|(node, peer)| (*node, peer.clone())).collect();
        new.into_iter().take(INVITED_MAX).collect()
    }

    /// Whether this copy of meta knows that a node was removed: its id was assigned, but it has no entry.
    pub fn is_gone(&self, node: u32) -> bool {
        is_gone(node, &self.nodes, self.head.last_node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MetaChange;
    use crate::tests::cluster_of;

    fn at(nodes: &[u32]) -> BTreeMap<u32, String> {
        nodes.iter().map(|node| (*node, format!("h{node}:1"))).collect()
    }

    fn knows(last_node: u32, nodes: &[u32]) -> Acquaintance {
        Acquaintance { nodes: at(nodes), last_node }
    }

    /// The register has nodes 1, 2 and 3.
    #[track_caller]
    fn introduces(told: &[u32], by: &[Acquaintance], expected: &[u32]) {
        assert_eq!(cluster_of(3).topology().introduced(&at(told), by), at(expected));
    }

    #[test]
    fn who_came_later_is_introduced_and_whom_somebody_knows_to_be_gone_is_not() {
        introduces(&[], &[knows(4, &[1, 2, 4])], &[4]);
        introduces(&[4], &[knows(5, &[1, 2, 4, 5])], &[4, 5]);
        // A peer with an older register does not hide the new node.
        introduces(&[], &[knows(4, &[1, 2, 4]), knows(3, &[1, 2, 3])], &[4]);
        // Node 4 was removed, and the first peer does not know that yet.
        introduces(&[], &[knows(4, &[1, 2, 4]), knows(5, &[1, 2, 5])], &[5]);
        introduces(&[4], &[knows(4, &[1, 2])], &[]);
        introduces(&[4], &[], &[4]);
    }

    #[test]
    fn no_more_are_introduced_than_can_have_come() {
        let many = at(&(4..1000).collect::<Vec<_>>());
        let told = cluster_of(3).topology().introduced(&BTreeMap::new(), &[Acquaintance { nodes: many, last_node: 0 }]);
        assert_eq!(told, at(&(4..68).collect::<Vec<_>>()));
    }

    #[test]
    fn who_is_gone_is_told_from_who_is_not_known_so_far() {
        let mut meta = cluster_of(3);
        meta.apply(&MetaChange::Forget(3));
        assert_eq!([2, 3, 4].map(|node| meta.topology().is_gone(node)), [false, true, false]);
    }

    #[test]
    fn of_those_of_whom_the_register_has_spoken_it_speaks_alone() {
        introduces(&[1, 3], &[knows(3, &[1, 2, 3])], &[]);
    }
}
