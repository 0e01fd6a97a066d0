//! Finds and reads the archive records that match a query.

use std::io;
use std::sync::Arc;

use crate::disk::File;
use crate::index::IndexEntry;
use crate::segment::{ArchiveSegment, Index};
use crate::shared::{SegmentsSnapshot, SharedArchive};
use crate::{Position, Record, RecordPage, RecordQuery};

impl RecordQuery {
    pub(crate) fn has_time(&self, time_ms: u64) -> bool {
        self.start_ms.is_none_or(|start| time_ms >= start) && self.end_ms.is_none_or(|end| time_ms <= end)
    }
}

/// A record that matches the query, and has not been read yet.
struct Hit {
    /// The position of the record's segment in `SegmentsSnapshot::segments`.
    segment: usize,
    entry: IndexEntry,
}

pub fn page(shared: &SharedArchive, view: &SegmentsSnapshot, query: &RecordQuery) -> io::Result<RecordPage> {
    let missing = shared.missing().filter(|missing| query.after.is_none_or(|after| after < (missing.upto, u32::MAX)));
    let Some(missing) = missing else { return page_of_whole(view, query) };
    // The query's range overlaps a possible gap in this replica's archive, which ends at `missing.upto`. The query succeeds only
    // if it pages backwards and fills its page before reaching the gap.
    let after = RecordQuery { after: Some((missing.upto, u32::MAX)), ..query.clone() };
    let page = if query.backwards { page_of_whole(view, &after)? } else { RecordPage::default() };
    if page.records.len() < query.max || !query.backwards {
        return Err(missing.damage.clone().into());
    }
    Ok(RecordPage { complete: false, ..page })
}

fn page_of_whole(view: &SegmentsSnapshot, query: &RecordQuery) -> io::Result<RecordPage> {
    let (mut hits, complete) = find(view, query)?;
    if query.backwards {
        hits.reverse();
    }
    Ok(RecordPage { records: read(view, query.owner, &hits)?, complete })
}

/// Finds the records of one page, in the query's direction. The returned bool is true if no further records match.
fn find(view: &SegmentsSnapshot, query: &RecordQuery) -> io::Result<(Vec<Hit>, bool)> {
    // Look for one extra record, to learn whether this is the last page.
    let wanted = query.max.saturating_add(1);
    let mut hits = Vec::new();
    // How many records of `query.owner` remain in the closed segments that the loop has yet to search.
    let mut left = view.closed.get(&query.owner).copied().unwrap_or(0);
    for step in 0..view.segments.len() {
        let at = if query.backwards { view.segments.len() - 1 - step } else { step };
        let segment = &view.segments[at];
        if hits.len() >= wanted || !segment.concerns(query) {
            continue;
        }
        match &segment.index {
            // This segment is damaged, but the page is already full, so return the page. The query for the next page will fail
            // instead.
            Index::Lost { .. } if hits.len() >= query.max => return Ok((hits, false)),
            Index::Stored(_) if left == 0 && !view.is_uncounted => continue,
            _ => {}
        }
        let selected = segment.select(query, wanted - hits.len())?;
        if !segment.is_open() {
            left = left.saturating_sub(u64::from(selected.run));
        }
        hits.extend(selected.entries.into_iter().map(|entry| Hit { segment: at, entry }));
    }
    let complete = hits.len() <= query.max;
    hits.truncate(query.max);
    Ok((hits, complete))
}

/// Reads the records at `hits`. Damage elsewhere in a segment does not matter, because each record has its own checksums.
fn read(view: &SegmentsSnapshot, owner: u64, hits: &[Hit]) -> io::Result<Vec<Record>> {
    let mut records = Vec::with_capacity(hits.len());
    for same_segment in hits.chunk_by(|one, next| one.segment == next.segment) {
        let segment = &view.segments[same_segment[0].segment];
        let entries = Vec::from_iter(same_segment.iter().map(|hit| hit.entry));
        records.extend(segment.read_all(&File::open(&segment.path)?, owner, &entries)?);
    }
    Ok(records)
}

/// Reads one record. Fails if this replica's archive may have a gap at or after `position`. The gap could hide a retraction of
/// this record.
pub fn get(shared: &SharedArchive, view: &SegmentsSnapshot, owner: u64, position: Position) -> io::Result<Option<Record>> {
    match shared.missing().filter(|missing| position.0 <= missing.upto) {
        Some(missing) => Err(missing.damage.clone().into()),
        None => find_record(view, owner, position),
    }
}

pub fn find_record(view: &SegmentsSnapshot, owner: u64, position: Position) -> io::Result<Option<Record>> {
    let Some((segment, entry)) = locate(view, owner, position)? else { return Ok(None) };
    segment.read(&File::open(&segment.path)?, owner, &entry).map(Some)
}

pub fn locate(view: &SegmentsSnapshot, owner: u64, position: Position) -> io::Result<Option<(Arc<ArchiveSegment>, IndexEntry)>> {
    let after = view.segments.partition_point(|segment| segment.first <= position.0);
    let Some(segment) = view.segments[..after].last().filter(|segment| segment.last() >= position) else { return Ok(None) };
    Ok(segment.find(owner, position)?.map(|entry| (Arc::clone(segment), entry)))
}
