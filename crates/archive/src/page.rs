//! How a query finds its page.

use std::io;
use std::sync::Arc;

use crate::disk::File;
use crate::index::Entry;
use crate::segment::{Index, Segment};
use crate::shared::{Shared, View};
use crate::{Page, Position, Query, Record};

impl Query {
    pub(crate) fn has_time(&self, time_ms: u64) -> bool {
        self.start_ms.is_none_or(|start| time_ms >= start) && self.end_ms.is_none_or(|end| time_ms <= end)
    }
}

/// A record of the page, before it is read.
struct Hit {
    /// The place of its segment in the view.
    segment: usize,
    entry: Entry,
}

pub fn page(shared: &Shared, view: &View, query: &Query) -> io::Result<Page> {
    let missing = shared.missing().filter(|missing| query.after.is_none_or(|after| after < (missing.upto, u32::MAX)));
    let Some(missing) = missing else { return page_of_whole(view, query) };
    // Only what is behind the gap is sure to be whole.
    let behind = Query { after: Some((missing.upto, u32::MAX)), ..query.clone() };
    let page = if query.backwards { page_of_whole(view, &behind)? } else { Page::default() };
    if page.records.len() < query.max || !query.backwards {
        return Err(missing.damage.clone().into());
    }
    Ok(Page { complete: false, ..page })
}

fn page_of_whole(view: &View, query: &Query) -> io::Result<Page> {
    let (mut hits, complete) = find(view, query)?;
    if query.backwards {
        hits.reverse();
    }
    Ok(Page { records: read(view, query.owner, &hits)?, complete })
}

/// The records of the page in the direction of the query, and whether there are no more.
fn find(view: &View, query: &Query) -> io::Result<(Vec<Hit>, bool)> {
    // One more than the page takes tells that there are more.
    let wanted = query.max.saturating_add(1);
    let mut hits = Vec::new();
    // The owner's records in closed segments that were not met yet.
    let mut left = view.closed.get(&query.owner).copied().unwrap_or(0);
    for step in 0..view.segments.len() {
        let at = if query.backwards { view.segments.len() - 1 - step } else { step };
        let segment = &view.segments[at];
        if hits.len() >= wanted || !segment.concerns(query) {
            continue;
        }
        match &segment.index {
            // The page is full. The next one will touch the damage.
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

/// Each record has its own checksums, so damage elsewhere in its segment does not keep it from being read.
fn read(view: &View, owner: u64, hits: &[Hit]) -> io::Result<Vec<Record>> {
    let mut records = Vec::with_capacity(hits.len());
    for same_segment in hits.chunk_by(|one, next| one.segment == next.segment) {
        let segment = &view.segments[same_segment[0].segment];
        let file = File::open(&segment.path)?;
        for hit in same_segment {
            records.push(segment.read(&file, owner, &hit.entry)?);
        }
    }
    Ok(records)
}

/// A record from before a gap is refused even if it is here: a record in the gap may have wiped it.
pub fn get(shared: &Shared, view: &View, owner: u64, position: Position) -> io::Result<Option<Record>> {
    match shared.missing().filter(|missing| position.0 <= missing.upto) {
        Some(missing) => Err(missing.damage.clone().into()),
        None => find_record(view, owner, position),
    }
}

pub fn find_record(view: &View, owner: u64, position: Position) -> io::Result<Option<Record>> {
    let Some((segment, entry)) = locate(view, owner, position)? else { return Ok(None) };
    segment.read(&File::open(&segment.path)?, owner, &entry).map(Some)
}

pub fn locate(view: &View, owner: u64, position: Position) -> io::Result<Option<(Arc<Segment>, Entry)>> {
    let behind = view.segments.partition_point(|segment| segment.first <= position.0);
    let Some(segment) = view.segments[..behind].last().filter(|segment| segment.last() >= position) else { return Ok(None) };
    Ok(segment.find(owner, position)?.map(|entry| (Arc::clone(segment), entry)))
}
