//! A draft of the nodes of all shards, with the number of replicas that it gives each node.

use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::placement::weight;
use crate::{Move, Topology, Zones};

pub(super) struct Targets {
    pub zones: Zones,
    /// By shard.
    of: Vec<BTreeSet<u32>>,
    /// By member. A node that is being removed has no share.
    load: BTreeMap<u32, usize>,
    /// By member: all shards, beginning with the heaviest. Hashing them for each move would take quadratic time.
    by_weight: BTreeMap<u32, OnceCell<Vec<u16>>>,
}

/// How far [`Targets::next_evening`] has searched. Without this, each move would try the same shards in vain again.
#[derive(Default)]
pub(super) struct EveningSearch {
    /// By giver and receiver: how many shards, in the receiver's order, cannot move between them.
    ruled_out: BTreeMap<(u32, u32), usize>,
}

impl Targets {
    /// The present targets.
    pub fn of(topology: &Topology) -> Targets {
        let mut targets = Targets {
            zones: topology.zones(),
            of: vec![BTreeSet::new(); topology.head.shards.into()],
            load: topology.members().map(|(node, _)| (node, 0)).collect(),
            by_weight: topology.members().map(|(node, _)| (node, OnceCell::new())).collect(),
        };
        for (shard, placement) in topology.placements.range(..topology.head.shards) {
            targets.set(*shard, placement.target.iter().copied().collect());
        }
        targets
    }

    pub fn get(&self, shard: u16) -> &BTreeSet<u32> {
        &self.of[usize::from(shard)]
    }

    pub fn listed(&self, shard: u16) -> Vec<u32> {
        self.get(shard).iter().copied().collect()
    }

    pub fn set(&mut self, shard: u16, nodes: BTreeSet<u32>) {
        for node in &nodes {
            self.load.entry(*node).and_modify(|load| *load += 1);
        }
        for node in std::mem::replace(&mut self.of[usize::from(shard)], nodes) {
            self.load.entry(node).and_modify(|load| *load -= 1);
        }
    }

    /// All members, beginning with those that have the fewest replicas. Rendezvous hashing breaks ties.
    pub fn emptiest_first(&self, shard: u16) -> Vec<u32> {
        let mut nodes: Vec<u32> = self.load.keys().copied().collect();
        nodes.sort_by_cached_key(|node| (self.load.get(node), Reverse(weight(shard, *node))));
        nodes
    }

    /// A move of one replica to a node that has at least two fewer, within the rule of zones.
    /// `may_take(node, shard)` limits the receivers. Reuse a `search` only while an impossible move stays impossible.
    pub fn next_evening(&self, search: &mut EveningSearch, may_take: impl Fn(u32, u16) -> bool) -> Option<Move> {
        let mut nodes: Vec<(usize, u32)> = self.load.iter().map(|(node, load)| (*load, *node)).collect();
        nodes.sort_unstable();

        // The rule of zones can forbid every move between the fullest node and the emptiest.
        for &(most, full) in nodes.iter().rev() {
            for &(_, empty) in nodes.iter().take_while(|(least, _)| least + 2 <= most) {
                let ruled_out = search.ruled_out.entry((full, empty)).or_default();
                for &shard in self.shards_by_weight(empty).iter().skip(*ruled_out) {
                    if let Some(target) = self.with_replacement(shard, full, empty).filter(|_| may_take(empty, shard)) {
                        return Some(Move { shard, from: self.listed(shard), to: target.into_iter().collect() });
                    }
                    *ruled_out += 1;
                }
            }
        }
        None
    }

    fn shards_by_weight(&self, node: u32) -> &[u16] {
        let Some(sorted) = self.by_weight.get(&node) else { return &[] };
        sorted.get_or_init(|| {
            let mut shards: Vec<u16> = (0..=u16::MAX).take(self.of.len()).collect();
            shards.sort_by_cached_key(|shard| Reverse(weight(*shard, node)));
            shards
        })
    }

    /// The target of `shard` with `new` in place of `old`, if that is a move which the rule of zones allows.
    fn with_replacement(&self, shard: u16, old: u32, new: u32) -> Option<BTreeSet<u32>> {
        let present = self.get(shard);
        if !present.contains(&old) || present.contains(&new) {
            return None;
        }

        let target: BTreeSet<u32> = present.iter().map(|node| if *node == old { new } else { *node }).collect();
        self.zones.allows(new, &target, target.len()).then_some(target)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Plans the moves from three nodes to two new ones, of which one has no space. Counts the questions for space.
    fn even_out(shards: u16, reuses_search: bool, questions: &Cell<usize>) -> Vec<Move> {
        let mut targets = Targets {
            zones: Zones::default(),
            of: vec![BTreeSet::new(); shards.into()],
            load: (1..=5).map(|node| (node, 0)).collect(),
            by_weight: (1..=5).map(|node| (node, OnceCell::new())).collect(),
        };
        (0..shards).for_each(|shard| targets.set(shard, [1, 2, 3].into()));

        let has_space = |node, _| {
            questions.set(questions.get() + 1);
            node == 4
        };
        let mut search = EveningSearch::default();
        let mut moves = Vec::new();
        while let Some(planned) = targets.next_evening(&mut search, has_space) {
            targets.set(planned.shard, planned.to.iter().copied().collect());
            moves.push(planned);
            if !reuses_search {
                search = EveningSearch::default();
            }
        }
        moves
    }

    #[test]
    fn a_reused_search_finds_the_same_moves() {
        assert_eq!(even_out(64, true, &Cell::default()), even_out(64, false, &Cell::default()));
    }

    #[test]
    fn evening_out_tries_a_shard_once_for_each_pair_of_nodes() {
        let questions = Cell::default();
        assert_eq!(even_out(1024, true, &questions).len(), 768);
        assert!(questions.get() <= 768 + 4 * 1024, "{questions:?}");
    }
}
