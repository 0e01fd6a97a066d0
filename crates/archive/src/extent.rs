//! Finds the newest records of a room or account, within an age limit and a count limit. Reads only the segments' indexes.

use std::io;

use crate::damage::Damage;
use crate::reader::ArchiveReader;
use crate::shared::SegmentsSnapshot;

/// The range of a room's or account's records that is within the limits on age and count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordExtent {
    /// The `(index, part)` of the newest record outside the age limit or the count limit. `None` if all records are within both
    /// limits.
    pub after: Option<(u64, u32)>,
    /// How many records are within the age and count limits; `None` if missing or damaged segments make that uncertain.
    pub count: Option<u64>,
}

impl ArchiveReader {
    /// Finds the newest `max` records of `owner`, a room or an account. Records from before `start_ms` are excluded.
    ///
    /// The search assumes that the owner's timestamps ascend. It tolerates segments dated after `now_ms`, which a wrong clock can produce.
    pub fn extent(&self, owner: u64, (start_ms, now_ms): (u64, u64), max: u64) -> Result<RecordExtent, Damage> {
        let is_whole = self.missing().is_none();
        let extent = self.read(|view| extent(view, owner, (start_ms, now_ms), max))?;
        Ok(RecordExtent { count: extent.count.filter(|_| is_whole), ..extent })
    }

    /// How many records of `owner` follow the log index `index`. The result is exact if [`RecordExtent::count`] is.
    pub fn count_after(&self, owner: u64, index: u64) -> Result<u64, Damage> {
        self.read(|view| {
            let mut count = view.count(owner);
            for segment in view.segments.iter().filter(|segment| segment.first <= index && segment.may_have(owner)) {
                let earlier = segment.with_run(owner, |run| run.count_while(&|entry| entry.index <= index))?;
                count = count.saturating_sub(earlier.into());
            }
            Ok(count)
        })
    }
}

fn extent(view: &SegmentsSnapshot, owner: u64, (start_ms, now_ms): (u64, u64), max: u64) -> io::Result<RecordExtent> {
    let (mut after, mut count) = (None, view.count(owner));
    // An import puts old records after the young ones of other owners.
    let last_old =
        view.segments.iter().rposition(|segment| segment.summary().is_some_and(|summary| summary.oldest_ms < start_ms));
    for (at, segment) in view.segments.iter().enumerate() {
        let Some(summary) = segment.summary() else { continue };
        if count <= max && (start_ms..=now_ms).contains(&summary.oldest_ms) {
            if Some(at) > last_old || segment.count(owner)? > 0 {
                break;
            }
            continue;
        }
        segment.with_run(owner, |run| {
            let too_many = u32::try_from(count.saturating_sub(max)).unwrap_or(u32::MAX).min(run.length());
            let beyond = run.count_while(&|entry| entry.time_ms < start_ms)?.max(too_many);
            if let Some(last) = beyond.checked_sub(1) {
                (after, count) = (Some(run.entry(last)?.position()), count.saturating_sub(beyond.into()));
            }
            Ok(())
        })?;
    }
    let is_counted = !view.is_uncounted && view.segments.last().is_none_or(|open| open.summary().is_some());
    Ok(RecordExtent { after, count: is_counted.then_some(count) })
}
