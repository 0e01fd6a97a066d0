//! The moves of replicas that no join or removal causes: repairs, changes of `shard_replicas`, and the rule of zones.
//!
//! They are paced. A node receives one shard at a time, and only if the shard fits on its disk. Meta logs a move when it begins,
//! so the later ones need no cancelling when their reason goes away.

use std::collections::{BTreeMap, BTreeSet};

use conclave_xmpp::Feature;

use super::targets::Targets;
use super::{Meta, MetaChange, NodeEntry, Placement, REPLICAS};

/// A change of the nodes of one shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Move {
    /// The shard.
    pub shard: u16,
    /// Its target when the move was planned, ascending.
    pub from: Vec<u32>,
    /// Its new target, ascending.
    pub to: Vec<u32>,
}

/// An amount of disk space.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskBytes {
    /// State, archive and uploaded files.
    pub total: u64,
    /// The uploaded files alone, which may take only a part of a disk.
    pub files: u64,
    /// The archives alone. Beyond `archive_bytes_max`, a node would delete the oldest messages of all its shards.
    pub archives: u64,
}

impl DiskBytes {
    fn fits_into(&self, spare: &DiskBytes) -> bool {
        self.total <= spare.total && self.files <= spare.files && self.archives <= spare.archives
    }
}

/// What a running node reports to meta's leader.
#[derive(Clone, Debug, Default)]
pub struct NodeCapacity {
    /// How much more it can store.
    pub spare: DiskBytes,
    /// By shard: what a copy of each of its whole replicas needs.
    pub whole: BTreeMap<u16, DiskBytes>,
}

/// Why a shard cannot get the replicas that it should have.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Obstacle {
    /// No majority of its voters runs.
    NoMajority,
    /// None of its running replicas is whole.
    NoSource,
    /// Each serving node has a replica already, or is ruled out by its zone.
    NoNode,
    /// The nodes that could take it lack the disk space.
    NoSpace,
}

/// What meta's leader can do now.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct MovePlan {
    /// The moves to begin.
    pub moves: Vec<Move>,
    /// The shards that wait for more than their turn.
    pub blocked: BTreeMap<u16, Obstacle>,
}

#[derive(Clone, Copy)]
pub(super) enum MoveReason {
    TooMany,
    Absent(u32),
    TooFew,
    Zones,
}

/// All moves that are left, without a pace.
#[derive(Default)]
struct Backlog {
    /// These are independent of each other.
    needed: Vec<Move>,
    /// Each of these evens the shares out only after those before it.
    evening: Vec<Move>,
    blocked: BTreeMap<u16, Obstacle>,
}

impl Move {
    /// The nodes that copy the shard, or else those that give it up.
    fn workers(&self) -> BTreeSet<u32> {
        let from = BTreeSet::from_iter(self.from.iter().copied());
        let to = BTreeSet::from_iter(self.to.iter().copied());
        if to.is_subset(&from) { &from - &to } else { &to - &from }
    }

    /// Whether the shard would give up replicas while one that stays is not whole, or has a bad link or disk.
    fn shrinks_too_early(&self, reports: &BTreeMap<u32, NodeCapacity>) -> bool {
        let is_whole = |node| reports.get(node).is_some_and(|report| report.whole.contains_key(&self.shard));
        self.to.len() < self.from.len() && !self.to.iter().all(is_whole)
    }
}

impl Meta {
    /// The shards that are moving, or wait for a move.
    pub fn shards_to_move(&self) -> BTreeSet<u16> {
        let Backlog { needed, evening, blocked } = self.backlog(&|_, _| true, &BTreeSet::new());
        let moving = self.placements.iter().filter(|(_, at)| at.voters != at.target).map(|(shard, _)| *shard);
        needed.iter().chain(&evening).map(|planned| planned.shard).chain(blocked.into_keys()).chain(moving).collect()
    }

