//! The stored form of a record: a header, followed by the body.
//!
//! ```text
//! checksum u32 | wiped u32 | length u32 | body's checksum u32 | index u64 | time u64 | owner u64 | id hash u64 | part u32 | kind u8 | zeros 3
//! ```
//! The header's checksum is seeded with the segment and the offset, so a header is valid only where it was written. The checksum
//! excludes the `wiped` field, so it stays valid and equal on all replicas after a wipe.
//!
//! The archive cannot use the disk frames of `conclave-segments`. Their checksum covers the body, which a wipe overwrites, and
//! differs from node to node.

use crate::{Position, Record};

pub const HEAD_BYTES: usize = 56;

/// The maximum size of a record's body: four times the size of the largest log entry.
pub const BODY_BYTES_MAX: usize = 4 << 20;

/// The value of a header's `wiped` field while the body is intact.
const WHOLE: u32 = 0;

/// The value of a header's `wiped` field after a wipe. No single corrupt byte can turn [`WHOLE`] into this value.
pub const WIPED: [u8; 4] = *b"gone";

/// The offset of the `wiped` field in the header.
pub const WIPED_AT: u64 = 4;

/// The offset of the part of a record's header that a wipe does not change. That part is equal on all replicas.
const LASTING_AT: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordHeader {
    pub wiped: bool,
    pub length: u32,
    pub body_sum: u32,
    pub index: u64,
    pub part: u32,
    pub time_ms: u64,
    pub owner: u64,
    pub id_hash: u64,
    pub kind: u8,
}

impl RecordHeader {
    /// Builds the header for `record`. The caller must have checked that the body is at most [`BODY_BYTES_MAX`] long.
    pub fn of(record: &Record) -> Self {
        let Record { index, part, time_ms, owner, kind, id_hash, ref body } = *record;
        let (length, body_sum) = (body.len() as u32, crc32fast::hash(body));
        Self { wiped: false, length, body_sum, index, part, time_ms, owner, id_hash, kind }
    }

    pub fn position(&self) -> Position {
        (self.index, self.part)
    }

    /// The stored length of the record: header and body.
    pub fn whole_bytes(&self) -> u64 {
        HEAD_BYTES as u64 + u64::from(self.length)
    }

    pub fn write(&self, segment: u64, offset: u64) -> [u8; HEAD_BYTES] {
        let mut bytes = [0; HEAD_BYTES];
        if self.wiped {
            bytes[4..8].copy_from_slice(&WIPED);
        }
        bytes[8..12].copy_from_slice(&self.length.to_le_bytes());
        bytes[12..16].copy_from_slice(&self.body_sum.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.index.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.time_ms.to_le_bytes());
        bytes[32..40].copy_from_slice(&self.owner.to_le_bytes());
        bytes[40..48].copy_from_slice(&self.id_hash.to_le_bytes());
        bytes[48..52].copy_from_slice(&self.part.to_le_bytes());
        bytes[52] = self.kind;
        let sum = sum(&bytes, segment, offset);
        bytes[..4].copy_from_slice(&sum.to_le_bytes());
        bytes
    }

    pub fn read(bytes: &[u8], segment: u64, offset: u64) -> Result<Self, &'static str> {
        let bytes: &[u8; HEAD_BYTES] = bytes.first_chunk().ok_or("the file is truncated in a record header")?;
        if word(bytes, 0) != sum(bytes, segment, offset) {
            return Err("checksum mismatch in a record header");
        }
        let wiped = bytes[4..8] == WIPED;
        if !wiped && word(bytes, 4) != WHOLE {
            return Err("invalid wipe marker in a record header");
        }
        Ok(Self {
            wiped,
            length: word(bytes, 8),
            body_sum: word(bytes, 12),
            index: long(bytes, 16),
            part: word(bytes, 48),
            time_ms: long(bytes, 24),
            owner: long(bytes, 32),
            id_hash: long(bytes, 40),
            kind: bytes[52],
        })
    }

    /// Verifies the body's length and checksum. A wiped body may hold anything, because a power loss can interrupt the wipe.
    pub fn check(&self, body: &[u8]) -> Result<(), &'static str> {
        if body.len() < self.length as usize {
            return Err("the file is truncated in a record body");
        }
        if !self.wiped && crc32fast::hash(body) != self.body_sum {
            return Err("checksum mismatch in a record body");
        }
        Ok(())
    }

    /// Combines the header and the body into a record. A wiped record gets an empty body.
    pub fn with(self, body: Vec<u8>) -> Record {
        let Self { wiped, index, part, time_ms, owner, id_hash, kind, .. } = self;
        Record { index, part, time_ms, owner, kind, id_hash, body: if wiped { Vec::new() } else { body } }
    }
}

/// The bytes of a record's header that are equal on all replicas. Wiping the record's body does not change them.
pub fn lasting(head: &[u8; HEAD_BYTES]) -> &[u8] {
    &head[LASTING_AT..]
}

/// Joins the fields first, because crc32fast uses vector instructions only for updates of 16 bytes or more.
fn sum(head: &[u8; HEAD_BYTES], segment: u64, offset: u64) -> u32 {
    let mut joined = [0; 16 + HEAD_BYTES - LASTING_AT];
    joined[..8].copy_from_slice(&segment.to_le_bytes());
    joined[8..16].copy_from_slice(&offset.to_le_bytes());
    joined[16..].copy_from_slice(lasting(head));
    crc32fast::hash(&joined)
}

#[inline]
pub fn word(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

#[inline]
pub fn long(bytes: &[u8], at: usize) -> u64 {
    u64::from(word(bytes, at)) | u64::from(word(bytes, at + 4)) << 32
}
