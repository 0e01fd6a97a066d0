//! Reads the intact records in one copy of a segment, however damaged the rest is.

use std::io;
use std::path::Path;

use crate::SegmentInfo;
use crate::damage::Damage;
use crate::disk::{is_zero, read_readable};
use crate::filler::NOBODY;
use crate::record::{HEAD_BYTES, RecordHeader};
use crate::segment_file::{HEADER_BYTES, header};

/// A record with its stored header. Unlike a [`Record`](crate::Record), it knows the length of a wiped body, on which the
/// boundaries of segments depend.
#[derive(Debug, Clone)]
pub(crate) struct StoredRecord {
    pub head: RecordHeader,
    /// Empty if the record is wiped.
    pub body: Vec<u8>,
}

impl StoredRecord {
    /// Whether the record only fills the place of evicted ones. Older backups have such fillers without the `wiped` flag.
    pub fn is_evicted(&self) -> bool {
        self.head.owner == NOBODY && self.body.is_empty()
    }
}

/// The intact records in one copy of a segment.
#[derive(Debug, Default)]
pub struct SegmentCopy {
    pub(crate) records: Vec<StoredRecord>,
    /// The offset at which the first damage begins, or else the copy's length.
    intact_bytes: u64,
    /// Whether damage precedes an intact record. Damage at the very end may be just a torn write.
    pub(crate) has_hole: bool,
}

impl SegmentCopy {
    /// Parses the bytes of the segment that begins at the log index `first`.
    pub fn parse(bytes: &[u8], first: u64) -> Self {
        let mut copy = Self::default();
        if bytes.starts_with(&header(first)) {
            copy.intact_bytes = HEADER_BYTES as u64;
        }

        let mut previous_end = HEADER_BYTES;
        let mut offset = HEADER_BYTES;
        while offset + HEAD_BYTES <= bytes.len() {
            let Some(record) = record_at(bytes, first, offset) else {
                offset += 1;
                continue;
            };

            let end = offset + record.head.whole_bytes() as usize;
            if copy.intact_bytes == offset as u64 {
                copy.intact_bytes = end as u64;
            }
            copy.has_hole |= offset > previous_end;
            copy.records.push(record);
            previous_end = end;
            offset = end;
        }
        copy
    }

    /// A file that is gone has no records.
    pub(crate) fn read(path: &Path, first: u64) -> io::Result<Self> {
        Ok(Self::parse(&read_readable(path, 0, usize::MAX)?, first))
    }

    /// Whether intact records fill exactly `bytes`, the length that the segment should have.
    pub(crate) fn is_intact(&self, bytes: u64) -> bool {
        !self.records.is_empty() && self.intact_bytes == bytes
    }

    /// Whether this is an intact copy of the segment as it was listed. A merge may have moved its records since.
    pub fn is_all_of(&self, listed: &SegmentInfo) -> bool {
        self.is_intact(listed.bytes) && self.records.last().is_some_and(|record| record.head.index == listed.last)
    }

    /// Names the first unreadable byte of a copy that is not intact.
    pub(crate) fn damage(&self, path: &Path) -> Damage {
        Damage::new(path, self.intact_bytes, "a record is unreadable")
    }
}

/// A header's checksum covers its offset, so the copy of a header inside a message does not match.
fn record_at(bytes: &[u8], first: u64, offset: usize) -> Option<StoredRecord> {
    let (head, rest) = bytes[offset..].split_at_checked(HEAD_BYTES)?;
    // Among the millions of offsets in a zeroed range, the checksum could match by chance.
    if is_zero(head) {
        return None;
    }

    let head = RecordHeader::read(head, first, offset as u64).ok()?;
    let body = rest.get(..head.length as usize)?;
    head.check(body).ok()?;
    Some(StoredRecord { body: if head.wiped { Vec::new() } else { body.to_vec() }, head })
}
