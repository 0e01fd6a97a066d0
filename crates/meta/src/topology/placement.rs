//! Gives new shards their first nodes, and chooses meta's voters. `moves.rs` plans all later changes of a shard's nodes.

use std::collections::BTreeSet;

use sha2::{Digest, Sha256};

use super::targets::{EveningSearch, Targets};
use crate::{MetaChange, NodeEntry, Placement, Topology};

/// The usual number of voters of a Raft group, if the cluster has enough nodes. The group survives the loss of one.
pub const REPLICAS: usize = 3;

/// The number of voters with which a group survives the loss of any two.
pub const REPLICAS_MAX: usize = 5;

/// The key of the setting that chooses between the two for shards.
pub const SHARD_REPLICAS: &str = "shard_replicas";

impl Topology {
    /// The nodes that may get replicas.
    pub(crate) fn members(&self) -> impl Iterator<Item = (u32, &NodeEntry)> {
        self.nodes.iter().filter(|(_, entry)| entry.holds_replicas()).map(|(node, entry)| (*node, entry))
    }

    /// Whether `shard_replicas` asks for five.
    pub fn wants_five_replicas(&self) -> bool {
        self.replicas_setting == Some(REPLICAS_MAX)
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

    /// Which of a group's `target` nodes should vote, if `voters` do now.
    ///
    /// Two voters stop when either fails, so a sole voter stays alone until there is a third node. Its second node is a learner.
    pub fn voters_among(&self, voters: &[u32], target: &[u32]) -> Vec<u32> {
        if self.keeps_sole_voter(voters, target) && target.len() < REPLICAS { voters.to_vec() } else { target.to_vec() }
    }

    /// Whether the group has one voter, which stays, and which takes no single second voter.
    pub fn keeps_sole_voter(&self, voters: &[u32], target: &[u32]) -> bool {
        matches!(voters, [sole] if target.contains(sole))
    }

    /// The nodes from which a shard's messages and files can be read and repaired: its voters, and the learners of a sole voter.
    pub fn copy_holders(&self, shard: u16) -> &[u32] {
        let Some(at) = self.placement(shard) else { return &[] };
        if self.keeps_sole_voter(&at.voters, &at.target) { &at.target } else { &at.voters }
    }

    /// The nodes that should vote in a shard.
    pub fn future_voters(&self, at: &Placement) -> Vec<u32> {
        match at.maker {
            Some(maker) => self.voters_among(&[maker], &at.target),
            None => self.voters_among(&at.voters, &at.target),
        }
    }

    /// The changes that spread the shards without a placement evenly over the nodes.
    pub(crate) fn place_new_shards(&self) -> Vec<MetaChange> {
        let new: BTreeSet<u16> = (0..self.head.shards).filter(|shard| !self.placements.contains_key(shard)).collect();
        let awaited = if self.placements.is_empty() { self.head.wait_for.max(1) } else { 1 };
        if new.is_empty() || (self.members().count() as u64) < u64::from(awaited) {
            return Vec::new();
        }

        let mut targets = Targets::of(self);
        for shard in &new {
            targets.set(*shard, self.first_target(&targets, *shard));
        }
        while let Some(planned) = targets.next_evening(&mut EveningSearch::default(), |_, shard| new.contains(&shard)) {
            targets.set(planned.shard, planned.to.into_iter().collect());
        }

        let place = |shard: u16| {
            let target = targets.listed(shard);

            // The first node is the sole voter of meta, and all groups must fail together.
            let has_sole_voter = target.len() < REPLICAS;
            let maker = Some(target[if has_sole_voter { 0 } else { usize::from(shard) % target.len() }]);
            MetaChange::Place(shard, Placement { target, voters: Vec::new(), maker })
        };
        new.into_iter().map(place).collect()
    }

    fn first_target(&self, targets: &Targets, shard: u16) -> BTreeSet<u32> {
        let size = self.shard_replicas();
        let mut target = BTreeSet::new();
        for _ in 0..size {
            let candidates = targets.emptiest_first(shard).into_iter().filter(|node| !target.contains(node));
            let best = candidates.min_by_key(|node| !targets.zones.allows(*node, &target, size));
            target.extend(best);
        }
        target
    }

    /// The nodes that should vote in the meta group, ascending: five if the nodes and their zones allow it, or else up to three.
    /// A voter keeps its vote while it is down, until it counts as absent.
    pub fn meta_voters(&self) -> Vec<u32> {
        // Old versions of Conclave did not log meta's voters. If none are recorded, compute them from the nodes.
        if self.head.meta_voters.is_empty() { self.next_meta_voters() } else { self.head.meta_voters.clone() }
    }

    /// The change that updates the meta voters; `None` if they are already right.
    pub(crate) fn choose_meta_voters(&self) -> Option<MetaChange> {
        let chosen = self.next_meta_voters();
        (chosen != self.head.meta_voters).then_some(MetaChange::MetaVoters(chosen))
    }

    /// The nodes that will vote in meta once all removals have ended, ascending.
    pub fn meta_voters_after_removals(&self) -> Vec<u32> {
        Vec::from_iter(self.best_meta_voters(self.members().collect()))
    }

    fn next_meta_voters(&self) -> Vec<u32> {
        let leaving = self.nodes.iter().filter(|(node, entry)| self.leaves_gradually(**node) && entry.runs());
        let candidates = self.members().chain(leaving.map(|(node, entry)| (*node, entry)));
        Vec::from_iter(self.best_meta_voters(candidates.collect()))
    }

    /// Chooses meta's voters within the rule of zones. Prefers current voters, then live nodes that stay, then low ids.
    fn best_meta_voters(&self, mut candidates: Vec<(u32, &NodeEntry)>) -> BTreeSet<u32> {
        let votes = |node: &u32| self.head.meta_voters.contains(node);
        candidates
            .sort_by_key(|(node, entry)| (!votes(node), self.is_absent(*node), !entry.lives, self.is_leaving(*node), *node));
        let all: Vec<u32> = candidates.into_iter().map(|(node, _)| node).collect();

        let is_usable = |node: &u32| !self.is_absent(*node) && (votes(node) || self.runs(*node));
        let usable: Vec<u32> = all.iter().copied().filter(is_usable).collect();

        // Three present voters survive as much as five with an absent one, or more.
        let zones = self.zones();
        zones
            .choose(&usable, REPLICAS_MAX)
            .or_else(|| zones.choose(&usable, REPLICAS))
            .or_else(|| zones.choose(&all, self.head.meta_voters.len().max(REPLICAS)))
            .or_else(|| zones.choose(&all, REPLICAS))
            .unwrap_or_else(|| BTreeSet::from_iter(all))
    }
}

/// The weight of a node for a shard, in rendezvous hashing.
pub(super) fn weight(shard: u16, node: u32) -> u64 {
    let digest = Sha256::new().chain_update(shard.to_be_bytes()).chain_update(node.to_be_bytes()).finalize();
    digest.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}