    /// Plans the next moves. A node that is not in `reports` takes part in none.
    pub fn plan_moves(&self, reports: &BTreeMap<u32, NodeCapacity>) -> MovePlan {
        let copies = |shard: u16| reports.values().filter_map(move |report| report.whole.get(&shard));
        let fits = |node: u32, shard: u16| {
            let Some(NodeCapacity { spare, .. }) = reports.get(&node) else { return false };
            copies(shard).all(|needed| needed.fits_into(spare))
        };
        let mut busy = self.busy_nodes(reports);
        let Backlog { needed, evening, mut blocked } = self.backlog(&fits, &busy);

        // A shard that could move if the disks had no end waits for space.
        let unbounded = self.backlog(&|node, _| reports.contains_key(&node), &busy);
        for (shard, obstacle) in &mut blocked {
            if !unbounded.blocked.contains_key(shard) {
                *obstacle = Obstacle::NoSpace;
            }
        }

        let mut moves: Vec<Move> = Vec::new();
        let is_ordered = needed.is_empty();
        for planned in if is_ordered { evening } else { needed } {
            let has_source = copies(planned.shard).next().is_some();
            if !has_source {
                blocked.insert(planned.shard, Obstacle::NoSource);
            }

            let workers = planned.workers();
            let is_cancellation = self.placement(planned.shard).is_some_and(|at| at.voters == planned.to);
            let is_first = moves.iter().all(|earlier| earlier.shard != planned.shard);
            let may_begin = has_source && workers.is_disjoint(&busy) && !planned.shrinks_too_early(reports);
            if is_first && (is_cancellation || may_begin) {
                busy.extend(workers);
                moves.push(planned);
            } else if is_ordered {
                break;
            }
        }
        MovePlan { moves, blocked }
    }

    /// The nodes that still receive a shard. A new voter goes on fetching the archive and the files.
    fn busy_nodes(&self, reports: &BTreeMap<u32, NodeCapacity>) -> BTreeSet<u32> {
        let mut busy = BTreeSet::new();
        for (shard, placement) in &self.placements {
            // Nothing arrives of such a shard, and it must not hold up the repair of the others.
            if !self.has_running_majority(placement) || !reports.values().any(|report| report.whole.contains_key(shard)) {
                continue;
            }

            let lacks = |node: &u32| reports.get(node).is_some_and(|report| !report.whole.contains_key(shard));
            busy.extend(placement.target.iter().copied().filter(|node| !placement.voters.contains(node) || lacks(node)));
        }
        busy
    }

    fn has_running_majority(&self, placement: &Placement) -> bool {
        placement.voters.iter().filter(|node| self.runs(**node)).count() * 2 > placement.voters.len()
    }

    /// `fits(node, shard)` says whether a node can store a shard.
    fn backlog(&self, fits: &dyn Fn(u32, u16) -> bool, busy: &BTreeSet<u32>) -> Backlog {
        let mut backlog = Backlog::default();
        let is_created = (0..self.shards).all(|shard| self.placement(shard).is_some_and(|at| at.maker.is_none()));
        if !self.has(Feature::Repair) || !is_created {
            return backlog;
        }

        // Only repairs go on during an outage or a roll.
        let all_serve = self.members().all(|(node, entry)| entry.may_lead() || self.is_absent(node));
        let size = self.shard_replicas();
        let mut targets = Targets::of(self);
        for (&shard, placement) in self.placements.range(..self.shards) {
            let retry = self.failed_receiver(placement).map(MoveReason::Absent);
            let Some(reason) = retry.or_else(|| self.reason_to_move(&targets, shard, size)) else { continue };
            let is_repair = retry.is_some() || placement.target.iter().any(|node| self.is_absent(*node));
            if !is_repair && (!all_serve || placement.voters != placement.target) {
                continue;
            }
            if !self.has_running_majority(placement) {
                backlog.blocked.insert(shard, Obstacle::NoMajority);
                continue;
            }

            let Some(target) = self.cancelled(placement).or_else(|| self.new_target(&targets, shard, reason, fits, busy)) else {
                backlog.blocked.insert(shard, Obstacle::NoNode);
                continue;
            };
            backlog.needed.push(Move { shard, from: placement.target.clone(), to: target.iter().copied().collect() });
            targets.set(shard, target);
        }

        let all_stay = self.members().all(|(_, entry)| entry.absence.is_none());
        let is_at_rest = self.placements.values().all(|at| at.voters == at.target);
        if all_serve && all_stay && is_at_rest && backlog.blocked.is_empty() && !targets.zones.is_partial() {
            while let Some(shard) = targets.even_out(fits) {
                let from = self.placement(shard).map(|at| at.target.clone()).unwrap_or_default();
                backlog.evening.push(Move { shard, from, to: targets.get(shard).iter().copied().collect() });
            }
        }
        backlog
    }

