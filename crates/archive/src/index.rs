//! A segment's index, which locates the records of each room or account. The open segment has its index in memory; a closed
//! segment has it in a file.

mod filter;
pub mod live;
mod party_column;
pub mod stored;

use std::io;
use std::ops::{Range, RangeInclusive};

use crate::Position;
use crate::party::{Parties, Party};

/// An entry of a segment's index: a record's file offset, and the fields that a query can filter on without reading the record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IndexEntry {
    pub index: u64,
    pub time_ms: u64,
    pub part: u32,
    pub offset: u32,
}

impl IndexEntry {
    pub fn position(&self) -> Position {
        (self.index, self.part)
    }
}

/// A summary of a segment's records: their range of positions and times, their size and their hash.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SegmentSummary {
    pub first: Position,
    pub last: Position,
    pub oldest_ms: u64,
    pub newest_ms: u64,
    /// The length of the segment's file.
    pub bytes: u64,
    pub records: u32,
    /// SHA-256 of all record headers, without their checksums and `wiped` flags. It is equal on all replicas.
    pub hash: [u8; 32],
}

/// The records of one room or account in a range of positions.
pub struct OwnerRange {
    pub owner: u64,
    pub positions: RangeInclusive<Position>,
}

/// The index entries of one room or account in one segment, in log order.
pub trait OwnerEntries {
    fn length(&self) -> u32;
    fn entry(&mut self, at: u32) -> io::Result<IndexEntry>;
    fn parties(&mut self, at: u32) -> io::Result<Parties>;

    /// Announces that the caller will ask for these entries, so that one read can fetch them all.
    fn read_ahead(&mut self, _places: Range<u32>) -> io::Result<()> {
        Ok(())
    }

    /// Takes entries off one end of `places` until one may have `party`, and returns that one.
    fn take_next(&mut self, places: &mut Range<u32>, party: Option<Party>, backwards: bool) -> io::Result<Option<u32>> {
        let mut next = || if backwards { places.next_back() } else { places.next() };
        let Some(party) = party else { return Ok(next()) };

        while let Some(at) = next() {
            if self.parties(at)?.may_have(party) {
                return Ok(Some(at));
            }
        }
        Ok(None)
    }

    /// The entries with these positions.
    fn places_of(&mut self, positions: &RangeInclusive<Position>) -> io::Result<Range<u32>> {
        let start = self.count_while(&|entry| entry.position() < *positions.start())?;
        let end = self.count_while(&|entry| entry.position() <= *positions.end())?;
        Ok(start..end)
    }

    /// Counts the entries before the first one for which `holds` is false, by binary search.
    fn count_while(&mut self, holds: &dyn Fn(&IndexEntry) -> bool) -> io::Result<u32> {
        let (mut low, mut high) = (0, self.length());
        while low < high {
            let middle = low + (high - low) / 2;
            if holds(&self.entry(middle)?) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        Ok(low)
    }
}
