//! Lookups and reads within one segment.

use std::borrow::Cow;
use std::io;
use std::ops::{ControlFlow, Range};
use std::path::PathBuf;
use std::sync::RwLock;

use crate::damage::Damage;
use crate::disk::{BLOCK_BYTES, File};
use crate::index::live::{Live, LiveEntry};
use crate::index::stored::Stored;
use crate::index::{IndexEntry, OwnerEntries, SegmentSummary};
use crate::record::{HEAD_BYTES, RecordHeader};
use crate::shared::{reading, writing};
use crate::{Position, Record, RecordQuery, SegmentInfo, names};

/// How many bytes of a record's body are read together with its header. Most messages fit, and so need only one read.
const FIRST_READ_BYTES: usize = 1024;

/// Records share a read only if they begin in the same stretch of this many bytes. A larger read saves nothing more.
const SHARED_READ_BYTES: u32 = 64 * 1024;

const NOT_AS_INDEXED: &str = "the record at this offset does not match the index";

#[derive(Debug)]
pub struct ArchiveSegment {
    /// The log index of the segment's first record.
    pub first: u64,
    pub path: PathBuf,
    pub index: Index,
}

#[derive(Debug)]
pub enum Index {
    /// The in-memory index of the open segment.
    Live(RwLock<Live>),
    /// The index file of a closed segment.
    Stored(Stored),
    /// The segment is damaged and has no usable index file, so its content is unknown. No record has a log index above `last`.
    Lost { damage: Damage, last: u64 },
}

/// The entries of one segment's index that match a query: oldest first, or newest first for a backward query.
#[derive(Default)]
pub struct Selected {
    pub entries: Vec<IndexEntry>,
    /// How many records the queried room or account has in this segment, matching or not.
    pub run: u32,
}

/// A verified record. Its body stays in the buffer of the read if it fits, because a search drops most records.
pub struct RecordRef<'a> {
    head: RecordHeader,
    body: Cow<'a, [u8]>,
}

impl RecordRef<'_> {
    /// Empty if the record is wiped.
    pub fn body(&self) -> &[u8] {
        if self.head.wiped { &[] } else { &self.body }
    }

    pub fn into_record(self) -> Record {
        self.head.with(self.body.into_owned())
    }
}

impl ArchiveSegment {
    /// The summary from the segment's index; `None` if the index is lost.
    pub fn summary(&self) -> Option<SegmentSummary> {
        match &self.index {
            Index::Live(live) => Some(reading(live).summary()),
            Index::Stored(stored) => Some(stored.summary.clone()),
            Index::Lost { .. } => None,
        }
    }

    /// The segment's range of log indexes, its size and its hash; `None` if its index is lost.
    pub fn info(&self) -> Option<SegmentInfo> {
        let SegmentSummary { first: (first, _), last: (last, _), bytes, hash, .. } = self.summary()?;
        Some(SegmentInfo {
            name: names::segment_name(self.first),
            first,
            last,
            bytes,
            closed: !self.is_open(),
            hash,
            is_damaged: false,
        })
    }

    /// The `(index, part)` of the segment's first record. If the index file is lost, this is only a lower bound.
    pub fn begin(&self) -> Position {
        self.summary().map_or((self.first, 0), |summary| summary.first)
    }

    /// The `(index, part)` of the segment's last record. If the index file is lost, this is only an upper bound.
    pub fn last(&self) -> Position {
        match &self.index {
            Index::Live(live) => reading(live).last(),
            Index::Stored(stored) => stored.summary.last,
            Index::Lost { last, .. } => (*last, u32::MAX),
        }
    }

    pub fn is_open(&self) -> bool {
        matches!(self.index, Index::Live(_))
    }

    pub fn add(&self, offset: u64, head: &RecordHeader, head_bytes: &[u8; HEAD_BYTES], body: &[u8]) {
        if let Index::Live(live) = &self.index {
            writing(live).add(offset, head, head_bytes, body);
        }
    }

    /// The id of each room or account in this segment, with its number of records; `None` if the index is lost.
    pub fn owners(&self) -> io::Result<Option<Vec<(u64, u32)>>> {
        match &self.index {
            Index::Live(live) => {
                Ok(Some(reading(live).owners.iter().map(|(owner, entries)| (*owner, entries.len() as u32)).collect()))
            }
            Index::Stored(stored) => stored.owners().map(Some),
            Index::Lost { .. } => Ok(None),
        }
    }

    /// False only if the segment has no record of `owner`. Reads no file.
    pub fn may_have(&self, owner: u64) -> bool {
        match &self.index {
            Index::Stored(stored) => stored.may_have(owner),
            Index::Live(_) | Index::Lost { .. } => true,
        }
    }

    pub fn count(&self, owner: u64) -> io::Result<u32> {
        self.with_run(owner, |run| Ok(run.length()))
    }

    /// Whether this segment may hold records that match the query.
    pub fn concerns(&self, query: &RecordQuery) -> bool {
        let is_after = query.after.is_none_or(|after| self.last() > after);
        let is_before = query.before.is_none_or(|before| (self.first, 0) < before);
        let in_time = match &self.index {
            Index::Stored(Stored { summary, .. }) => {
                query.start_ms.is_none_or(|start| summary.newest_ms >= start)
                    && query.end_ms.is_none_or(|end| summary.oldest_ms <= end)
            }
            _ => true,
        };
        is_after && is_before && in_time
    }