    /// The most urgent reason to change the target of a shard that is to have `size` replicas.
    pub(super) fn reason_to_move(&self, targets: &Targets, shard: u16, size: usize) -> Option<MoveReason> {
        let target = targets.get(shard);
        let breaks_rule = !targets.zones.is_partial() && !targets.zones.allows_all(target);
        let absent = target.iter().find(|node| self.is_absent(**node) && self.repair_after().is_some());

        // Four of five replicas stay while an operator exchanges a node, unless they cost the survival of a zone.
        if target.len() > size && (!self.wants_five_replicas() || breaks_rule) {
            Some(MoveReason::TooMany)
        } else if let Some(absent) = absent {
            Some(MoveReason::Absent(*absent))
        } else if (REPLICAS..size).contains(&target.len()) {
            Some(MoveReason::TooFew)
        } else {
            breaks_rule.then_some(MoveReason::Zones)
        }
    }

    /// The receiver of a repair, if it is down. It cannot become absent, because two nodes are down then.
    fn failed_receiver(&self, Placement { target, voters, .. }: &Placement) -> Option<u32> {
        let is_repair = voters.iter().any(|node| self.is_absent(*node));
        target.iter().copied().find(|node| is_repair && !voters.contains(node) && !self.runs(*node))
    }

    /// The former target of a shard whose move waits for an absent receiver.
    fn cancelled(&self, placement: &Placement) -> Option<BTreeSet<u32>> {
        let Placement { target, voters, .. } = placement;
        let is_stuck = target.iter().any(|node| self.is_absent(*node) && !voters.contains(node));
        (is_stuck && self.is_valid_target(voters)).then(|| voters.iter().copied().collect())
    }

    fn new_target(
        &self,
        targets: &Targets,
        shard: u16,
        reason: MoveReason,
        fits: &dyn Fn(u32, u16) -> bool,
        busy: &BTreeSet<u32>,
    ) -> Option<BTreeSet<u32>> {
        let target = targets.get(shard);
        let zones = &targets.zones;

        let (mut holders, mut receivers): (Vec<u32>, Vec<u32>) =
            targets.emptiest_first(shard).into_iter().partition(|node| target.contains(node));
        receivers.retain(|node| self.nodes.get(node).is_some_and(NodeEntry::may_lead) && fits(*node, shard));
        if matches!(reason, MoveReason::Absent(_)) {
            // One slow receiver must not hold up the repair of all shards.
            receivers.sort_by_key(|node| busy.contains(node));
        }
        let replace = |old: u32| receivers.iter().find_map(|new| targets.with_replacement(shard, old, *new));

        match reason {
            MoveReason::Absent(node) => replace(node),
            MoveReason::Zones => {
                holders.into_iter().rev().filter(|node| !zones.allows(*node, target, target.len())).find_map(replace)
            }
            MoveReason::TooFew => zones.choose(&[holders, receivers].concat(), self.shard_replicas()),
            MoveReason::TooMany => {
                holders.retain(|node| self.runs(*node));
                zones.choose(&holders, REPLICAS).or_else(|| Some(holders.get(..REPLICAS)?.iter().copied().collect()))
            }
        }
    }

    fn is_valid_target(&self, nodes: &[u32]) -> bool {
        let is_member = |node: &u32| self.nodes.get(node).is_some_and(NodeEntry::holds_replicas);
        nodes.len() >= REPLICAS && nodes.is_sorted_by(|one, next| one < next) && nodes.iter().all(is_member)
    }

    /// Does nothing if a join or a removal has overtaken the plan.
    pub(super) fn begin_move(&self, planned: &Move) -> Vec<MetaChange> {
        let Move { shard, from, to } = planned;
        match self.placement(*shard) {
            Some(at) if at.target == *from && at.maker.is_none() && self.is_valid_target(to) => {
                vec![MetaChange::Place(*shard, Placement { target: to.clone(), ..at.clone() })]
            }
            _ => Vec::new(),
        }
    }
}
