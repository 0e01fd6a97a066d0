//! Merges the records of other replicas into the archive. One new segment replaces the local ones that overlap those records.
//! It has every intact local record.
//!
//! The new segment shows no trace of damage. So it replaces a damaged one only in these cases:
//!
//! * The merged records fill the original length.
//! * The caller accepts the loss, or has merged the copy of a replica that has accepted it.
//! * The damage begins in the archive's gap, which then grows to cover it.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use thiserror::Error;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, BLOCK_BYTES, File};
use crate::index::live::Live;
use crate::merge::{Conflict, Merge};
use crate::segment::ArchiveSegment;
use crate::segment_copy::{SegmentCopy, StoredRecord};
use crate::segment_file::{HEADER_BYTES, header};
use crate::{Position, names};

/// A merged segment is written and synced in pieces of this size. One sync of all would hold up those of the Raft log.
const PIECE_BYTES: usize = 4 << 20;

/// A merged segment may be this many times as large as a full one. Beyond that, the archive rewrites the later segments too.
const OVERSIZE_MAX: u64 = 3;

#[derive(Debug, Error)]
pub enum MergeError {
    #[error(transparent)]
    Conflict(#[from] Conflict),
    /// The records do not end the damage of a local segment, so nothing has changed.
    #[error("{damage}")]
    Incomplete {
        damage: Damage,
        /// How many of the other replicas' records the archive lacks.
        lacking: usize,
    },
    /// The file to adopt is damaged.
    #[error("{0}")]
    BadCopy(Damage),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// What a merge does about damaged records that no copy supplies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    Refused,
    Accepted,
}

/// A merge that is ready to be [installed](Archive::install). The archive must not change before that.
#[derive(Debug)]
pub struct MergePlan {
    pub(crate) records: Vec<StoredRecord>,
    replaced: Vec<Arc<ArchiveSegment>>,
    /// The log indexes that the caller asked for.
    asked: RangeInclusive<u64>,
    /// Where the gap must end to cover the dropped damage.
    missing: Option<u64>,
    has_loss: bool,
    is_needed: bool,
}

impl MergePlan {
    /// Whether the merge adds a record, wipes one, or ends damage.
    pub fn is_needed(&self) -> bool {
        self.is_needed
    }

    /// The log indexes of all records that the merge writes.
    pub fn indexes(&self) -> RangeInclusive<u64> {
        match (self.records.first(), self.records.last()) {
            (Some(first), Some(last)) => first.head.index..=last.head.index,
            _ => self.asked.clone(),
        }
    }

    /// The length of the new segment.
    fn bytes(&self) -> u64 {
        HEADER_BYTES as u64 + self.records.iter().map(|record| record.head.whole_bytes()).sum::<u64>()
    }

    /// About how much disk space the new segment takes.
    pub fn disk_bytes(&self) -> u64 {
        self.bytes() - self.records.iter().filter_map(hole_bytes).sum::<u64>()
    }

    /// About how much more disk space the archive takes afterwards.
    pub fn growth(&self) -> u64 {
        let replaced: u64 = self.replaced.iter().map(|segment| disk::allocated(&segment.path)).sum();
        self.disk_bytes().saturating_sub(replaced)
    }
}

impl Archive {
    /// Plans to merge in those of the `foreign` records that have these log indexes and lie above the floor. Changes no file.
    pub fn plan_merge(&self, foreign: &Merge, indexes: RangeInclusive<u64>, loss: Loss) -> Result<MergePlan, MergeError> {
        let replaced = self.overlapping(&indexes);
        let mut merge = Merge::default();
        let mut wiped_here: BTreeMap<Position, bool> = BTreeMap::new();
        for segment in &replaced {
            let copy = self.read_own(segment)?;
            let kept = copy.records.iter().filter(|record| !record.is_evicted());
            wiped_here.extend(kept.map(|record| (record.head.position(), record.head.wiped)));
            merge.add(copy);
        }

        // The filler of a peer's eviction keeps the offsets of later records equal. It must not stand in for local ones.
        let local_from = replaced.first().map_or(u64::MAX, |segment| segment.first);
        merge.add_from(foreign, |record| {
            let index = record.head.index;
            indexes.contains(&index) && index > self.floor() && (index < local_from || !record.is_evicted())
        });
        if let Some(conflict) = merge.conflict() {
            return Err(conflict.into());
        }

        let mut missing = self.missing();
        let mut has_damage = false;
        let mut unfilled = None;
        for segment in &replaced {
            let Some(damage) = self.shared.damage_of(&segment.path) else { continue };
            let info = self.info(segment);
            has_damage = true;

            if merge.fills(&(info.first..=info.last), info.bytes) {
                continue;
            }
            if Some(info.first) <= self.missing() {
                missing = missing.max(Some(info.last));
            } else {
                unfilled = Some(damage);
            }
        }

        let records = merge.into_segment();
        let heads = || records.iter().filter(|record| !record.is_evicted()).map(|record| &record.head);
        let has_loss = unfilled.is_some();
        if let Some(damage) = unfilled.filter(|_| loss == Loss::Refused) {
            let lacking = heads().filter(|head| !head.wiped && !wiped_here.contains_key(&head.position())).count();
            return Err(MergeError::Incomplete { damage, lacking });
        }

        let is_needed = has_damage || heads().any(|head| wiped_here.get(&head.position()) != Some(&head.wiped));
        Ok(MergePlan { records, replaced, asked: indexes, missing, has_loss, is_needed })
    }

