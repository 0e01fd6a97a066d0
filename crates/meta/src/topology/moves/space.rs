//! What the nodes report of their disks, and what is left of that after the planned copies.

use std::collections::BTreeMap;

use super::Obstacle;
use crate::Topology;

/// A state arrives as a snapshot file, and its installation needs up to twice as much again.
const STATE_COPIES: u64 = 3;

/// A copy begins only if it could be larger by one such part. A shard grows meanwhile, and a move that just fits would be
/// withdrawn.
const MARGIN_PARTS: u64 = 10;

/// A node gets no further shard while it lacks this many bytes, which take it seconds. So small shards move together.
const PENDING_BYTES_MAX: u64 = 64 << 20;

/// An amount of disk space.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskBytes {
    /// State, archive and uploaded files.
    pub total: u64,
    /// The uploaded files alone, which may take only a part of a disk.
    pub files: u64,
    /// The archives alone, which `archive_bytes_max` limits.
    pub archives: u64,
}

/// What a running node reports to the planner.
#[derive(Clone, Debug, Default)]
pub struct NodeCapacity {
    /// How much more it can store.
    pub spare: DiskBytes,
    /// By shard: what a copy of each of its whole replicas needs.
    pub whole: BTreeMap<u16, DiskBytes>,
    /// The same for its replicas that are damaged or still fetch.
    pub partial: BTreeMap<u16, DiskBytes>,
    /// Whether no download is under way. A download takes spare space before it counts for its replica.
    pub is_idle: bool,
}

impl DiskBytes {
    /// The space of a node that cannot report its own.
    pub const UNLIMITED: DiskBytes = DiskBytes { total: u64::MAX, files: u64::MAX, archives: u64::MAX };

    /// What the copy of a replica needs at its peak.
    pub fn of_replica(state: u64, archives: u64, files: u64) -> DiskBytes {
        DiskBytes { total: STATE_COPIES * state + archives + files, files, archives }
    }

    /// What a copy takes once its state is installed.
    pub(crate) fn stored(self) -> u64 {
        self.data().saturating_add(self.total.saturating_sub(self.data()) / STATE_COPIES)
    }

    fn data(self) -> u64 {
        self.files.saturating_add(self.archives)
    }

    fn combined(self, other: DiskBytes, by: fn(u64, u64) -> u64) -> DiskBytes {
        DiskBytes {
            total: by(self.total, other.total),
            files: by(self.files, other.files),
            archives: by(self.archives, other.archives),
        }
    }
}

impl NodeCapacity {
    /// Stands in for the report of a node that was not asked: its space is unlimited, and its replicas are whole and empty.
    pub fn unchecked(topology: &Topology, node: u32) -> NodeCapacity {
        let placed = topology.placements.iter().filter(|(_, at)| at.voters.contains(&node));
        let whole = placed.map(|(shard, _)| (*shard, DiskBytes::default())).collect();
        NodeCapacity { spare: DiskBytes::UNLIMITED, whole, ..NodeCapacity::default() }
    }

    fn replica(&self, shard: u16) -> Option<DiskBytes> {
        self.whole.get(&shard).or_else(|| self.partial.get(&shard)).copied()
    }
}

/// The disks of the nodes that have reported.
pub(super) struct Disks<'a> {
    topology: &'a Topology,
    reports: &'a BTreeMap<u32, NodeCapacity>,
    /// By node: the space that is left after all planned copies.
    spare: BTreeMap<u32, DiskBytes>,
    /// By node: the bytes that it lacks of the copies under way.
    pending: BTreeMap<u32, u64>,
}

impl<'a> Disks<'a> {
    pub fn new(topology: &'a Topology, reports: &'a BTreeMap<u32, NodeCapacity>) -> Disks<'a> {
        let spare = reports.iter().map(|(node, report)| (*node, report.spare)).collect();
        Disks { topology, reports, spare, pending: BTreeMap::new() }
    }

    pub fn has_reported(&self, node: u32) -> bool {
        self.reports.contains_key(&node)
    }

    pub fn is_whole(&self, node: u32, shard: u16) -> bool {
        self.reports.get(&node).is_some_and(|report| report.whole.contains_key(&shard))
    }

    /// The largest replica among the voters, whole or not; `None` if none has reported one.
    pub fn size(&self, shard: u16) -> Option<DiskBytes> {
        let voters = &self.topology.placement(shard)?.voters;
        let replicas = voters.iter().filter_map(|node| self.reports.get(node)?.replica(shard));
        replicas.reduce(|one, other| one.combined(other, u64::max))
    }

    /// What `node` has yet to copy of a shard.
    pub fn missing(&self, node: u32, shard: u16) -> DiskBytes {
        // Each node evicts by itself, so whole voters differ in size. A learner also seems whole while it replays the log.
        let votes = self.topology.placement(shard).is_some_and(|at| at.voters.contains(&node));
        if votes && self.is_whole(node, shard) {
            return DiskBytes::default();
        }

        let size = self.size(shard).unwrap_or_default();
        let Some(present) = self.reports.get(&node).and_then(|report| report.replica(shard)) else { return size };
        let rest = size.combined(present, u64::saturating_sub);
        DiskBytes::of_replica(0, rest.archives, rest.files)
    }

    /// Why `node` cannot take a shard; `None` if it can.
    pub fn obstacle(&self, node: u32, shard: u16) -> Option<Obstacle> {
        let Some(spare) = self.spare.get(&node) else { return Some(Obstacle::Unresponsive) };
        let missing = self.missing(node, shard);
        let needed = missing.total.saturating_add(missing.data() / MARGIN_PARTS);

        let votes = self.topology.placement(shard).is_some_and(|at| at.voters.contains(&node));
        if needed > spare.total || missing.files > spare.files || (spare.total == 0 && !votes) {
            return Some(Obstacle::NoSpace);
        }
        (missing.archives > spare.archives).then_some(Obstacle::ArchiveLimit)
    }

    /// Whether the learner `node` cannot finish its copy of a shard.
    pub fn runs_short(&self, node: u32, shard: u16) -> bool {
        let (Some(report), Some(spare)) = (self.reports.get(&node), self.spare.get(&node)) else { return false };
        let missing = self.missing(node, shard);
        let rest_fits = missing.data() <= spare.total && missing.files <= spare.files;

        report.spare.total == 0 || (report.is_idle && !rest_fits)
    }

    /// Whether `node` must get on with its copies before it begins another.
    pub fn is_busy(&self, node: u32) -> bool {
        // A replica that replays the log stores each message twice for a while.
        let half_spare = self.reports.get(&node).map_or(u64::MAX, |report| report.spare.total / 2);
        self.pending.get(&node).is_some_and(|pending| *pending > PENDING_BYTES_MAX.min(half_spare))
    }

    /// Sets the space for a copy aside.
    pub fn reserve(&mut self, node: u32, shard: u16) {
        let missing = self.missing(node, shard);
        if let Some(spare) = self.spare.get_mut(&node) {
            *spare = spare.combined(DiskBytes { total: missing.stored(), ..missing }, u64::saturating_sub);
        }
    }

    /// Counts a copy as under way.
    pub fn begin(&mut self, node: u32, shard: u16) {
        let missing = self.missing(node, shard).total;
        let pending = self.pending.entry(node).or_default();
        *pending = pending.saturating_add(missing);
    }
}
