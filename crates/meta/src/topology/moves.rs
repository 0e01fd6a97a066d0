//! The planner. It decides every change of a shard's nodes after the first placement.
//!
//! A plan follows from meta and the nodes' reports alone, so every node can compute it. Meta logs a move only when it begins, so
//! the later ones need no cancelling when their reason goes away.

mod needed;
mod plan;
mod retries;
mod space;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::targets::{EveningSearch, Targets};
use crate::{MetaChange, NodeEntry, Placement, Topology};
pub use plan::{Move, MovePlan, MoveReason, MoveStage, Obstacle, PlannedMove};
pub use retries::MoveRetries;
use space::Disks;
pub use space::{DiskBytes, NodeCapacity};

impl Topology {
    /// Plans all moves. A node that is not in `reports` receives no shard.
    pub fn plan_moves(&self, reports: &BTreeMap<u32, NodeCapacity>) -> MovePlan {
        let mut planner =
            Planner { topology: self, targets: Targets::of(self), disks: Disks::new(self, reports), moves: Vec::new() };

        // Large shards come first, because small ones fit into what they leave.
        let mut shards: Vec<(u16, &Placement)> =
            self.placements.range(..self.head.shards).map(|(shard, at)| (*shard, at)).collect();
        shards.sort_by_cached_key(|(shard, _)| Reverse(planner.disks.size(*shard).map(DiskBytes::stored)));

        shards.iter().for_each(|(shard, at)| planner.count_fetching_voters(*shard, at));
        shards.iter().for_each(|(shard, at)| planner.review_begun(*shard, at));
        shards.iter().for_each(|(shard, at)| planner.plan_needed(*shard, at));
        planner.even_out();

        MovePlan { moves: planner.moves }
    }

    /// The plan if all running nodes were sound, and had unlimited space.
    pub fn plan_moves_unchecked(&self) -> MovePlan {
        let running = self.nodes.keys().copied().filter(|node| self.runs(*node));
        self.plan_moves(&running.map(|node| (node, NodeCapacity::unchecked(self, node))).collect())
    }

    /// The shards that are being created, are moving, or wait for a move.
    pub fn shards_to_move(&self) -> BTreeSet<u16> {
        let new = self.placements.iter().filter(|(_, at)| at.maker.is_some()).map(|(shard, _)| *shard);
        self.plan_moves_unchecked().moves.iter().map(|planned| planned.shard).chain(new).collect()
    }

    /// Does nothing if another decision has overtaken the plan.
    pub(crate) fn begin_move(&self, planned: &Move) -> Vec<MetaChange> {
        let Move { shard, from, to } = planned;
        match self.placement(*shard) {
            Some(at) if at.target == *from && from != to && at.maker.is_none() && self.is_valid_target(at, to) => {
                vec![MetaChange::Place(*shard, Placement { target: to.clone(), ..at.clone() })]
            }
            _ => Vec::new(),
        }
    }

    /// The target of a shard whose move is withdrawn. A sole voter keeps the learners that are not `failing`.
    pub fn without_move(&self, voters: &[u32], target: &[u32], failing: &[u32]) -> Vec<u32> {
        if !self.keeps_sole_voter(voters, target) {
            return voters.to_vec();
        }
        target.iter().copied().filter(|node| voters.contains(node) || !failing.contains(node)).collect()
    }

    /// A node that is being removed may keep a replica, but gets none.
    fn is_valid_target(&self, at: &Placement, nodes: &[u32]) -> bool {
        let may_have = |node: &u32| self.nodes.get(node).is_some_and(|entry| entry.holds_replicas() || at.has(*node));
        !nodes.is_empty() && nodes.is_sorted_by(|one, next| one < next) && nodes.iter().all(may_have)
    }
}

/// A plan in the making. `targets` and `disks` are as they will be after `moves`.
struct Planner<'a> {
    topology: &'a Topology,
    targets: Targets,
    disks: Disks<'a>,
    moves: Vec<PlannedMove>,
}

