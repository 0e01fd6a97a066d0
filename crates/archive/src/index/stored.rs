//! The index file of a closed segment. It is derived from the segment, so a corrupt index is rebuilt.
//! An *owner* is the room or account that a record belongs to.
//!
//! ```text
//! magic 8 | version u32 | checksum u32 | summary | hash of the record headers 32
//! for each owner, ascending:   owner u64 | its first entry u32 | its entries u32 | checksum u32
//! for each record, by owner:   index u64 | time u64 | part u32 | offset u32 | checksum u32
//! for each 1024 of those:      their parties, each 2 × u16 | checksum u32
//! ```
//! Each row has its own checksum, so that a query can verify just the rows that it reads. A row's checksum is seeded with the
//! header's checksum and the row's number.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::filter::OwnerFilter;
use super::live::Live;
use super::party_column::{PartyBlock, PartyColumn};
use super::{IndexEntry, OwnerEntries, OwnerRange, SegmentSummary};
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::party::Parties;
use crate::record::{long, word};

const MAGIC: &[u8; 8] = b"archidx\n";

/// The version of the index format. An index file of an unknown version is rebuilt.
const VERSION: u32 = 2;

/// The format that ends before the parties. It stays in use until a scrub rebuilds it, so a start reads no segment for it.
const VERSION_WITHOUT_PARTIES: u32 = 1;

const HEADER_BYTES: usize = 104;
const OWNER_BYTES: usize = 20;
const ENTRY_BYTES: usize = 28;

/// An entry without its checksum.
const ENTRY_FIELDS_BYTES: usize = ENTRY_BYTES - 4;

/// How many bytes of the index a query reads at once. This covers the rows for one page of results.
const WINDOW_BYTES: usize = 4096;

/// The most entries that a query reads ahead. This bounds its buffer to 224 KiB.
const READ_AHEAD_ENTRIES_MAX: usize = 8192;

#[derive(Debug, Clone)]
pub struct Stored {
    path: PathBuf,
    pub summary: SegmentSummary,
    owners: u32,
    filter: OwnerFilter,
    /// The header's checksum, which seeds the checksum of each row.
    seed: u32,
    has_parties: bool,
}

impl Stored {
    /// Writes the index of a segment that has closed. The caller syncs the directory.
    pub fn write(path: &Path, live: &Live) -> io::Result<Self> {
        debug_assert!(!live.is_empty(), "a closed segment has a record");

        let (stored, bytes) = Self::of(path, live);
        disk::replace(path, &bytes)?;
        Ok(stored)
    }

    /// Whether the index file holds exactly the bytes that the in-memory index `live` encodes to.
    pub fn is_of(&self, live: &Live) -> bool {
        let (_, expected) = Self::of(&self.path, live);
        File::open(&self.path).and_then(|file| file.read(0, expected.len() + 1)).is_ok_and(|found| found == expected)
    }

    fn of(path: &Path, live: &Live) -> (Self, Vec<u8>) {
        let filter = OwnerFilter::of(live.owners.keys().copied());
        let owners = live.owners.len() as u32;
        let mut stored = Self { path: path.to_owned(), summary: live.summary(), owners, filter, seed: 0, has_parties: true };
        let (mut bytes, seed) = stored.header();
        stored.seed = seed;

        let mut first = 0_u32;
        for (number, (owner, entries)) in (0..).zip(&live.owners) {
            let count = entries.len() as u32;
            push_row(&mut bytes, seed, number, &[&owner.to_le_bytes(), &first.to_le_bytes(), &count.to_le_bytes()]);
            first += count;
        }
        for (number, live_entry) in (u64::from(stored.owners)..).zip(live.owners.values().flatten()) {
            let IndexEntry { index, time_ms, part, offset } = live_entry.entry;
            let fields: [&[u8]; 4] = [&index.to_le_bytes(), &time_ms.to_le_bytes(), &part.to_le_bytes(), &offset.to_le_bytes()];
            push_row(&mut bytes, seed, number, &fields);
        }

        let parties = Vec::from_iter(live.owners.values().flatten().map(|entry| entry.parties.0));
        bytes.extend(stored.party_column().encode(&parties));

        debug_assert_eq!(first, stored.summary.records, "each record has one owner");
        debug_assert_eq!(bytes.len() as u64, stored.file_bytes(), "a reader computes the length from the header");
        (stored, bytes)
    }

    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let bytes = file.read(0, HEADER_BYTES)?;
        let bad = |what: &str| Err(Damage::new(path, 0, what).into());
        if bytes.len() < HEADER_BYTES || bytes[..8] != *MAGIC || word(&bytes, 12) != seed(&bytes) {
            return bad("invalid index header");
        }
        let has_parties = match word(&bytes, 8) {
            VERSION => true,
            VERSION_WITHOUT_PARTIES => false,
            _ => return bad("unknown format version in the index header"),
        };

