//! Chooses the node that should lead each shard. The homes are spread as evenly as the placement allows, all nodes compute the
//! same result, and few homes move when nodes join or leave.
//!
//! During an upgrade, nodes of different versions compute this side by side. If their results differed, they would pass
//! leadership back and forth. So the algorithm may change, but its results must not.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::placement::weight;
use crate::Topology;

impl Topology {
    /// The preferred home of every shard. First the shards are spread evenly, as if all nodes were up. Then the shards of the
    /// nodes that are down are divided among the running nodes. So an outage moves only the failed node's shards, and they move
    /// back when it returns.
    pub fn preferred_homes(&self) -> BTreeMap<u16, u32> {
        let targets: Candidates = self.placements.iter().map(|(shard, placement)| (*shard, placement.target.clone())).collect();
        let mut whole = Homes::none(&targets);
        targets.keys().for_each(|shard| whole.choose_heaviest(*shard));
        whole.even_out();

        let able = self.able();
        let mut homes = Homes::none(&able);
        for (shard, home) in &whole.of {
            if able.get(shard).is_some_and(|nodes| nodes.contains(home)) {
                homes.put(*shard, *home);
            }
        }
        let mut left: Vec<u16> = able.keys().filter(|shard| !homes.of.contains_key(shard)).copied().collect();
        left.sort_by_key(|shard| (able.get(shard).map_or(0, Vec::len), *shard));
        left.into_iter().for_each(|shard| homes.choose_emptiest(shard));
        homes.even_out();
        homes.of
    }

    /// Whether `other` yields the same preferred homes. It does if the placements are equal and the same nodes may lead.
    pub fn has_homes_of(&self, other: &Topology) -> bool {
        let leaders = |topology: &Topology| -> Vec<u32> {
            topology.nodes.keys().copied().filter(|node| topology.may_lead(*node)).collect()
        };
        self.placements == other.placements && leaders(self) == leaders(other)
    }

    /// For each shard, the nodes that could lead it now. Such a node must be in `placement.target`, so it will keep its replica.
    /// It must also be a voter, unless the shard's group does not exist yet.
    fn able(&self) -> Candidates {
        let of = self.placements.iter().map(|(shard, placement)| {
            let votes = |node: &u32| placement.voters.is_empty() || placement.voters.contains(node);
            (*shard, placement.target.iter().copied().filter(|node| votes(node) && self.may_lead(*node)).collect())
        });
        of.collect()
    }
}

/// The nodes that could be the home, by shard.
type Candidates = BTreeMap<u16, Vec<u32>>;

struct Homes<'a> {
    candidates: &'a Candidates,
    of: BTreeMap<u16, u32>,
    /// For each node that could be a home: the shards assigned to it so far.
    led: BTreeMap<u32, BTreeSet<u16>>,
}