impl Planner<'_> {
    /// A voter that has replaced a dead one goes on fetching the archive and the files.
    fn count_fetching_voters(&mut self, shard: u16, at: &Placement) {
        for node in at.voters.iter().filter(|node| at.target.contains(node)) {
            self.count_copy(*node, shard, at);
        }
    }

    fn count_copy(&mut self, node: u32, shard: u16, at: &Placement) {
        self.disks.reserve(node, shard);

        // Otherwise the copy may never end, and must not hold up those of other shards.
        if self.has_running_majority(&at.voters) && at.voters.iter().any(|voter| self.disks.is_whole(*voter, shard)) {
            self.disks.begin(node, shard);
        }
    }

    /// Lists the move that a shard has begun, or withdraws it.
    fn review_begun(&mut self, shard: u16, at: &Placement) {
        if at.maker.is_some() || at.voters == at.target {
            return;
        }

        let learners = added(&at.voters, &at.target);
        if self.topology.future_voters(at) == at.voters {
            return learners.into_iter().for_each(|learner| self.review_lasting_learner(learner, shard, at));
        }

        // A sole voter needs no learner to serve, and one that is down may have the only other copy.
        let is_alone = self.topology.keeps_sole_voter(&at.voters, &at.target);
        let awaits_return = is_alone && !self.topology.members().any(|(node, entry)| entry.serves() && !at.has(node));
        let fails = |node: &u32| {
            (!self.topology.runs(*node) && !awaits_return)
                || self.topology.is_leaving(*node)
                || self.disks.runs_short(*node, shard)
        };

        let failing: Vec<u32> = learners.iter().copied().filter(fails).collect();
        let has_majority = self.has_running_majority(&at.voters);
        if !failing.is_empty() || (has_majority && !is_alone && !self.has_running_majority(&at.target)) {
            return self.withdraw(shard, at, self.topology.without_move(&at.voters, &at.target, &failing));
        }

        let stage = if !has_majority {
            MoveStage::Blocked(Obstacle::NoMajority)
        } else if learners.iter().any(|node| !self.topology.runs(*node)) {
            MoveStage::Blocked(Obstacle::NoNode)
        } else {
            MoveStage::Begun
        };

        // A blocked move keeps its space, but holds up no other.
        for learner in learners {
            if stage == MoveStage::Begun {
                self.count_copy(learner, shard, at);
            } else {
                self.disks.reserve(learner, shard);
            }
        }
        self.list(shard, at.voters.clone(), at.target.clone(), self.reason_of_begun(at), stage);
    }

    /// The learner of a sole voter keeps its place while it is down, because it has the only other copy.
    fn review_lasting_learner(&mut self, learner: u32, shard: u16, at: &Placement) {
        if self.disks.is_whole(learner, shard) || !self.topology.runs(learner) {
            return;
        }

        if self.disks.runs_short(learner, shard) {
            self.withdraw(shard, at, at.voters.clone());
        } else {
            self.count_copy(learner, shard, at);
        }
    }

    fn withdraw(&mut self, shard: u16, at: &Placement, to: Vec<u32>) {
        // The learners that stay go on copying.
        added(&at.voters, &to).into_iter().for_each(|learner| self.disks.reserve(learner, shard));

        self.targets.set(shard, to.iter().copied().collect());
        self.list(shard, at.target.clone(), to, MoveReason::Withdrawn, MoveStage::Due);
    }

    /// Meta does not log the reason, so this infers it.
    fn reason_of_begun(&self, Placement { voters, target, .. }: &Placement) -> MoveReason {
        let outgoing = added(target, voters);

        if outgoing.iter().any(|node| self.topology.is_leaving(*node)) {
            MoveReason::Leaving
        } else if outgoing.iter().any(|node| self.topology.is_absent(*node)) {
            MoveReason::Absent
        } else if target.len() > voters.len() {
            MoveReason::TooFew
        } else if target.len() < voters.len() {
            MoveReason::TooMany
        } else if !self.targets.zones.allows_all(&voters.iter().copied().collect()) {
            MoveReason::Zones
        } else {
            MoveReason::Evening
        }
    }

    /// Evens out the shares with the shards that have no other move.
    fn even_out(&mut self) {
        let is_created =
            (0..self.topology.head.shards).all(|shard| self.topology.placement(shard).is_some_and(|at| at.maker.is_none()));
        if !is_created || !self.all_serve() || self.targets.zones.is_partial() {
            return;
        }

        let mut taken: BTreeSet<u16> = self.moves.iter().map(|planned| planned.shard).collect();
        for must_fit in [true, false] {
            // A shard moves only once, and the spare space only shrinks.
            let mut search = EveningSearch::default();
            while let Some(planned) = self.targets.next_evening(&mut search, |node, shard| {
                let may_move = !taken.contains(&shard) && self.topology.absence(node).is_none();
                may_move && (!must_fit || self.against_copy(node, shard).is_none())
            }) {
                let Move { shard, from, to } = planned;
                taken.insert(shard);

                let target: BTreeSet<u32> = to.iter().copied().collect();
                match added(&from, &to).into_iter().find_map(|node| self.against_copy(node, shard)) {
                    None => self.propose(shard, target.clone(), MoveReason::Evening),
                    Some(obstacle) => self.list(shard, from, to, MoveReason::Evening, MoveStage::Blocked(obstacle)),
                }
                // A blocked move counts too, or the plan would list every shard of the fuller node.
                self.targets.set(shard, target);
            }
        }
    }

    fn against_copy(&self, node: u32, shard: u16) -> Option<Obstacle> {
        if self.disks.size(shard).is_none() { Some(Obstacle::NoSource) } else { self.disks.obstacle(node, shard) }
    }

    /// Adds a move for whose new replicas there is space.
    fn propose(&mut self, shard: u16, target: BTreeSet<u32>, reason: MoveReason) {
        let from = self.targets.listed(shard);
        let to: Vec<u32> = target.iter().copied().collect();
        debug_assert!(from != to, "a move changes the target");

        let stage = self.stage(shard, &from, &to, reason);
        if !matches!(stage, MoveStage::Blocked(_)) {
            self.targets.set(shard, target);
            added(&from, &to).into_iter().for_each(|node| self.disks.reserve(node, shard));
        }
        if stage == MoveStage::Due {
            added(&from, &to).into_iter().for_each(|node| self.disks.begin(node, shard));
        }
        self.list(shard, from, to, reason, stage);
    }

    fn stage(&self, shard: u16, from: &[u32], to: &[u32], reason: MoveReason) -> MoveStage {
        if let Some(obstacle) = self.against_any_change(shard) {
            return MoveStage::Blocked(obstacle);
        }
        let voters = self.topology.placement(shard).map_or(&[][..], |at| &at.voters);
        let future = self.topology.voters_among(voters, to);
        if !self.has_running_majority(&future) {
            return MoveStage::Blocked(Obstacle::NoMajority);
        }

        // Only a removal gives up a running replica while one that stays may have a bad link or disk.
        let drops_running = reason != MoveReason::Leaving && added(to, from).iter().any(|node| self.topology.runs(*node));
        let sound = future.iter().filter(|node| self.disks.has_reported(**node)).count();
        if sound * 2 <= future.len() || (drops_running && to.iter().any(|node| self.is_unresponsive(*node))) {
            return MoveStage::Blocked(Obstacle::Unresponsive);
        }

        let shrinks_early = drops_running && to.len() < from.len() && !to.iter().all(|node| self.disks.is_whole(*node, shard));
        // Such a move evens the shares out only after those before it.
        let is_out_of_turn =
            reason == MoveReason::Evening && self.moves.iter().any(|earlier| earlier.stage == MoveStage::Waiting);
        let is_busy = added(from, to).into_iter().any(|node| self.disks.is_busy(node));

        if shrinks_early || is_out_of_turn || is_busy { MoveStage::Waiting } else { MoveStage::Due }
    }

    fn against_any_change(&self, shard: u16) -> Option<Obstacle> {
        let Some(at) = self.topology.placement(shard).filter(|at| at.maker.is_none()) else { return Some(Obstacle::NoSource) };
        (!self.has_running_majority(&at.voters)).then_some(Obstacle::NoMajority)
    }

    /// Adds a move for which there is no receiver.
    fn block(&mut self, shard: u16, reason: MoveReason, obstacle: Obstacle) {
        let nodes = self.targets.listed(shard);
        let stage = MoveStage::Blocked(self.against_any_change(shard).unwrap_or(obstacle));
        let bytes = self.disks.size(shard).unwrap_or_default().stored();

        self.moves.push(PlannedMove { shard, from: nodes.clone(), to: nodes, reason, bytes, bytes_left: bytes, stage });
    }

    fn list(&mut self, shard: u16, from: Vec<u32>, to: Vec<u32>, reason: MoveReason, stage: MoveStage) {
        let receivers = added(&from, &to);
        let bytes = self.disks.size(shard).unwrap_or_default().stored().saturating_mul(receivers.len() as u64);
        let bytes_left = receivers.iter().map(|node| self.disks.missing(*node, shard).stored()).fold(0, u64::saturating_add);

        self.moves.push(PlannedMove { shard, from, to, reason, bytes, bytes_left, stage });
    }

    /// False during an outage or a roll.
    fn all_serve(&self) -> bool {
        self.topology.members().all(|(node, entry)| entry.serves() || self.topology.is_absent(node))
    }

    fn serves(&self, node: u32) -> bool {
        self.topology.nodes.get(&node).is_some_and(NodeEntry::serves)
    }

    fn is_unresponsive(&self, node: u32) -> bool {
        self.topology.runs(node) && !self.disks.has_reported(node)
    }

    fn has_running_majority(&self, voters: &[u32]) -> bool {
        voters.iter().filter(|node| self.topology.runs(**node)).count() * 2 > voters.len()
    }
}

/// The nodes of `after` that are not in `before`.
fn added(before: &[u32], after: &[u32]) -> Vec<u32> {
    after.iter().copied().filter(|node| !before.contains(node)).collect()
}
