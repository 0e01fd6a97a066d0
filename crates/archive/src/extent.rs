//! The newest records of an owner, by age and by count. Only indexes are read for that.

use std::io;

use crate::damage::Damage;
use crate::reader::Reader;
use crate::shared::View;

/// The records of an owner that are within some limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extent {
    /// The position of the last record that is beyond the limits.
    pub after: Option<(u64, u32)>,
    /// How many records follow it. None if a gap or damage may hide some.
    pub count: Option<u64>,
}

impl Reader {
    /// The newest `max` records of an owner that are from `start_ms` or later. Their times must not go back, except
    /// after segments that a wrong clock has dated after `now_ms`.
    pub fn extent(&self, owner: u64, (start_ms, now_ms): (u64, u64), max: u64) -> Result<Extent, Damage> {
        let is_whole = self.missing().is_none();
        let extent = self.read(|view| extent(view, owner, (start_ms, now_ms), max))?;
        Ok(Extent { count: extent.count.filter(|_| is_whole), ..extent })
    }
}

fn extent(view: &View, owner: u64, (start_ms, now_ms): (u64, u64), max: u64) -> io::Result<Extent> {
    let (mut after, mut count) = (None, view.count(owner));
    for segment in &view.segments {
        let Some(summary) = segment.summary() else { continue };
        if count <= max && (start_ms..=now_ms).contains(&summary.oldest_ms) {
            break;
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
    Ok(Extent { after, count: is_counted.then_some(count) })
}
