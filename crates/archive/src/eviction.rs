//! Frees disk space by evicting the oldest records across several archives.

use std::io;
use std::sync::Arc;

use crate::archive::{Archive, DAY_MS, day_of};
use crate::disk::{BLOCK_BYTES, File};
use crate::filler::{Filler, NOBODY};
use crate::imported::IMPORTED;
use crate::index::SegmentSummary;
use crate::record::RecordHeader;
use crate::segment::ArchiveSegment;
use crate::segment_file::HEADER_BYTES;

/// The maximum number of records that one eviction step reads, so that it does not block the archive's writer for long.
const STEP_RECORDS_MAX: usize = 100_000;

/// The smallest hole worth punching into a segment file. A smaller one may not cover a whole file system block, and would then
/// free no space.
const HOLE_BYTES_MIN: u64 = 2 * BLOCK_BYTES;

/// Evicts the oldest records, as one step towards freeing `bytes` of disk space. Returns whether it deleted anything.
///
/// Within one day, the order is not exact. The oldest closed segment is deleted whole if its size is at most `bytes`. Other
/// archives may then still have older records of that day.
pub fn evict(archives: &mut [&mut Archive], bytes: u64, now_ms: u64) -> io::Result<bool> {
    let closed = archives.iter().enumerate().filter_map(|(at, archive)| Some((archive.oldest_closed()?, at)));
    match closed.min() {
        Some(((newest_ms, size), at)) if size <= bytes => {
            archives[at].forget_oldest(1)?;
            // Now delete the segments of earlier days from all archives. This includes open segments, which an idle shard can
            // keep for days. `min(now_ms)` protects today's segments if `newest_ms` lies in the future.
            archives
                .iter_mut()
                .try_for_each(|archive| archive.forget_before(day_of(newest_ms.min(now_ms)) * DAY_MS).map(drop))?;
            Ok(true)
        }
        _ => trim(archives, bytes),
    }
}

/// Evicts about `bytes` of records from the archives' oldest segments, oldest record first. Returns whether it deleted any.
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
        archive.raise_floor(front.passed_index)?;
        archive.write_fillers(&front.segment, &[Filler { offset: HEADER_BYTES as u64, head, end: front.offset }])?;
    }
    Ok(has_deleted || !fronts.is_empty())
}

/// An eviction cursor in an archive's oldest segment. It points at the first record that is not to be evicted.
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
    /// The log index of the record before the cursor.
    passed_index: u64,
    is_at_end: bool,
}

impl Front {
    /// A cursor at the start of the archive's oldest segment; `None` if there is no segment, or the oldest one is damaged.
    fn of(archive: &Archive) -> io::Result<Option<Front>> {
        let view = archive.shared.view();
        let oldest = view.segments.first().filter(|segment| archive.shared.damage_of(&segment.path).is_none());
        let Some((segment, summary)) = oldest.and_then(|segment| Some((Arc::clone(segment), segment.summary()?))) else {
            return Ok(None);
        };
        let (file, offset) = (File::open(&segment.path)?, HEADER_BYTES as u64);
        let head = segment.head(&file, offset)?;
        let (length, later_ms) = (summary.bytes, archive.later_ms().unwrap_or(u64::MAX));
        Ok(Some(Front {
            segment,
            file,
            length,
            later_ms,
            first: head.clone(),
            offset,
            head,
            passed: 0,
            passed_index: 0,
            is_at_end: false,
        }))
    }

    fn time_ms(&self) -> u64 {
        self.head.time_ms.min(self.later_ms)
    }

    /// Advances the cursor to the next record. Returns false, without advancing, if it is at the segment's last record.
    fn pass(&mut self) -> io::Result<bool> {
        let bytes = self.head.whole_bytes();
        if self.offset + bytes >= self.length {
            return Ok(false);
        }
        // Count the record's bytes only if they still take disk space. A wiped record may still do so, because older versions
        // wrote zeros instead of punching a hole. So ask the file system.
        //
        // A record owned by `NOBODY` is a placeholder for records that are already evicted. Treat it as free, or eviction could
        // count the same bytes again and make no progress.
        let is_freed = || self.head.owner == NOBODY || self.file.is_hole(self.offset + bytes / 2);
        let is_hole = self.head.wiped && bytes >= HOLE_BYTES_MIN && is_freed();
        let next = self.segment.head(&self.file, self.offset + bytes)?;
        self.passed_index = std::mem::replace(&mut self.head, next).index;
        self.offset += bytes;
        self.passed += if is_hole { 0 } else { bytes };
        Ok(true)
    }
}

impl Archive {
    /// The newest timestamp in the oldest segment, and that segment's size on disk. `None` if the archive has fewer than two
    /// segments.
    fn oldest_closed(&self) -> Option<(u64, u64)> {
        let view = self.shared.view();
        let [oldest, _, ..] = &view.segments[..] else { return None };
        let newest_ms = oldest.summary().map(|summary| summary.newest_ms);
        Some((newest_ms.into_iter().chain(self.later_ms()).min().unwrap_or(0), oldest.disk_bytes()))
    }

    /// The earliest timestamp in all segments except the oldest; `None` if none is known. Eviction caps the oldest segment's
    /// timestamps at this value, because only a wrong clock can produce later ones.
    fn later_ms(&self) -> Option<u64> {
        // Imported records are old without any wrong clock. A segment that begins with another record is of that record's day.
        let time = |summary: SegmentSummary| {
            (summary.first.1 < IMPORTED).then(|| summary.oldest_ms.max(day_of(summary.newest_ms) * DAY_MS))
        };
        self.shared.view().segments.iter().skip(1).filter_map(|segment| time(segment.summary()?)).min()
    }
}
