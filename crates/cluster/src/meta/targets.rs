//! A draft of the nodes of all shards, with the number of replicas that it gives each node.

use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::placement::weight;
use super::{Meta, Move, Zones};

pub(super) struct Targets {
    pub zones: Zones,
    /// By shard.
    of: Vec<BTreeSet<u32>>,
    /// By member. A node that is being removed has no share.
    load: BTreeMap<u32, usize>,
    /// By member: all shards, beginning with the heaviest. Hashing them for each move would take quadratic time.
    by_weight: BTreeMap<u32, OnceCell<Vec<u16>>>,
}

impl Targets {
    /// The present targets.
    pub fn of(meta: &Meta) -> Targets {
        let mut targets = Targets {
            zones: meta.zones(),
            of: vec![BTreeSet::new(); meta.shards.into()],
            load: meta.members().map(|(node, _)| (node, 0)).collect(),
            by_weight: meta.members().map(|(node, _)| (node, OnceCell::new())).collect(),
        };
        for (shard, placement) in meta.placements.range(..meta.shards) {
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
    /// `may_take(node, shard)` limits the receivers.
    pub fn next_evening(&self, may_take: impl Fn(u32, u16) -> bool) -> Option<Move> {
        let mut nodes: Vec<(usize, u32)> = self.load.iter().map(|(node, load)| (*load, *node)).collect();
        nodes.sort_unstable();

        // The rule of zones can forbid every move between the fullest node and the emptiest.
        for &(most, full) in nodes.iter().rev() {
            for &(_, empty) in nodes.iter().take_while(|(least, _)| least + 2 <= most) {
                let shards = self.shards_by_weight(empty).iter().copied().filter(|shard| may_take(empty, *shard));
                let mut moves = shards.filter_map(|shard| Some((shard, self.with_replacement(shard, full, empty)?)));
                if let Some((shard, target)) = moves.next() {
                    return Some(Move { shard, from: self.listed(shard), to: target.into_iter().collect() });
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