        let summary = SegmentSummary {
            first: (long(&bytes, 16), word(&bytes, 24)),
            last: (long(&bytes, 28), word(&bytes, 36)),
            oldest_ms: long(&bytes, 40),
            newest_ms: long(&bytes, 48),
            bytes: long(&bytes, 56),
            records: word(&bytes, 64),
            hash: std::array::from_fn(|at| bytes[72 + at]),
        };
        let filter = OwnerFilter::default();
        let stored =
            Self { path: path.to_owned(), summary, owners: word(&bytes, 68), filter, seed: word(&bytes, 12), has_parties };
        if file.length()? != stored.file_bytes() {
            return bad("the file length does not match its header");
        }
        Ok(stored)
    }

    /// Verifies the table of owners, and builds the filter from it.
    pub fn with_filter(self) -> io::Result<Self> {
        let filter = OwnerFilter::of(self.owners()?.into_iter().map(|(owner, _)| owner));
        Ok(Self { filter, ..self })
    }

    pub fn may_have(&self, owner: u64) -> bool {
        self.filter.may_have(owner)
    }

    fn header(&self) -> (Vec<u8>, u32) {
        let SegmentSummary { first, last, oldest_ms, newest_ms, bytes: length, records, hash } = &self.summary;
        let mut bytes = Vec::with_capacity(self.file_bytes() as usize);
        bytes.extend_from_slice(MAGIC);
        bytes.extend_from_slice(&VERSION.to_le_bytes());
        bytes.extend_from_slice(&[0; 4]);
        for (index, part) in [first, last] {
            bytes.extend_from_slice(&index.to_le_bytes());
            bytes.extend_from_slice(&part.to_le_bytes());
        }
        [oldest_ms, newest_ms, length].iter().for_each(|number| bytes.extend_from_slice(&number.to_le_bytes()));
        [*records, self.owners].iter().for_each(|number| bytes.extend_from_slice(&number.to_le_bytes()));
        bytes.extend_from_slice(hash);
        let seed = seed(&bytes);
        bytes[12..16].copy_from_slice(&seed.to_le_bytes());
        (bytes, seed)
    }

    fn entry_offset(&self, at: u32) -> u64 {
        (HEADER_BYTES + self.owners as usize * OWNER_BYTES + at as usize * ENTRY_BYTES) as u64
    }

    fn party_column(&self) -> PartyColumn {
        let records = self.summary.records;
        PartyColumn { offset: self.entry_offset(records), records, seed: self.seed }
    }

    fn file_bytes(&self) -> u64 {
        if self.has_parties { self.party_column().end() } else { self.entry_offset(self.summary.records) }
    }

    /// Overwrites the parties of these records. Returns the file if it has changed, and the caller syncs it.
    pub fn erase_parties(&self, records: &[OwnerRange]) -> io::Result<Option<File>> {
        if !self.has_parties {
            return Ok(None);
        }

        let file = File::open_to_write(&self.path)?;
        let mut has_changed = false;
        for OwnerRange { owner, positions } in records {
            let Some(mut run) = self.run(*owner)? else { continue };
            let places = run.places_of(positions)?;
            has_changed |= self.party_column().erase(&file, run.first + places.start..run.first + places.end)?;
        }
        Ok(has_changed.then_some(file))
    }

    /// Each owner (a room or an account) that has records in the segment, with the number of its records.
    pub fn owners(&self) -> io::Result<Vec<(u64, u32)>> {
        let mut rows = Rows::open(self)?;
        (0..self.owners).map(|at| rows.owner(at).map(|owner| (owner.owner, owner.count))).collect()
    }

    /// For each record: its offset in the segment, and its owner (a room or an account).
    pub fn offsets(&self) -> io::Result<Vec<(u32, u64)>> {
        let mut all = StoredRun::new(Rows::open(self)?, 0, self.summary.records);
        let owners = self.owners()?.into_iter().flat_map(|(owner, count)| std::iter::repeat_n(owner, count as usize));
        (0..self.summary.records).zip(owners).map(|(at, owner)| Ok((all.entry(at)?.offset, owner))).collect()
    }

    /// The index entries for the records of `owner`, a room or an account; `None` if it has no records in the segment.
    pub fn run(&self, owner: u64) -> io::Result<Option<StoredRun<'_>>> {
        if !self.may_have(owner) {
            return Ok(None);
        }

        let mut rows = Rows::open(self)?;
        let (mut low, mut high) = (0, self.owners);
        while low < high {
            let middle = low + (high - low) / 2;
            let found = rows.owner(middle)?;
            match found.owner.cmp(&owner) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Greater => high = middle,
                std::cmp::Ordering::Equal => return Ok(Some(StoredRun::new(rows, found.first, found.count))),
            }
        }
        Ok(None)
    }
}

pub struct StoredRun<'a> {
    rows: Rows<'a>,
    first: u32,
    count: u32,
    /// The block that was read last.
    block: PartyBlock,
}

impl<'a> StoredRun<'a> {
    fn new(rows: Rows<'a>, first: u32, count: u32) -> Self {
        Self { rows, first, count, block: PartyBlock::default() }
    }