    /// The intact records of a local segment. Notes any damage.
    pub(crate) fn read_own(&self, segment: &ArchiveSegment) -> io::Result<SegmentCopy> {
        let mut copy = SegmentCopy::read(&segment.path, segment.first)?;
        if !copy.is_intact(self.info(segment).bytes) {
            self.shared.note(copy.damage(&segment.path));
        }

        // A damaged segment can have records beyond its end: after a truncation, or if a crash has left it beside its successor.
        let end = self.end(segment);
        copy.records.retain(|record| record.head.index <= end);
        Ok(copy)
    }

    /// Carries out a merge. Repeat the wipes afterwards: another replica may not have done them yet.
    pub fn install(&mut self, plan: MergePlan) -> io::Result<()> {
        let is_oversized = plan.bytes() > OVERSIZE_MAX * self.segment_bytes_max;
        self.install_cutting(plan, is_oversized)
    }

    /// With `should_cut`, the new segment has only the log indexes that were asked for, if the rest can be rewritten.
    pub(crate) fn install_cutting(&mut self, mut plan: MergePlan, should_cut: bool) -> io::Result<()> {
        self.sync()?;
        if plan.missing != self.missing() {
            self.set_missing(plan.missing)?;
        }
        if plan.has_loss {
            self.note_loss(&plan)?;
        }

        let is_asked = |record: &StoredRecord| plan.asked.contains(&record.head.index);
        let reaches_out = plan.records.iter().any(is_asked) && !plan.records.iter().all(is_asked);
        if should_cut && reaches_out && self.can_rewrite_from(*plan.asked.start())? {
            plan.records.retain(is_asked);
        }

        if let Some(first) = plan.records.first().map(|record| record.head.index) {
            let file = names::unfinished(&names::path(&self.dir, first, names::SEGMENT));
            // If the removal fails too, the next start repeats it.
            write_segment(&file, first, &plan.records).inspect_err(|_| drop(disk::remove(&file)))?;
            self.put(&file, &Live::of_whole(&file, first, self.shared.party_names)?)?;
        }

        // A segment without any intact record may lie outside the new one.
        self.drop_empty(&plan.replaced)
    }

    /// Makes sure that the lost records can come back, if a replica turns out to have them.
    fn note_loss(&mut self, plan: &MergePlan) -> io::Result<()> {
        let view = self.shared.view();
        let first_of = |segments: &[Arc<ArchiveSegment>]| segments.first().map(|segment| segment.first);
        if first_of(&plan.replaced) == first_of(&view.segments) {
            let oldest = plan.records.iter().find(|record| !record.is_evicted()).map(|record| record.head.index);
            self.keep_floor(oldest.or(first_of(&view.segments[plan.replaced.len()..])))?;
        }
        self.mark_uncompared()
    }

    /// Gives up all damaged and missing records, and keeps every intact one. Returns the damage that was cleared.
    ///
    /// The archive then asks for a [comparison](crate::ArchiveReader::uncompared), which brings back what other replicas have.
    pub fn accept_loss(&mut self) -> io::Result<Vec<Damage>> {
        let damaged = self.damaged();
        if damaged.is_empty() {
            return Ok(damaged);
        }

        for segment in self.all_segments().into_iter().filter(|segment| segment.is_damaged) {
            let plan = self.plan_merge(&Merge::default(), segment.first..=segment.last, Loss::Accepted);
            self.install(plan.map_err(io::Error::other)?)?;
        }
        self.close_gap()?;
        Ok(damaged)
    }
}

/// The length of a wiped body that is worth a hole in the file.
fn hole_bytes(record: &StoredRecord) -> Option<u64> {
    Some(u64::from(record.head.length)).filter(|length| record.head.wiped && *length >= BLOCK_BYTES)
}

fn write_segment(path: &Path, first: u64, records: &[StoredRecord]) -> io::Result<()> {
    debug_assert!(records.is_sorted_by(|one, next| one.head.position() < next.head.position()), "a scan would refuse this order");

    let file = File::create(path)?;
    let mut piece = header(first).to_vec();
    let mut piece_offset = 0;

    for record in records {
        let body_bytes = if record.head.wiped { 0 } else { record.head.length as usize };
        debug_assert_eq!(record.body.len(), body_bytes, "a merge writes whole bodies, and nothing of wiped ones");

        let offset = piece_offset + piece.len() as u64;
        let end = offset + record.head.whole_bytes();
        piece.extend_from_slice(&record.head.write(first, offset));
        piece.extend_from_slice(&record.body);

        let is_full = piece.len() >= PIECE_BYTES;
        if is_full || hole_bytes(record).is_some() {
            file.write(&std::mem::take(&mut piece), piece_offset)?;
            piece_offset = end;
        }
        if is_full {
            file.sync()?;
        }
        piece.resize((end - piece_offset) as usize, 0);
    }

    file.write(&piece, piece_offset)?;
    file.cut(piece_offset + piece.len() as u64)
}