    /// The first `max` index entries that match the query. They are newest first if `query.backwards` is set.
    pub fn select(&self, query: &RecordQuery, max: usize) -> io::Result<Selected> {
        self.with_run(query.owner, |run| {
            let mut places = places_within(run, query)?;
            let mut selected = Selected { entries: Vec::new(), run: run.length() };

            if query.party.is_none() {
                let count = places.len().min(max) as u32;
                let start = if query.backwards { places.end - count } else { places.start };
                run.read_ahead(start..start + count)?;
                selected.entries.reserve(count as usize);
            }

            while selected.entries.len() < max
                && let Some(at) = run.take_next(&mut places, query.party, query.backwards)?
            {
                let entry = run.entry(at)?;
                if query.has_time(entry.time_ms) {
                    selected.entries.push(entry);
                }
            }
            Ok(selected)
        })
    }

    pub fn find(&self, owner: u64, position: Position) -> io::Result<Option<IndexEntry>> {
        self.with_run(owner, |run| {
            let at = run.count_while(&|entry| entry.position() < position)?;
            let entry = if at < run.length() { Some(run.entry(at)?) } else { None };
            Ok(entry.filter(|entry| entry.position() == position))
        })
    }

    pub fn with_run<T>(&self, owner: u64, read: impl FnOnce(&mut dyn OwnerEntries) -> io::Result<T>) -> io::Result<T> {
        match &self.index {
            Index::Live(live) => read(&mut reading(live).owners.get(&owner).map(Vec::as_slice).unwrap_or_default()),
            Index::Stored(stored) => match stored.run(owner)? {
                Some(mut run) => read(&mut run),
                None => read(&mut <&[LiveEntry]>::default()),
            },
            Index::Lost { damage, .. } => Err(damage.clone().into()),
        }
    }

    /// Reads the record header at this offset.
    pub fn head(&self, file: &File, offset: u64) -> io::Result<RecordHeader> {
        let head = RecordHeader::read(&file.read(offset, HEAD_BYTES)?, self.first, offset);
        Ok(head.map_err(|what| Damage::new(&self.path, offset, what))?)
    }

    /// Reads the header that an index entry points to. Fails if another record is there, which a wipe must not erase.
    pub fn head_of(&self, file: &File, entry: &IndexEntry) -> io::Result<RecordHeader> {
        let offset = u64::from(entry.offset);
        let head = self.head(file, offset)?;
        if head.position() != entry.position() {
            return Err(Damage::new(&self.path, offset, NOT_AS_INDEXED).into());
        }
        Ok(head)
    }

    /// Reads and verifies the record that an index entry points to.
    pub fn read(&self, file: &File, owner: u64, entry: &IndexEntry) -> io::Result<Record> {
        let start = file.read(u64::from(entry.offset), HEAD_BYTES + FIRST_READ_BYTES)?;
        self.complete(file, owner, entry, &start).map(RecordRef::into_record)
    }

    /// Visits the records of `entries` until `visit` breaks. The entries are in the order of the file, or in the reverse.
    /// Neighbours share one read.
    pub fn visit(
        &self,
        owner: u64,
        entries: &[IndexEntry],
        mut visit: impl FnMut(RecordRef) -> ControlFlow<()>,
    ) -> io::Result<ControlFlow<()>> {
        let file = File::open(&self.path)?;
        let mut buffer = Vec::new();

        for neighbours in entries.chunk_by(are_neighbours) {
            let (one_end, other_end) = (neighbours[0].offset, neighbours[neighbours.len() - 1].offset);
            let first = one_end.min(other_end);
            let length = one_end.abs_diff(other_end) as usize + HEAD_BYTES + FIRST_READ_BYTES;

            // The buffer never shrinks, so that no byte of it is zeroed twice.
            buffer.resize(length.max(buffer.len()), 0);
            let read = file.read_into(u64::from(first), &mut buffer[..length])?;
            let bytes = &buffer[..read];

            for entry in neighbours {
                let start = bytes.get(entry.offset.wrapping_sub(first) as usize..).unwrap_or_default();
                if visit(self.complete(&file, owner, entry, start)?).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// `start` has bytes of the file from the entry's offset on. Reads the rest of the record, and verifies it.
    #[inline]
    fn complete<'a>(&self, file: &File, owner: u64, entry: &IndexEntry, start: &'a [u8]) -> io::Result<RecordRef<'a>> {
        let offset = u64::from(entry.offset);
        let damage = |what: &str| Damage::new(&self.path, offset, what);
        let head = RecordHeader::read(start, self.first, offset).map_err(damage)?;

        let length = head.length as usize;
        let mut body = Cow::Borrowed(&start[HEAD_BYTES..start.len().min(HEAD_BYTES + length)]);
        if length > body.len() {
            let rest = file.read(offset + (HEAD_BYTES + body.len()) as u64, length - body.len())?;
            body.to_mut().extend(rest);
        }

        head.check(&body).map_err(damage)?;
        if (head.owner, head.position()) != (owner, entry.position()) {
            return Err(damage(NOT_AS_INDEXED).into());
        }
        Ok(RecordRef { head, body })
    }
}

/// The entries of `run` between the query's `after` and `before`.
fn places_within(run: &mut dyn OwnerEntries, query: &RecordQuery) -> io::Result<Range<u32>> {
    let start = match query.after {
        Some(after) => run.count_while(&|entry| entry.position() <= after)?,
        None => 0,
    };
    let end = match query.before {
        Some(before) => run.count_while(&|entry| entry.position() < before)?,
        None => run.length(),
    };
    Ok(start..end.max(start))
}

/// No whole block lies between neighbours. So their common read meets no bad block that their own reads would miss.
fn are_neighbours(one: &IndexEntry, next: &IndexEntry) -> bool {
    let is_near = u64::from(one.offset.abs_diff(next.offset)) <= BLOCK_BYTES;
    is_near && one.offset / SHARED_READ_BYTES == next.offset / SHARED_READ_BYTES
}
