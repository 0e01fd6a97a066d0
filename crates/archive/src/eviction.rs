//! Frees disk space by evicting the oldest records across several archives.

use std::io;
use std::sync::Arc;

use crate::archive::{Archive, DAY_MS, day_of};
use crate::disk::{BLOCK_BYTES, File};
use crate::filler::{Filler, NOBODY};
use crate::record::RecordHeader;
use crate::segment::ArchiveSegment;
use crate::segment_file::HEADER_BYTES;

/// The most records that one step reads, so that eviction does not block the writer for long.
const STEP_RECORDS_MAX: usize = 100_000;

/// A shorter hole may not cover a whole block, and then frees no space.
const HOLE_BYTES_MIN: u64 = 2 * BLOCK_BYTES;

/// Runs one step of freeing `bytes`, and evicts the oldest records first. Returns whether it deleted anything.
///
/// A closed segment no larger than `bytes` is deleted whole, even if other archives still keep older records of the same day.
pub fn evict(archives: &mut [&mut Archive], bytes: u64, now_ms: u64) -> io::Result<bool> {
    let closed = archives.iter().enumerate().filter_map(|(at, archive)| Some((archive.oldest_closed()?, at)));
    match closed.min() {
        Some(((newest_ms, size), at)) if size <= bytes => {
            archives[at].forget_oldest(1)?;
            // Also delete all segments of earlier days, including open ones of quiet shards. The cap at `now_ms` keeps a
            // timestamp in the future from deleting today's segments.
            archives
                .iter_mut()
                .try_for_each(|archive| archive.forget_before(day_of(newest_ms.min(now_ms)) * DAY_MS).map(drop))?;
            Ok(true)
        }
        _ => trim(archives, bytes),
    }
}

/// Evicts about `bytes` of records from the start of the archives' oldest segments, in timestamp order.
fn trim(archives: &mut [&mut Archive], bytes: u64) -> io::Result<bool> {
    let mut fronts = Vec::new();
    for archive in archives {
        let front = archive.passing_damage(Front::of(archive))?;
        fronts.extend(front.map(|front| (archive, front)));
    }
    let mut has_deleted = false;
    for _ in 0..STEP_RECORDS_MAX {
        let is_enough = fronts.iter().map(|(_, front)| front.passed).sum::<u64>() >= bytes;
        let oldest = fronts.iter_mut().filter(|(_, front)| !front.is_at_end).min_by_key(|(_, front)| front.time_ms());
        let Some((archive, front)) = oldest.filter(|_| !is_enough) else { break };
        front.is_at_end = !archive.passing_damage(front.pass())?;
        if front.is_at_end && !front.segment.is_open() && archive.shared.damage_of(&front.segment.path).is_none() {
            archive.forget_oldest(1)?;
            (front.passed, has_deleted) = (0, true);
            break;
        }
    }
    fronts.retain(|(_, front)| front.passed >= HOLE_BYTES_MIN);
    for (archive, front) in &mut fronts {
        let head = RecordHeader { owner: NOBODY, time_ms: front.head.time_ms, ..front.first.clone() };
        archive.write_fillers(&front.segment, &[Filler { offset: HEADER_BYTES as u64, head, end: front.offset }])?;
        archive.shared.note_forgotten(front.segment.first.saturating_sub(1));
    }
    Ok(has_deleted || !fronts.is_empty())
}

/// A cursor in an archive's oldest segment. It points at the first record to keep.
struct Front {
    segment: Arc<ArchiveSegment>,
    file: File,
    length: u64,
    later_ms: u64,
    first: RecordHeader,
    offset: u64,
    head: RecordHeader,
    /// The disk space of the records before the cursor, in bytes.
    passed: u64,
    is_at_end: bool,
}

impl Front {
    /// `None` if the archive has no segment, or if its oldest segment is damaged.
    fn of(archive: &Archive) -> io::Result<Option<Front>> {
        let view = archive.shared.view();
        let oldest = view.segments.first().filter(|segment| archive.shared.damage_of(&segment.path).is_none());
        let Some((segment, summary)) = oldest.and_then(|segment| Some((Arc::clone(segment), segment.summary()?))) else {
            return Ok(None);
        };
        let (file, offset) = (File::open(&segment.path)?, HEADER_BYTES as u64);
        let head = segment.head(&file, offset)?;
        let (length, later_ms) = (summary.bytes, archive.later_ms().unwrap_or(u64::MAX));
        Ok(Some(Front { segment, file, length, later_ms, first: head.clone(), offset, head, passed: 0, is_at_end: false }))
    }

    fn time_ms(&self) -> u64 {
        self.head.time_ms.min(self.later_ms)
    }

    /// Advances to the next record. Returns false at the last record of the segment.
    fn pass(&mut self) -> io::Result<bool> {
        let bytes = self.head.whole_bytes();
        if self.offset + bytes >= self.length {
            return Ok(false);
        }
        // A wiped body may still take space, because older versions wiped by writing zeros. A record of `NOBODY` stands for
        // records that are already evicted. It always counts as freed, so that each eviction makes progress.
        let is_freed = || self.head.owner == NOBODY || self.file.is_hole(self.offset + bytes / 2);
        let is_hole = self.head.wiped && bytes >= HOLE_BYTES_MIN && is_freed();
        self.head = self.segment.head(&self.file, self.offset + bytes)?;
        self.offset += bytes;
        self.passed += if is_hole { 0 } else { bytes };
        Ok(true)
    }
}

impl Archive {
    /// The oldest segment's newest timestamp and its bytes on disk. `None` unless a later segment exists.
    fn oldest_closed(&self) -> Option<(u64, u64)> {
        let view = self.shared.view();
        let [oldest, _, ..] = &view.segments[..] else { return None };
        let newest_ms = oldest.summary().map(|summary| summary.newest_ms);
        Some((newest_ms.into_iter().chain(self.later_ms()).min().unwrap_or(0), oldest.disk_bytes()))
    }

    /// The earliest timestamp in all segments but the oldest. Eviction caps the oldest segment's timestamps at this value,
    /// because a wrong clock may have set them.
    fn later_ms(&self) -> Option<u64> {
        self.shared.view().segments.iter().skip(1).filter_map(|segment| Some(segment.summary()?.oldest_ms)).min()
    }
}
