//! Places the replicas of shards on nodes. Each node gets an even share, and few replicas move when nodes join or leave.
//! Every node has a replica of meta, but at most three vote.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};

use super::{Meta, MetaChange, Placement};

/// The number of replicas of a Raft group, if the cluster has enough nodes. The group survives the loss of one replica.
pub const REPLICAS: usize = 3;

impl Meta {
    /// The changes that spread the replicas of all shards over the cluster's current nodes.
    pub(super) fn place_all(&self) -> Vec<MetaChange> {
        let nodes: Vec<u32> = self.nodes.iter().filter(|(_, entry)| entry.holds_replicas()).map(|(node, _)| *node).collect();
        let begun = !self.placements.is_empty();
        if nodes.is_empty() || (!begun && (nodes.len() as u64) < u64::from(self.wait_for)) {
            return Vec::new();
        }
        let targets =
            targets(self.shards, &nodes, |shard| self.placements.get(&shard).map(|placement| placement.target.as_slice()));
        let changed = targets.into_iter().filter_map(|(shard, target)| {
            let former = self.placements.get(&shard).cloned().unwrap_or_default();
            // Keep the placement while the node `maker` may be creating the shard's Raft group. A new placement could name
            // another `maker`, which would create a second group for the shard.
            let is_being_made = former.maker.is_some_and(|maker| nodes.contains(&maker));
            if former.target == target || is_being_made {
                return None;
            }
            let maker = former.voters.is_empty().then(|| target[usize::from(shard) % target.len()]);
            Some(MetaChange::Place(shard, Placement { target, maker, ..former }))
        });
        changed.collect()
    }

    /// The nodes that should vote in the meta group, ascending: three, or all if there are fewer. They change only when nodes
    /// join or are removed. A voter keeps its vote while it is down.
    pub fn meta_voters(&self) -> Vec<u32> {
        // Old versions of Conclave did not log meta's voters. If none are recorded, compute them from the nodes.
        if self.meta_voters.is_empty() { self.best_meta_voters() } else { self.meta_voters.clone() }
    }

    /// The change that updates the meta voters; `None` if they are already right.
    pub(super) fn choose_meta_voters(&self) -> Option<MetaChange> {
        let chosen = self.best_meta_voters();
        (chosen != self.meta_voters).then_some(MetaChange::MetaVoters(chosen))
    }

    /// Chooses meta's voters among the nodes that stay in the cluster. Prefers current voters, then live nodes, then low ids.
    fn best_meta_voters(&self) -> Vec<u32> {
        let members = self.nodes.iter().filter(|(_, entry)| entry.holds_replicas());
        let mut members: Vec<_> = members.map(|(node, entry)| (self.meta_voters.contains(node), entry.lives, *node)).collect();
        members.sort_by_key(|(votes, lives, node)| (Reverse(*votes), Reverse(*lives), *node));
        let mut chosen: Vec<u32> = members.into_iter().map(|(_, _, node)| node).take(REPLICAS).collect();
        chosen.sort_unstable();
        chosen
    }
}

/// Computes which nodes should have the replicas of each shard.
///
/// Existing replicas first stay in place if their node is still in `nodes`. Missing replicas go to the least loaded nodes. Then
/// replicas move from the fullest node to the emptiest until the shares are even. Rendezvous hashing breaks ties, so the result
/// is deterministic.
fn targets<'a>(shards: u16, nodes: &[u32], former: impl Fn(u16) -> Option<&'a [u32]>) -> BTreeMap<u16, Vec<u32>> {
    let replicas = REPLICAS.min(nodes.len());
    let mut targets = Targets { of: BTreeMap::new(), load: nodes.iter().map(|node| (*node, 0)).collect() };
    for shard in 0..shards {
        let kept = former(shard).unwrap_or_default().iter().filter(|node| nodes.contains(node)).take(replicas);
        kept.for_each(|node| targets.put(shard, *node));
    }
    for shard in 0..shards {
        while targets.of.entry(shard).or_default().len() < replicas
            && let Some(node) = targets.emptiest(shard)
        {
            targets.put(shard, node);
        }
    }
    while targets.even_out() {}
    targets.of.into_iter().map(|(shard, target)| (shard, target.into_iter().collect())).collect()
}

