//! Finds the records of a room or account that share a time. Reads only the segments' indexes.

use std::io;

use crate::damage::Damage;
use crate::imported::IMPORTED;
use crate::index::SegmentSummary;
use crate::reader::ArchiveReader;
use crate::shared::SegmentsSnapshot;

impl ArchiveReader {
    /// The log indexes of the first `max` records of `owner` that are dated `time_ms`.
    ///
    /// The search assumes that the owner's times ascend within a segment. It skips missing and lost segments, so that they fail
    /// only the queries that read them.
    pub fn indexes_at(&self, owner: u64, time_ms: u64, max: usize) -> Result<Vec<u64>, Damage> {
        self.read(|view| indexes_at(view, owner, time_ms, max))
    }
}

fn indexes_at(view: &SegmentsSnapshot, owner: u64, time_ms: u64, max: usize) -> io::Result<Vec<u64>> {
    let has_time = |summary: SegmentSummary| (summary.oldest_ms..=summary.newest_ms).contains(&time_ms);
    let mut indexes = Vec::new();

    for segment in view.segments.iter().rev().filter(|segment| segment.summary().is_some_and(has_time)) {
        let mut own = Vec::new();
        let mut follows_import = false;
        segment.with_run(owner, |run| {
            let first = run.count_while(&|entry| entry.time_ms < time_ms)?;
            follows_import = first > 0 && run.entry(first - 1)?.part >= IMPORTED;

            for at in first..run.length() {
                let entry = run.entry(at)?;
                if entry.time_ms != time_ms || own.len() >= max {
                    break;
                }
                own.push(entry.index);
            }
            Ok(())
        })?;

        indexes.splice(..0, own);
        indexes.truncate(max);

        // An import beside live messages gives each segment a span of years. Its own times ascend, so earlier segments have no tie.
        if follows_import {
            break;
        }
    }
    Ok(indexes)
}
