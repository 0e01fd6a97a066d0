//! Places the replicas of shards when nodes join or leave, and chooses meta's voters. Each node gets an even share, and few
//! replicas move. All other moves are paced: see `moves.rs`.

use std::collections::BTreeSet;

use conclave_xmpp::Feature;
use sha2::{Digest, Sha256};

use super::targets::Targets;
use super::{Absence, Meta, MetaChange, NodeEntry, Placement};

/// The usual number of voters of a Raft group, if the cluster has enough nodes. The group survives the loss of one.
pub const REPLICAS: usize = 3;

/// The number of voters with which a group survives the loss of any two.
pub const REPLICAS_MAX: usize = 5;

/// The key of the setting that chooses between the two for shards.
pub const SHARD_REPLICAS: &str = "shard_replicas";

impl Meta {
    /// The nodes that may have replicas.
    pub(super) fn members(&self) -> impl Iterator<Item = (u32, &NodeEntry)> {
        self.nodes.iter().filter(|(_, entry)| entry.holds_replicas()).map(|(node, entry)| (*node, entry))
    }

    /// Whether `shard_replicas` asks for five.
    pub fn wants_five_replicas(&self) -> bool {
        let setting = self.service.get(SHARD_REPLICAS).and_then(|text| text.parse().ok());
        self.has(Feature::ReplicaCount) && setting == Some(REPLICAS_MAX)
    }

    /// Why a shard cannot have five replicas; `None` if it can.
    pub fn against_five_replicas(&self) -> Option<String> {
        let members: Vec<u32> = self.members().map(|(node, _)| node).collect();
        if members.len() < REPLICAS_MAX {
            return Some(format!("five replicas need five nodes, and the cluster has {}", members.len()));
        }

        let text = "one zone would have three of the five replicas; add a node to another zone";
        self.zones().choose(&members, REPLICAS_MAX).is_none().then(|| text.to_owned())
    }

    /// How many replicas each shard is to have, if the cluster has as many nodes.
    pub fn shard_replicas(&self) -> usize {
        if self.wants_five_replicas() && self.against_five_replicas().is_none() { REPLICAS_MAX } else { REPLICAS }
    }

    /// The changes that spread the replicas of all shards over the cluster's nodes. `before` is the state before the request.
    pub(super) fn place_all(&self, before: &Meta) -> Vec<MetaChange> {
        let nodes: Vec<u32> = self.members().map(|(node, _)| node).collect();
        let begun = !self.placements.is_empty();
        if nodes.is_empty() || (!begun && (nodes.len() as u64) < u64::from(self.wait_for)) {
            return Vec::new();
        }

        let mut targets = Targets::of(self);
        self.add_missing_replicas(&mut targets);
        if self.evens_out_at_once(before, &targets) {
            while targets.even_out(|node, _| self.absence(node).is_none()).is_some() {}
        }

        let changed = (0..self.shards).filter_map(|shard| {
            let target: Vec<u32> = targets.get(shard).iter().copied().collect();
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

    /// Gives new shards their replicas, and replaces those of removed nodes. The growth from three to five is paced instead.
    fn add_missing_replicas(&self, targets: &mut Targets) {
        let wanted = self.shard_replicas();
        for shard in 0..self.shards {
            let size = self.placements.get(&shard).map_or(wanted, |former| former.target.len().clamp(REPLICAS, wanted));

            while targets.get(shard).len() < size {
                let mut target = targets.get(shard).clone();
                let candidates = targets.emptiest_first(shard).into_iter().filter(|node| !target.contains(node));
                let best = candidates.min_by_key(|node| (self.is_absent(*node), !targets.zones.allows(*node, &target, size)));
                let Some(node) = best else { break };

                target.insert(node);
                targets.set(shard, target);
            }
        }
    }

    /// A join or a removal evens the shares out, unless paced moves would undo that. A shard whose group was still being created
    /// then gets its turn afterwards.
    fn evens_out_at_once(&self, before: &Meta, targets: &Targets) -> bool {
        let has_same_members = self.members().map(|(node, _)| node).eq(before.members().map(|(node, _)| node));
        let was_creating = before.placements.values().any(|placement| placement.maker.is_some());
        if has_same_members && !was_creating {
            return false;
        }

        let size = self.shard_replicas();
        !targets.zones.is_partial() && (0..self.shards).all(|shard| self.reason_to_move(targets, shard, size).is_none())
    }

    /// The nodes that should vote in the meta group, ascending: five if the nodes and their zones allow it, or else up to three.
    /// A voter keeps its vote while it is down, until it counts as absent.
    pub fn meta_voters(&self) -> Vec<u32> {
        // Old versions of Conclave did not log meta's voters. If none are recorded, compute them from the nodes.
        if self.meta_voters.is_empty() { Vec::from_iter(self.best_meta_voters()) } else { self.meta_voters.clone() }
    }

    /// The change that updates the meta voters; `None` if they are already right.
    pub(super) fn choose_meta_voters(&self) -> Option<MetaChange> {
        let chosen = Vec::from_iter(self.best_meta_voters());
        (chosen != self.meta_voters).then_some(MetaChange::MetaVoters(chosen))
    }

    /// Chooses meta's voters within the rule of zones. Prefers current voters, then live nodes, then low ids.
    fn best_meta_voters(&self) -> BTreeSet<u32> {
        let votes = |node: &u32| self.meta_voters.contains(node);
        let mut members: Vec<(u32, &NodeEntry)> = self.members().collect();
        members.sort_by_key(|(node, entry)| (!votes(node), entry.absence == Some(Absence::Absent), !entry.lives, *node));
        let all: Vec<u32> = members.into_iter().map(|(node, _)| node).collect();

        let is_usable = |node: &u32| !self.is_absent(*node) && (votes(node) || self.runs(*node));
        let usable: Vec<u32> = all.iter().copied().filter(is_usable).collect();

        // Three present voters survive as much as five with an absent one, or more.
        let zones = self.zones();
        let five = zones.choose(&usable, REPLICAS_MAX).filter(|_| self.has(Feature::FiveMetaVoters));
        five.or_else(|| zones.choose(&usable, REPLICAS))
            .or_else(|| zones.choose(&all, self.meta_voters.len().max(REPLICAS)))
            .or_else(|| zones.choose(&all, REPLICAS))
            .unwrap_or_else(|| BTreeSet::from_iter(all))
    }
}

/// The weight of a node for a shard, in rendezvous hashing.
pub(super) fn weight(shard: u16, node: u32) -> u64 {
    let digest = Sha256::new().chain_update(shard.to_be_bytes()).chain_update(node.to_be_bytes()).finalize();
    digest.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}