struct Targets {
    of: BTreeMap<u16, BTreeSet<u32>>,
    load: BTreeMap<u32, usize>,
}

impl Targets {
    fn put(&mut self, shard: u16, node: u32) {
        if self.of.entry(shard).or_default().insert(node) {
            *self.load.entry(node).or_default() += 1;
        }
    }

    fn emptiest(&self, shard: u16) -> Option<u32> {
        let has = self.of.get(&shard);
        let lacking = self.load.iter().filter(|(node, _)| has.is_none_or(|has| !has.contains(node)));
        lacking.min_by_key(|(node, load)| (**load, Reverse(weight(shard, **node)))).map(|(node, _)| *node)
    }

    /// Moves one replica from the node with the most replicas to the node with the fewest. Returns whether it moved one.
    fn even_out(&mut self) -> bool {
        let Some((&full, &most)) = self.load.iter().max_by_key(|(_, load)| **load) else { return false };
        let Some((&empty, &least)) = self.load.iter().min_by_key(|(_, load)| **load) else { return false };
        if most <= least + 1 {
            return false;
        }
        let movable = self.of.iter().filter(|(_, has)| has.contains(&full) && !has.contains(&empty)).map(|(shard, _)| *shard);
        let Some(shard) = movable.max_by_key(|shard| weight(*shard, empty)) else { return false };
        if let Some(has) = self.of.get_mut(&shard) {
            has.remove(&full);
        }
        *self.load.entry(full).or_default() -= 1;
        self.put(shard, empty);
        true
    }
}

/// The weight of a node for a shard, in rendezvous hashing.
pub(super) fn weight(shard: u16, node: u32) -> u64 {
    let digest = Sha256::new().chain_update(shard.to_be_bytes()).chain_update(node.to_be_bytes()).finalize();
    digest.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn loads(targets: &BTreeMap<u16, Vec<u32>>) -> BTreeMap<u32, usize> {
        let mut loads = BTreeMap::new();
        targets.values().flatten().for_each(|node| *loads.entry(*node).or_insert(0) += 1);
        loads
    }

    proptest! {
        #[test]
        fn shares_are_even_and_moves_are_few(nodes in proptest::collection::btree_set(1..40_u32, 1..9), shards in 1..40_u16, gone in 0..8_usize) {
            let nodes: Vec<u32> = nodes.into_iter().collect();
            let first = targets(shards, &nodes, |_| None);
            let replicas = REPLICAS.min(nodes.len());
            prop_assert!(first.values().all(|target| target.len() == replicas));
            let counts = loads(&first);
            let (least, most) = (counts.values().min().unwrap(), counts.values().max().unwrap());
            prop_assert!(counts.len() < nodes.len() || most - least <= 1, "{counts:?}");
            let again = targets(shards, &nodes, |shard| first.get(&shard).map(Vec::as_slice));
            prop_assert_eq!(&again, &first, "nothing moves without need");
            let gone = nodes[gone % nodes.len()];
            let left: Vec<u32> = nodes.iter().copied().filter(|node| *node != gone).collect();
            if left.is_empty() { return Ok(()); }
            let after = targets(shards, &left, |shard| first.get(&shard).map(Vec::as_slice));
            let kept = |shard: &u16| first[shard].iter().filter(|node| **node != gone && after[shard].contains(node)).count();
            let lost: usize = first.keys().map(|shard| first[shard].iter().filter(|node| **node != gone).count() - kept(shard)).sum();
            prop_assert!(lost <= usize::from(shards), "{lost} replicas moved that need not");
        }
    }
}