    /// `at` counts the entries of all owners.
    fn read_parties(&mut self, at: u32) -> io::Result<Parties> {
        if self.rows.index.has_parties {
            self.block = self.rows.index.party_column().read(&self.rows.file, at)?;
        }
        Ok(self.block.get(at).unwrap_or(Parties::UNKNOWN))
    }
}

impl OwnerEntries for StoredRun<'_> {
    fn length(&self) -> u32 {
        self.count
    }

    fn entry(&mut self, at: u32) -> io::Result<IndexEntry> {
        debug_assert!(at < self.count, "entry {at} belongs to another owner");

        let at = self.first + at;
        let number = u64::from(self.rows.index.owners) + u64::from(at);
        let row = self.rows.row(self.rows.index.entry_offset(at), ENTRY_BYTES, number)?;
        Ok(IndexEntry { index: long(row, 0), time_ms: long(row, 8), part: word(row, 16), offset: word(row, 20) })
    }

    #[inline]
    fn parties(&mut self, at: u32) -> io::Result<Parties> {
        let at = self.first + at;
        self.block.get(at).map_or_else(|| self.read_parties(at), Ok)
    }

    fn read_ahead(&mut self, places: Range<u32>) -> io::Result<()> {
        let offset = self.rows.index.entry_offset(self.first + places.start);
        let length = places.len().min(READ_AHEAD_ENTRIES_MAX) * ENTRY_BYTES;

        if length > 0 && !self.rows.has(offset, length) {
            self.rows.fetch(offset, length.max(WINDOW_BYTES))?;
        }
        Ok(())
    }
}

struct Owner {
    owner: u64,
    first: u32,
    count: u32,
}

/// Reads the rows of an index file, and caches the bytes around the row that it read last.
struct Rows<'a> {
    index: &'a Stored,
    file: File,
    window: Vec<u8>,
    window_at: u64,
}

impl<'a> Rows<'a> {
    fn open(index: &'a Stored) -> io::Result<Self> {
        Ok(Self { index, file: File::open(&index.path)?, window: Vec::new(), window_at: 0 })
    }

    fn owner(&mut self, at: u32) -> io::Result<Owner> {
        let offset = (HEADER_BYTES + at as usize * OWNER_BYTES) as u64;
        let row = self.row(offset, OWNER_BYTES, u64::from(at))?;
        let owner = Owner { owner: long(row, 0), first: word(row, 8), count: word(row, 12) };

        if owner.first.checked_add(owner.count).is_none_or(|end| end > self.index.summary.records) {
            return Err(Damage::new(&self.index.path, offset, "an index row refers to entries that do not exist").into());
        }
        Ok(owner)
    }

    fn has(&self, offset: u64, length: usize) -> bool {
        offset >= self.window_at && offset + length as u64 <= self.window_at + self.window.len() as u64
    }

    fn fetch(&mut self, offset: u64, length: usize) -> io::Result<()> {
        self.window = self.file.read(offset, length)?;
        self.window_at = offset;
        Ok(())
    }

    /// Reads a row of the index file, and verifies its checksum. Returns the row without the checksum.
    fn row(&mut self, offset: u64, length: usize, number: u64) -> io::Result<&[u8]> {
        if !self.has(offset, length) {
            // Buffer the bytes both before and after the row, because queries page in both directions.
            self.fetch(offset.saturating_sub(WINDOW_BYTES as u64 / 2), WINDOW_BYTES)?;
        }
        let at = (offset - self.window_at) as usize;
        let row = self.window.get(at..at + length);
        let (row, sum) = row.map(|row| row.split_at(length - 4)).unwrap_or_default();
        if row.is_empty() || word(sum, 0) != row_sum(self.index.seed, number, row) {
            return Err(Damage::new(&self.index.path, offset, "checksum mismatch in an index row").into());
        }
        Ok(row)
    }
}

fn push_row(bytes: &mut Vec<u8>, seed: u32, number: u64, fields: &[&[u8]]) {
    let start = bytes.len();
    fields.iter().for_each(|field| bytes.extend_from_slice(field));
    let sum = row_sum(seed, number, &bytes[start..]);
    bytes.extend_from_slice(&sum.to_le_bytes());
}

pub(super) fn row_sum(seed: u32, number: u64, row: &[u8]) -> u32 {
    let mut sum = crc32fast::Hasher::new_with_initial(seed);

    // A search verifies an entry for each record. Joined with its number, an entry is two whole blocks of the vector code.
    if row.len() == ENTRY_FIELDS_BYTES {
        let mut joined = [0; 8 + ENTRY_FIELDS_BYTES];
        joined[..8].copy_from_slice(&number.to_le_bytes());
        joined[8..].copy_from_slice(row);
        sum.update(&joined);
    } else {
        sum.update(&number.to_le_bytes());
        sum.update(row);
    }
    sum.finalize()
}

/// The header's checksum, computed over all its bytes except the checksum field.
fn seed(header: &[u8]) -> u32 {
    let mut sum = crc32fast::Hasher::new();
    sum.update(&header[..12]);
    sum.update(&header[16..]);
    sum.finalize()
}
