//! A draft of the nodes of all shards, with the number of replicas that it gives each node.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::placement::weight;
use super::{Meta, Zones};

pub(super) struct Targets {
    pub zones: Zones,
    /// By shard.
    of: Vec<BTreeSet<u32>>,
    /// By member.
    load: BTreeMap<u32, usize>,
}

impl Targets {
    /// The present targets, without the nodes that are being removed.
    pub fn of(meta: &Meta) -> Targets {
        let mut targets = Targets {
            zones: meta.zones(),
            of: vec![BTreeSet::new(); meta.shards.into()],
            load: meta.members().map(|(node, _)| (node, 0)).collect(),
        };
        for (shard, placement) in meta.placements.range(..meta.shards) {
            let kept = placement.target.iter().copied().filter(|node| targets.load.contains_key(node));
            targets.set(*shard, kept.collect());
        }
        targets
    }

    pub fn get(&self, shard: u16) -> &BTreeSet<u32> {
        &self.of[usize::from(shard)]
    }

    pub fn set(&mut self, shard: u16, nodes: BTreeSet<u32>) {
        debug_assert!(nodes.iter().all(|node| self.load.contains_key(node)), "only members get replicas");

        for node in &nodes {
            *self.load.entry(*node).or_default() += 1;
        }
        for node in std::mem::replace(&mut self.of[usize::from(shard)], nodes) {
            *self.load.entry(node).or_default() -= 1;
        }
    }

    /// All members, beginning with those that have the fewest replicas. Rendezvous hashing breaks ties.
    pub fn emptiest_first(&self, shard: u16) -> Vec<u32> {
        let mut nodes: Vec<u32> = self.load.keys().copied().collect();
        nodes.sort_by_cached_key(|node| (self.load.get(node), Reverse(weight(shard, *node))));
        nodes
    }

    /// Moves one replica to a node that has at least two fewer, within the rule of zones, and returns its shard.
    /// `may_take(node, shard)` limits the receivers.
    pub fn even_out(&mut self, may_take: impl Fn(u32, u16) -> bool) -> Option<u16> {
        let mut nodes: Vec<(usize, u32)> = self.load.iter().map(|(node, load)| (*load, *node)).collect();
        nodes.sort_unstable();

        // The rule of zones can forbid every move between the fullest node and the emptiest.
        for &(most, full) in nodes.iter().rev() {
            for &(_, empty) in nodes.iter().take_while(|(least, _)| least + 2 <= most) {
                let shards = (0..=u16::MAX).take(self.of.len()).filter(|shard| may_take(empty, *shard));
                let moves = shards.filter_map(|shard| Some((shard, self.with_replacement(shard, full, empty)?)));
                if let Some((shard, target)) = moves.max_by_key(|(shard, _)| weight(*shard, empty)) {
                    self.set(shard, target);
                    return Some(shard);
                }
            }
        }
        None
    }

    /// The target of `shard` with `new` in place of `old`, if that is a move which the rule of zones allows.
    pub fn with_replacement(&self, shard: u16, old: u32, new: u32) -> Option<BTreeSet<u32>> {
        let present = self.get(shard);
        if !present.contains(&old) || present.contains(&new) {
            return None;
        }

        let target: BTreeSet<u32> = present.iter().map(|node| if *node == old { new } else { *node }).collect();
        self.zones.allows(new, &target, target.len()).then_some(target)
    }
}
