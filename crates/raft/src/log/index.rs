//! The in-memory index of the data in the segment files.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use conclave_segments::segment::Segment;

use super::op::{ENTRIES_AT, ENTRY_HEAD_BYTES, Op};
use super::span::{Gap, Span};

/// The index of the synced data in the segment files. Recovery builds it, and the writer updates it after each sync.
#[derive(Debug, Default)]
pub(super) struct Index {
    pub groups: BTreeMap<u32, Stored>,
    pub segments: BTreeMap<u64, Held>,
}

/// One group's data on disk.
#[derive(Debug, Default)]
pub(super) struct Stored {
    pub span: Span,
    pub slots: BTreeMap<u64, Bytes>,
    /// The file location of each of the group's entries, in index order.
    pub places: VecDeque<EntryLocation>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EntryLocation {
    pub segment: u64,
    /// The offset of the entry's header in the segment.
    pub offset: u32,
    /// The entry's length without its header.
    pub length: u32,
}

/// A segment, with the number and total size of the entries in it that the log still uses.
#[derive(Debug)]
pub(super) struct Held {
    pub segment: Arc<Segment>,
    pub entries: u64,
    pub bytes: u64,
}

impl EntryLocation {
    /// Marks an entry whose segment was deleted. It occurs only during recovery; an open log has no such entry.
    pub const GONE: Self = Self { segment: 0, offset: 0, length: 0 };

    /// The entry's length including its header.
    pub fn whole(&self) -> u32 {
        ENTRY_HEAD_BYTES + self.length
    }

    /// Whether `next` directly follows this entry in the same file.
    pub fn joins(&self, next: &Self) -> bool {
        self.segment == next.segment && self.offset + self.whole() == next.offset
    }
}

impl Held {
    fn take(&mut self, place: &EntryLocation) {
        self.entries += 1;
        self.bytes += u64::from(place.whole());
    }

    fn drop(&mut self, place: &EntryLocation) {
        self.entries -= 1;
        self.bytes -= u64::from(place.whole());
    }
}

impl Index {
    pub fn add_segment(&mut self, segment: Arc<Segment>) {
        self.segments.insert(segment.number, Held { segment, entries: 0, bytes: 0 });
    }

    /// Updates the index for `op`, which is stored at `offset` in `segment`. Fails if a group's log would get a gap.
    pub fn apply(&mut self, op: &Op, segment: u64, offset: u32) -> Result<(), Gap> {
        match op {
            Op::Append { group, first, entries } => self.append(*group, *first, places(entries, segment, offset))?,
            Op::Copy { group, first, entries } => self.copy(*group, *first, places(entries, segment, offset))?,
            Op::Truncate { group, from } => {
                let stored = self.groups.entry(*group).or_default();
                stored.span.truncate(*from);
                let dropped = stored.places.split_off(stored.span.len() as usize);
                self.release(dropped);
            }
            Op::Purge { group, upto, note } => self.purge(*group, *upto, note.clone())?,
            Op::Set { group, slot, value } => {
                self.groups.entry(*group).or_default().slots.insert(*slot, value.clone());
            }
            Op::Forget { group } => {
                let dropped = self.groups.remove(group).unwrap_or_default();
                self.release(dropped.places);
            }
            Op::Span { group, span } => {
                let places = vec![EntryLocation::GONE; span.len() as usize].into();
                self.groups.insert(*group, Stored { span: span.clone(), slots: BTreeMap::new(), places });
            }
        }

        if let Some(Stored { span, places, .. }) = self.groups.get(&op.group()) {
            debug_assert!(span.is_valid(), "{span:?}");
            debug_assert_eq!(places.len() as u64, span.len(), "each entry has one location");
        }
        Ok(())
    }

    /// The ops with which a new segment begins: every group's current index range and key-value slots.
    pub fn start(&self) -> Vec<Op> {
        let spans = self.groups.iter().map(|(group, stored)| Op::Span { group: *group, span: stored.span.clone() });
        let slots = |(group, stored): (&u32, &Stored)| {
            let group = *group;
            stored.slots.iter().map(move |(slot, value)| Op::Set { group, slot: *slot, value: value.clone() }).collect::<Vec<_>>()
        };
        spans.chain(self.groups.iter().flat_map(slots)).collect()
    }

    pub fn place(&self, group: u32, index: u64) -> Option<EntryLocation> {
        let stored = self.groups.get(&group)?;
        stored.places.get(index.checked_sub(stored.span.first)? as usize).copied()
    }

    /// The group and index of the first entry whose segment is missing.
    pub fn first_gone(&self) -> Option<(u32, u64)> {
        self.groups.iter().find_map(|(group, stored)| {
            let at = stored.places.iter().position(|place| *place == EntryLocation::GONE)?;
            Some((*group, stored.span.first + at as u64))
        })
    }

    /// The total size of the entries that the log still uses, including their headers.
    pub fn live_bytes(&self) -> u64 {
        self.segments.values().map(|held| held.bytes).sum()
    }

    pub fn disk_bytes(&self) -> u64 {
        self.segments.values().map(|held| held.segment.size).sum()
    }

    fn append(&mut self, group: u32, first: u64, places: Vec<EntryLocation>) -> Result<(), Gap> {
        let stored = self.groups.entry(group).or_default();
        stored.span.append(first, places.len() as u64)?;
        if let Some(held) = places.first().and_then(|place| self.segments.get_mut(&place.segment)) {
            places.iter().for_each(|place| held.take(place));
        }
        stored.places.extend(places);
        Ok(())
    }

    fn copy(&mut self, group: u32, first: u64, places: Vec<EntryLocation>) -> Result<(), Gap> {
        let stored = self.groups.entry(group).or_default();
        let mut moved = Vec::with_capacity(places.len());
        for (index, place) in (first..).zip(places) {
            let at = index.checked_sub(stored.span.first).and_then(|at| stored.places.get_mut(at as usize));
            let at = at.ok_or(Gap { index, expected: stored.span.first })?;
            moved.push(std::mem::replace(at, place));
            if let Some(held) = self.segments.get_mut(&place.segment) {
                held.take(&place);
            }
        }
        self.release(moved);
        Ok(())
    }

    fn purge(&mut self, group: u32, upto: u64, note: Bytes) -> Result<(), Gap> {
        let stored = self.groups.entry(group).or_default();
        let before = stored.span.first;
        if stored.span.purge(upto, note)? {
            let count = (stored.span.first - before).min(stored.places.len() as u64) as usize;
            let dropped: Vec<_> = stored.places.drain(..count).collect();
            self.release(dropped);
        }
        Ok(())
    }

    fn release(&mut self, places: impl IntoIterator<Item = EntryLocation>) {
        for place in places {
            if let Some(held) = self.segments.get_mut(&place.segment) {
                held.drop(&place);
            }
        }
    }
}

/// Computes where each of `entries` is stored, given that the `Op` containing them begins at `offset` in `segment`.
fn places(entries: &[Bytes], segment: u64, offset: u32) -> Vec<EntryLocation> {
    let mut offset = offset + ENTRIES_AT;
    let place = |entry: &Bytes| {
        let place = EntryLocation { segment, offset, length: entry.len() as u32 };
        offset += place.whole();
        place
    };
    entries.iter().map(place).collect()
}