impl<'a> Homes<'a> {
    fn none(candidates: &'a Candidates) -> Homes<'a> {
        let led = candidates.values().flatten().map(|node| (*node, BTreeSet::new())).collect();
        Homes { candidates, of: BTreeMap::new(), led }
    }

    fn put(&mut self, shard: u16, home: u32) {
        if let Some(led) = self.of.insert(shard, home).and_then(|former| self.led.get_mut(&former)) {
            led.remove(&shard);
        }
        self.led.entry(home).or_default().insert(shard);
    }

    fn count(&self, node: u32) -> usize {
        self.led.get(&node).map_or(0, BTreeSet::len)
    }

    /// Makes the candidate node with the highest rendezvous hash (`weight`) the home of `shard`.
    fn choose_heaviest(&mut self, shard: u16) {
        let nodes = self.candidates.get(&shard).into_iter().flatten();
        if let Some(home) = nodes.min_by_key(|node| Reverse(weight(shard, **node))) {
            self.put(shard, *home);
        }
    }

    /// Chooses the home of `shard`: the candidate with the fewest shards. The highest rendezvous hash (`weight`) breaks a tie.
    fn choose_emptiest(&mut self, shard: u16) {
        let nodes = self.candidates.get(&shard).into_iter().flatten();
        if let Some(home) = nodes.min_by_key(|node| (self.count(**node), Reverse(weight(shard, **node)))) {
            self.put(shard, *home);
        }
    }

    /// Reassigns shards from fuller to emptier nodes until the spread is as even as possible. The loop ends because each pass
    /// brings the shard counts of two nodes closer together.
    fn even_out(&mut self) {
        while let Some(chain) = self.chain() {
            chain.into_iter().for_each(|(shard, home)| self.put(shard, home));
        }
    }

    /// Finds reassignments that even out the homes, as pairs of a shard and its new node. They form a chain: A passes a shard to
    /// B, B passes another to C, and so on. The last node must lead at least two shards fewer than the first.
    fn chain(&self) -> Option<Vec<(u16, u32)>> {
        let least = self.led.values().map(BTreeSet::len).min()?;
        let counts = self.led.iter().map(|(node, led)| (led.len(), *node));
        let mut fullest: Vec<(usize, u32)> = counts.filter(|(led, _)| least + 2 <= *led).collect();
        fullest.sort_by_key(|(led, node)| (Reverse(*led), *node));
        fullest.into_iter().find_map(|(led, node)| self.chain_from(node, led))
    }

    /// Finds the shortest chain of reassignments that takes one shard off node `start`, by breadth-first search. `most` is the
    /// number of shards that `start` leads. The chain must end at a node with at least two shards fewer.
    fn chain_from(&self, start: u32, most: usize) -> Option<Vec<(u16, u32)>> {
        // For each node that the search has reached: the shard that would move there, and the node that it would come from.
        let mut reached: BTreeMap<u32, (u16, u32)> = BTreeMap::new();
        let mut next = VecDeque::from([start]);
        while let Some(node) = next.pop_front() {
            if self.count(node) + 2 <= most {
                return Some(moves_to(node, &reached));
            }
            for shard in self.led.get(&node).into_iter().flatten() {
                // Skip the remaining shards once the search has reached every node other than `start`. That usually takes only a
                // few shards.
                if reached.len() + 1 == self.led.len() {
                    break;
                }
                for other in self.candidates.get(shard).into_iter().flatten() {
                    if *other != start && !reached.contains_key(other) {
                        reached.insert(*other, (*shard, node));
                        next.push_back(*other);
                    }
                }
            }
        }
        None
    }
}

fn moves_to(end: u32, reached: &BTreeMap<u32, (u16, u32)>) -> Vec<(u16, u32)> {
    let mut moves = Vec::new();
    let mut to = end;
    while let Some((shard, from)) = reached.get(&to) {
        moves.push((*shard, to));
        to = *from;
    }
    moves
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{NodeEntry, NodeState, Placement};

    /// The algorithm of the first release, as a reference. It is slower, and must give the same results.
    mod first {
        use std::cmp::Reverse;
        use std::collections::{BTreeMap, VecDeque};

        use super::super::{Candidates, Topology, moves_to, weight};

        pub fn preferred_homes(topology: &Topology) -> BTreeMap<u16, u32> {
            let targets = topology.placements.iter().map(|(shard, placement)| (*shard, placement.target.clone())).collect();
            let mut whole = Homes::none(&targets);
            targets.keys().for_each(|shard| whole.choose(*shard, |_| 0));
            whole.even_out();
            let able = topology.able();
            let mut homes = Homes::none(&able);
            for (shard, home) in &whole.of {
                if able.get(shard).is_some_and(|nodes| nodes.contains(home)) {
                    homes.put(*shard, *home);
                }
            }
            let mut left: Vec<u16> = able.keys().filter(|shard| !homes.of.contains_key(shard)).copied().collect();
            left.sort_by_key(|shard| (able.get(shard).map_or(0, Vec::len), *shard));
            for shard in left {
                let led = homes.led.clone();
                homes.choose(shard, |node| led.get(&node).copied().unwrap_or(0));
            }
            homes.even_out();
            homes.of
        }

        struct Homes<'a> {
            candidates: &'a Candidates,
            of: BTreeMap<u16, u32>,
            led: BTreeMap<u32, usize>,
        }

        impl<'a> Homes<'a> {
            fn none(candidates: &'a Candidates) -> Homes<'a> {
                let led = candidates.values().flatten().map(|node| (*node, 0)).collect();
                Homes { candidates, of: BTreeMap::new(), led }
            }

            fn put(&mut self, shard: u16, home: u32) {
                if let Some(led) = self.of.insert(shard, home).and_then(|former| self.led.get_mut(&former)) {
                    *led -= 1;
                }
                *self.led.entry(home).or_default() += 1;
            }

            fn choose(&mut self, shard: u16, cost: impl Fn(u32) -> usize) {
                let nodes = self.candidates.get(&shard).into_iter().flatten();
                if let Some(home) = nodes.min_by_key(|node| (cost(**node), Reverse(weight(shard, **node)))) {
                    self.put(shard, *home);
                }
            }

            fn even_out(&mut self) {
                while let Some(chain) = self.chain() {
                    chain.into_iter().for_each(|(shard, home)| self.put(shard, home));
                }
            }

            fn chain(&self) -> Option<Vec<(u16, u32)>> {
                let mut fullest: Vec<(usize, u32)> = self.led.iter().map(|(node, led)| (*led, *node)).collect();
                fullest.sort_by_key(|(led, node)| (Reverse(*led), *node));
                fullest.into_iter().find_map(|(led, node)| self.chain_from(node, led))
            }

            fn chain_from(&self, start: u32, most: usize) -> Option<Vec<(u16, u32)>> {
                // For each node that the search has reached: the shard that would move there, and the node that it would come
                // from.
                let mut reached: BTreeMap<u32, (u16, u32)> = BTreeMap::new();
                let mut next = VecDeque::from([start]);
                while let Some(node) = next.pop_front() {
                    if self.led.get(&node).is_some_and(|led| led + 2 <= most) {
                        return Some(moves_to(node, &reached));
                    }
                    for (shard, _) in self.of.iter().filter(|(_, home)| **home == node) {
                        for other in self.candidates.get(shard).into_iter().flatten() {
                            if *other != start && !reached.contains_key(other) {
                                reached.insert(*other, (*shard, node));
                                next.push_back(*other);
                            }
                        }
                    }
                }
                None
            }
        }
    }

    /// Builds a meta state with one node for each item of `leaders`; `true` means that the node may lead. Each placement is a set
    /// of target nodes, and a bit mask of those that vote.
    fn register(leaders: &[bool], placements: &[(BTreeSet<u32>, u8)]) -> Topology {
        let mut topology = Topology::default();
        for (node, leads) in (1..).zip(leaders) {
            let entry = NodeEntry { state: NodeState::Member, lives: *leads, ..NodeEntry::invited(String::new()) };
            topology.nodes.insert(node, entry);
        }
        for (shard, (target, votes)) in (0..).zip(placements) {
            let voters = target.iter().zip(0..8).filter(|(_, bit)| votes >> bit & 1 == 1).map(|(node, _)| *node).collect();
            topology.placements.insert(shard, Placement { target: target.iter().copied().collect(), voters, maker: None });
        }
        topology
    }

    proptest! {
        #[test]
        fn homes_are_those_of_the_first_version(
            leaders in proptest::collection::vec(prop::bool::weighted(0.8), 1..8),
            placements in proptest::collection::vec((proptest::collection::btree_set(1..8_u32, 1..4), any::<u8>()), 0..60),
        ) {
            let topology = register(&leaders, &placements);
            prop_assert_eq!(topology.preferred_homes(), first::preferred_homes(&topology));
        }
    }
}
