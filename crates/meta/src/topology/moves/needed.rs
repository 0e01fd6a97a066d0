//! The moves that a shard needs, and the choice of their receivers.

use std::collections::BTreeSet;

use super::{MoveReason, Obstacle, Planner};
use crate::{Placement, REPLICAS, REPLICAS_MAX};

/// A replica that needs a node.
struct Vacancy<'a> {
    shard: u16,
    /// The other nodes of the shard.
    beside: &'a BTreeSet<u32>,
    /// The number of replicas that the shard will have.
    size: usize,
    /// The node that has the replica so far.
    replaces: Option<u32>,
}

type NewTarget = Result<BTreeSet<u32>, Obstacle>;

impl Planner<'_> {
    pub(super) fn plan_needed(&mut self, shard: u16, at: &Placement) {
        let target = self.targets.get(shard).clone();
        let has_vacancy = self.fill_vacancies(shard);
        if *self.targets.get(shard) != target || at.maker.is_some() {
            return;
        }

        // Only removals, growth to three replicas and repairs go on during an outage or a roll.
        let absent = target.iter().copied().find(|node| self.topology.is_absent(*node) && !self.topology.is_leaving(*node));
        if absent.is_none() && (has_vacancy || !self.all_serve() || at.voters != at.target) {
            return;
        }

        let size = self.topology.shard_replicas();
        let breaks_rule = !self.targets.zones.is_partial() && !self.targets.zones.allows_all(&target);

        // Four of five replicas stay while an operator exchanges a node, unless they cost the survival of a zone.
        let (reason, new_target) = if target.len() > size && (!self.topology.wants_five_replicas() || breaks_rule) {
            (MoveReason::TooMany, self.shrunk(shard))
        } else if let Some(absent) = absent.filter(|_| self.topology.repair_after().is_some()) {
            (MoveReason::Absent, self.replaced(shard, absent))
        } else if (REPLICAS..size).contains(&target.len()) {
            (MoveReason::TooFew, self.grown(shard, size))
        } else if breaks_rule {
            (MoveReason::Zones, self.spread(shard))
        } else {
            return;
        };

        match new_target {
            Ok(target) => self.propose(shard, target, reason),
            Err(obstacle) => self.block(shard, reason, obstacle),
        }
    }

    /// Replaces or drops the nodes that are being removed, and grows to three replicas. Returns whether the shard needs either.
    fn fill_vacancies(&mut self, shard: u16) -> bool {
        let present = self.targets.get(shard).clone();
        // Four replicas survive no more than three, and the rule of zones may allow no fourth.
        let wanted = if present.len() >= REPLICAS_MAX { self.topology.shard_replicas() } else { REPLICAS };
        let size = wanted.min(self.topology.members().count());

        let mut leaving: Vec<u32> = present.iter().copied().filter(|node| self.topology.is_leaving(*node)).collect();
        if leaving.is_empty() && present.len() >= size {
            return false;
        }

        let reason = |leaving: &[u32]| if leaving.is_empty() { MoveReason::TooFew } else { MoveReason::Leaving };
        let first_reason = reason(&leaving);
        let mut target: BTreeSet<u32> = present.iter().copied().filter(|node| !leaving.contains(node)).collect();

        // Nodes that are down are at the end, and are replaced first.
        leaving.sort_by_key(|node| !self.topology.runs(*node));
        let mut obstacle = None;
        while target.len() < size && obstacle.is_none() {
            match self.receiver(&Vacancy { shard, beside: &target, size, replaces: leaving.last().copied() }) {
                Ok(node) => {
                    target.insert(node);
                    // A receiver replaces the node in its own zone, if there is one.
                    leaving.sort_by_key(|old| (self.targets.zones.are_together(node, *old), !self.topology.runs(*old)));
                    leaving.pop();
                }
                Err(found) => obstacle = Some(found),
            }
        }

        // Otherwise each of two dead nodes would wait for the other to take its shards.
        if obstacle == Some(Obstacle::NoNode) {
            leaving.retain(|node| self.topology.runs(*node));
        }
        leaving.sort_by_key(|node| (!self.targets.zones.allows(*node, &target, size), !self.topology.runs(*node)));
        leaving.truncate(size.saturating_sub(target.len()));
        target.extend(&leaving);

        if target != present {
            self.propose(shard, target, first_reason);
        }
        if let Some(obstacle) = obstacle {
            self.block(shard, reason(&leaving), obstacle);
        }
        true
    }

    fn shrunk(&self, shard: u16) -> NewTarget {
        let mut holders = self.holders(shard);
        holders.retain(|node| self.topology.runs(*node));

        let any = || Some(holders.get(..REPLICAS)?.iter().copied().collect());
        self.targets.zones.choose(&holders, REPLICAS).or_else(any).ok_or(Obstacle::NoNode)
    }

    fn replaced(&self, shard: u16, old: u32) -> NewTarget {
        let mut target = self.targets.get(shard).clone();
        let size = target.len();
        target.remove(&old);

        target.insert(self.receiver(&Vacancy { shard, beside: &target, size, replaces: Some(old) })?);
        Ok(target)
    }

    fn grown(&self, shard: u16, size: usize) -> NewTarget {
        let mut target = BTreeSet::new();
        for node in self.holders(shard) {
            if self.targets.zones.allows(node, &target, size) {
                target.insert(node);
            }
        }

        while target.len() < size {
            target.insert(self.receiver(&Vacancy { shard, beside: &target, size, replaces: None })?);
        }
        Ok(target)
    }

    /// Moves a replica out of a zone that has too many.
    fn spread(&self, shard: u16) -> NewTarget {
        let target = self.targets.get(shard);
        let crowded = self.holders(shard).into_iter().rfind(|node| !self.targets.zones.allows(*node, target, target.len()));
        self.replaced(shard, crowded.ok_or(Obstacle::NoNode)?)
    }

    /// The members that have the shard, beginning with the emptiest.
    fn holders(&self, shard: u16) -> Vec<u32> {
        self.targets.emptiest_first(shard).into_iter().filter(|node| self.targets.get(shard).contains(node)).collect()
    }

    /// The best node that has the space.
    fn receiver(&self, vacancy: &Vacancy) -> Result<u32, Obstacle> {
        let Vacancy { shard, replaces, .. } = *vacancy;
        let succeeds =
            |node: u32| replaces.is_some() && self.topology.nodes.get(&node).is_some_and(|new| new.succeeds == replaces);
        let candidates = self.candidates(vacancy);

        // A successor registers before it can report. The other nodes must not take its shards in that moment.
        if candidates.iter().any(|node| succeeds(*node) && self.is_unresponsive(*node)) {
            return Err(Obstacle::Unresponsive);
        }

        // A site at its limit would otherwise stay short of copies. The receiver's ceiling keeps it from evicting.
        let lacks_copies = self.targets.get(shard).len() < vacancy.size.min(REPLICAS);
        let obstacle = |node: u32| {
            let may_exceed = lacks_copies || succeeds(node);
            self.against_copy(node, shard).filter(|obstacle| !may_exceed || *obstacle != Obstacle::ArchiveLimit)
        };

        let rank = |node: &u32| {
            let has_replica = self.topology.placement(shard).is_some_and(|at| at.has(*node));
            let exceeds_limit = self.against_copy(*node, shard).is_some();
            // One slow receiver must not hold up the repair of all shards.
            let delays_repair = replaces.is_some_and(|old| !self.topology.runs(old)) && self.disks.is_busy(*node);
            (!succeeds(*node), !has_replica, exceeds_limit, delays_repair)
        };
        let best = candidates.iter().copied().filter(|node| obstacle(*node).is_none()).min_by_key(rank);

        // Name the obstacle that is the easiest to overcome.
        let easiest = || candidates.iter().filter_map(|node| obstacle(*node)).max_by_key(|found| (found.is_transient(), *found));
        best.ok_or_else(|| easiest().unwrap_or(Obstacle::NoNode))
    }

    /// The serving members that the rule of zones allows, beginning with the emptiest.
    fn candidates(&self, vacancy: &Vacancy) -> Vec<u32> {
        let Vacancy { shard, beside, size, replaces } = *vacancy;
        let mut nodes = self.targets.emptiest_first(shard);
        nodes.retain(|node| !beside.contains(node) && Some(*node) != replaces && self.serves(*node));

        // A third replica in the wrong zone is better than none.
        let is_allowed = |node: &u32| self.targets.zones.allows(*node, beside, size);
        if replaces.is_some() || size > REPLICAS || nodes.iter().any(is_allowed) {
            nodes.retain(is_allowed);
        }
        nodes
    }
}
