//! A segment's index in memory. It is updated on each append, or rebuilt by scanning the segment's file.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use sha2::{Digest as _, Sha256};

use super::{IndexEntry, OwnerEntries, OwnerRange, SegmentSummary};
use crate::party::{Parties, PartyNames};
use crate::record::{HEAD_BYTES, RecordHeader, lasting};
use crate::segment_file::{HEADER_BYTES, Scan};

#[derive(Debug, Clone, Copy)]
pub struct LiveEntry {
    pub entry: IndexEntry,
    pub parties: Parties,
}

#[derive(Debug, Clone)]
pub struct Live {
    pub owners: BTreeMap<u64, Vec<LiveEntry>>,
    /// The segment's summary, except for its `hash` field. `summary()` fills that field from `heads`, the running digest of the
    /// record headers.
    summary: SegmentSummary,
    heads: Sha256,
    party_names: PartyNames,
}

impl Live {
    /// The index of an empty segment.
    pub fn new(party_names: PartyNames) -> Self {
        let summary = SegmentSummary { bytes: HEADER_BYTES as u64, ..SegmentSummary::default() };
        Self { owners: BTreeMap::new(), summary, heads: Sha256::new(), party_names }
    }

    pub fn add(&mut self, offset: u64, head: &RecordHeader, head_bytes: &[u8; HEAD_BYTES], body: &[u8]) {
        debug_assert!(offset >= self.bytes(), "the record at byte {offset} overlaps the previous one");
        debug_assert!(self.is_empty() || head.position() > self.last(), "record {:?} is out of order", head.position());

        let summary = &mut self.summary;
        if summary.records == 0 {
            (summary.first, summary.oldest_ms) = (head.position(), head.time_ms);
        }
        summary.last = head.position();
        summary.oldest_ms = summary.oldest_ms.min(head.time_ms);
        summary.newest_ms = summary.newest_ms.max(head.time_ms);
        summary.bytes = offset + head.whole_bytes();
        summary.records += 1;
        self.heads.update(lasting(head_bytes));
        // The cast is safe: the writer refuses to append at an offset above `u32::MAX`.
        let entry = IndexEntry { index: head.index, time_ms: head.time_ms, part: head.part, offset: offset as u32 };

        // After a power loss, a wiped record may still have its body.
        let names = if head.wiped { None } else { (self.party_names)(head.owner, body) };
        let parties = names.map_or(Parties::UNKNOWN, Parties::named);

        // Many owners have only one record in a segment.
        self.owners.entry(head.owner).or_insert_with(|| Vec::with_capacity(1)).push(LiveEntry { entry, parties });
    }

    pub fn erase_parties(&mut self, records: &OwnerRange) -> io::Result<()> {
        let Some(entries) = self.owners.get_mut(&records.owner) else { return Ok(()) };

        for at in entries.as_slice().places_of(&records.positions)? {
            entries[at as usize].parties = Parties::UNKNOWN;
        }
        Ok(())
    }

    pub fn summary(&self) -> SegmentSummary {
        SegmentSummary { hash: self.heads.clone().finalize().into(), ..self.summary.clone() }
    }

    pub fn is_empty(&self) -> bool {
        self.summary.records == 0
    }

    /// The offset at which the last indexed record ends.
    pub fn bytes(&self) -> u64 {
        self.summary.bytes
    }

    pub fn last(&self) -> (u64, u32) {
        self.summary.last
    }

    /// Indexes the segment up to its end or its first damage. Also returns the error that stopped the scan, if any.
    pub fn scan(path: &Path, first: u64, party_names: PartyNames) -> (Self, io::Result<()>) {
        let mut live = Self::new(party_names);
        let read = Scan::new(path, first).and_then(|mut scan| {
            while let Some(record) = scan.next()? {
                live.add(record.offset, &record.head, &record.head_bytes, &record.body);
            }
            Ok(())
        });
        (live, read)
    }

    /// Like [`scan`](Self::scan), but fails if the segment is damaged or empty.
    pub fn of_whole(path: &Path, first: u64, party_names: PartyNames) -> io::Result<Self> {
        let (live, read) = Self::scan(path, first, party_names);
        read?;
        if live.is_empty() {
            return Err(crate::Damage::new(path, HEADER_BYTES as u64, "the segment has no records").into());
        }
        Ok(live)
    }
}

impl OwnerEntries for &[LiveEntry] {
    fn length(&self) -> u32 {
        self.len() as u32
    }

    fn entry(&mut self, at: u32) -> io::Result<IndexEntry> {
        Ok(self[at as usize].entry)
    }

    #[inline]
    fn parties(&mut self, at: u32) -> io::Result<Parties> {
        Ok(self[at as usize].parties)
    }
}
