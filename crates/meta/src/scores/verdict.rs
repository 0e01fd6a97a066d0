//! What a node concludes from the scores.

use std::collections::{BTreeMap, BTreeSet};

/// One node's conclusions. They stay equal from round to round in a calm cluster. The default has no effect.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ScoreVerdict {
    /// This node's score; `None` while it starts or has no peers.
    pub score: Option<u32>,
    /// Whether a peer has had a higher score for some seconds, and this node's own load is not the cause.
    pub is_low: bool,
    /// Whether clients should go elsewhere: the score is too low for a majority, and a majority has a higher one.
    pub is_unfit: bool,
    /// Whether so many links are down that this node reaches no majority.
    pub is_cut_off: bool,
    /// The peers to which this node should hand its groups, with their scores.
    pub successors: BTreeMap<u32, u32>,
    /// The peers whose score is lower at this moment.
    pub lower: BTreeSet<u32>,
    /// The peers that have flapped or had a low score, and wait for their homes.
    pub held_down: BTreeSet<u32>,
    /// The peers that run, but to which the link is down.
    pub cut: BTreeSet<u32>,
    /// The peers to which the link keeps losing or delaying probes.
    pub unsteady: BTreeSet<u32>,
    /// Whether a sync of this node takes too long.
    pub is_disk_stalled: bool,
    /// Whether most links of the cluster delay probes, so that no handover helps.
    pub are_all_links_late: bool,
}

impl ScoreVerdict {
    /// Whether balancing may give `node` a home.
    pub fn may_balance_to(&self, node: u32) -> bool {
        !self.lower.contains(&node) && !self.held_down.contains(&node)
    }

    /// The peers that are this node's last choice, for example as a standby.
    pub fn last_choices(&self) -> BTreeSet<u32> {
        [&self.held_down, &self.cut, &self.unsteady].into_iter().flatten().copied().collect()
    }

    /// The nodes that have a bad link or disk now, as the node `me` sees it.
    pub fn gray_nodes(&self, me: u32) -> BTreeSet<u32> {
        // A score is also lower for a moment whenever nodes notice a death or a start at different times.
        let low = self.lower.intersection(&self.held_down);
        let peers = low.chain(&self.cut).chain(&self.unsteady).copied();
        peers.chain(self.is_disk_stalled.then_some(me)).collect()
    }

    /// The nodes among `able` to which this node should hand the group with the number `group`, best first. Groups take equal
    /// nodes in turn.
    pub fn successors_among(&self, able: &BTreeSet<u32>, group: u32) -> Vec<u32> {
        let mut nodes: Vec<u32> = able.iter().copied().filter(|node| self.successors.contains_key(node)).collect();
        let turn = (group as usize).checked_rem(nodes.len()).unwrap_or(0);
        nodes.rotate_left(turn);

        nodes.sort_by_key(|node| (std::cmp::Reverse(self.successors.get(node)), self.held_down.contains(node)));
        nodes
    }
}
