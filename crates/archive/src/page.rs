//! Finds and reads the archive records that match a query.

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::disk::File;
use crate::index::IndexEntry;
use crate::segment::{ArchiveSegment, Index, RecordRef};
use crate::shared::{SegmentsSnapshot, SharedArchive};
use crate::{Position, Record, RecordPage, RecordQuery};

impl RecordQuery {
    pub(crate) fn has_time(&self, time_ms: u64) -> bool {
        self.start_ms.is_none_or(|start| time_ms >= start) && self.end_ms.is_none_or(|end| time_ms <= end)
    }
}

/// The records of one page, in the query's direction. They have not been read yet.
#[derive(Default)]
struct Hits<'a> {
    by_segment: Vec<SegmentHits<'a>>,
    count: usize,
    /// Whether no further record matches.
    complete: bool,
}

struct SegmentHits<'a> {
    segment: &'a ArchiveSegment,
    entries: Vec<IndexEntry>,
}

/// Reads a page, and ends it early at `bytes_max` of bodies. Returns its last record in the query's direction, and of the others
/// those whose bodies pass `keep`. Damage elsewhere in a segment does not matter, because each record has its own checksums.
pub fn page(
    shared: &SharedArchive,
    view: &SegmentsSnapshot,
    query: &RecordQuery,
    bytes_max: usize,
    keep: impl Fn(&[u8]) -> bool,
) -> io::Result<RecordPage> {
    let hits = find_outside_gap(shared, view, query)?;

    let mut records = Vec::new();
    let mut unread = hits.count;
    let mut bytes = 0;
    let mut take = |record: RecordRef| {
        unread -= 1;
        bytes += record.body().len();

        let is_last = unread == 0 || bytes >= bytes_max;
        if is_last || keep(record.body()) {
            records.push(record.into_record());
        }
        if is_last { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };

    for SegmentHits { segment, entries } in hits.by_segment.iter().filter(|hits| !hits.entries.is_empty()) {
        if segment.visit(query.owner, entries, &mut take)?.is_break() {
            break;
        }
    }

    if query.backwards {
        records.reverse();
    }
    Ok(RecordPage { records, complete: hits.complete && unread == 0 })
}

fn find_outside_gap<'a>(shared: &SharedArchive, view: &'a SegmentsSnapshot, query: &RecordQuery) -> io::Result<Hits<'a>> {
    let missing = shared.missing().filter(|missing| query.after.is_none_or(|after| after < (missing.upto, u32::MAX)));
    let Some(missing) = missing else { return find(view, query) };
    // The query's range overlaps a possible gap in this replica's archive, which ends at `missing.upto`. The query succeeds only
    // if it pages backwards and fills its page before reaching the gap.
    let after = RecordQuery { after: Some((missing.upto, u32::MAX)), ..query.clone() };
    let hits = if query.backwards { find(view, &after)? } else { Hits::default() };
    if hits.count < query.max || !query.backwards {
        return Err(missing.damage.clone().into());
    }
    Ok(Hits { complete: false, ..hits })
}

fn find<'a>(view: &'a SegmentsSnapshot, query: &RecordQuery) -> io::Result<Hits<'a>> {
    let mut hits = Hits::default();
    // How many records of `query.owner` remain in the closed segments that the loop has yet to search.
    let mut left = view.closed.get(&query.owner).copied().unwrap_or(0);

    for step in 0..view.segments.len() {
        let at = if query.backwards { view.segments.len() - 1 - step } else { step };
        let segment = &view.segments[at];
        if !segment.concerns(query) {
            continue;
        }
        match &segment.index {
            // This segment is damaged, but the page is already full, so return the page. The query for the next page will fail
            // instead.
            Index::Lost { .. } if hits.count == query.max => return Ok(hits),
            Index::Stored(_) if left == 0 && !view.is_uncounted => continue,
            _ => {}
        }

        // Look for one extra record, to learn whether this is the last page.
        let space = query.max - hits.count;
        let mut selected = segment.select(query, space.saturating_add(1))?;
        if !segment.is_open() {
            left = left.saturating_sub(u64::from(selected.run));
        }

        let has_more = selected.entries.len() > space;
        selected.entries.truncate(space);
        hits.count += selected.entries.len();
        hits.by_segment.push(SegmentHits { segment, entries: selected.entries });
        if has_more {
            return Ok(hits);
        }
    }
    Ok(Hits { complete: true, ..hits })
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
