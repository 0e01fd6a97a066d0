//! Which incarnations are live and which have ended, according to this node's copy of meta. The copy may be stale.

use std::collections::BTreeMap;

use crate::Incarnation;
use crate::planted::{self, Bug};

/// The newest incarnation of every node, and whether that incarnation is still live.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Lives {
    nodes: BTreeMap<u32, (u32, bool)>,
    last_node: u32,
}

impl Lives {
    /// `newest` has each node's newest incarnation, paired with whether it is live. `last_node` is the highest node id assigned.
    pub fn new(newest: impl IntoIterator<Item = (Incarnation, bool)>, last_node: u32) -> Lives {
        let newest = newest.into_iter();
        let nodes = newest.map(|(incarnation, lives)| (incarnation.node, (incarnation.number, lives))).collect();
        Lives { nodes, last_node }
    }

    /// Whether `incarnation` is its node's newest one and has not ended.
    pub fn contains(&self, incarnation: Incarnation) -> bool {
        self.nodes.get(&incarnation.node) == Some(&(incarnation.number, true))
    }

    /// Whether `incarnation` is known to have ended. Returns false if this node's copy of meta does not know it yet.
    pub fn has_ended(&self, incarnation: Incarnation) -> bool {
        match self.nodes.get(&incarnation.node) {
            Some((_, lives)) if planted::is(Bug::IncarnationIgnored) => !lives,
            Some((newest, lives)) => incarnation.number < *newest || incarnation.number == *newest && !lives,
            // The node is not listed. If its id is at most `last_node`, the highest id assigned, it was removed from the cluster.
            // Otherwise it is newer than this copy of meta.
            None => incarnation.node <= self.last_node,
        }
    }

    /// The incarnations that were live in `former` and have ended since.
    pub fn ended_since<'a>(&'a self, former: &'a Lives) -> impl Iterator<Item = Incarnation> + 'a {
        let lived = former.nodes.iter().filter(|(_, (_, lives))| *lives);
        lived.map(|(node, (number, _))| Incarnation { node: *node, number: *number }).filter(|life| self.has_ended(*life))
    }

    /// The ids of the nodes that have a live incarnation.
    pub fn nodes(&self) -> impl Iterator<Item = u32> {
        self.nodes.iter().filter(|(_, (_, lives))| *lives).map(|(node, _)| *node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_newer_than_what_is_known_has_not_ended() {
        let of = |node, number| Incarnation { node, number };
        let lives = Lives::new([(of(1, 3), true), (of(2, 5), false)], 3);
        assert!(lives.contains(of(1, 3)) && !lives.contains(of(1, 2)) && !lives.contains(of(2, 5)));
        assert!(lives.has_ended(of(1, 2)) && lives.has_ended(of(2, 5)) && lives.has_ended(of(2, 4)));
        assert!(!lives.has_ended(of(1, 3)) && !lives.has_ended(of(1, 4)) && !lives.has_ended(of(2, 6)));
        assert!(lives.has_ended(of(3, 1)), "its node is gone");
        assert!(!lives.has_ended(of(4, 1)), "its node has just joined");
        assert_eq!(lives.nodes().collect::<Vec<_>>(), [1]);
    }
}
