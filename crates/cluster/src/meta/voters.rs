//! The voters of the meta group. Every node has a replica of the group, but at most three vote.

use std::cmp::Reverse;

use super::{Meta, MetaChange, REPLICAS};

impl Meta {
    /// The nodes that should vote in the meta group, ascending: three, or all if there are fewer. They change only when nodes
    /// join or are removed. A voter keeps its vote while it is down.
    pub fn meta_voters(&self) -> Vec<u32> {
        // A log from an old version may not record the voters.
        if self.meta_voters.is_empty() { self.chosen() } else { self.meta_voters.clone() }
    }

    /// The change that updates the meta voters; `None` if they are already right.
    pub(super) fn choose_meta_voters(&self) -> Option<MetaChange> {
        let chosen = self.chosen();
        (chosen != self.meta_voters).then_some(MetaChange::MetaVoters(chosen))
    }

    /// Chooses the voters. Current voters that remain members come first, then live nodes, then the lowest ids.
    fn chosen(&self) -> Vec<u32> {
        let members = self.nodes.iter().filter(|(_, entry)| entry.holds_replicas());
        let mut members: Vec<_> = members.map(|(node, entry)| (self.meta_voters.contains(node), entry.lives, *node)).collect();
        members.sort_by_key(|(votes, lives, node)| (Reverse(*votes), Reverse(*lives), *node));
        let mut chosen: Vec<u32> = members.into_iter().map(|(_, _, node)| node).take(REPLICAS).collect();
        chosen.sort_unstable();
        chosen
    }
}
