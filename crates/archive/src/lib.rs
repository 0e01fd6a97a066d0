//! The archive of one shard: the records of all its rooms and accounts, in files. Every replica feeds it from the same log, so the
//! files are equal byte for byte, and a replica can take a damaged one from another.
//!
//! This crate knows no XMPP. The user decides what a record's body means, and when it is synced, wiped or forgotten.
//!
//! * [`Archive`] is the one writer. [`Reader`]s answer queries on other threads.
//! * A record is in the open segment until that has 32 MiB, or its day is over. Then an index of the segment is written, and the next one begins.
//! * Each byte that is read has a checksum. Damage is named with file and byte, and only queries that touch it fail.
//!
//! A replica that began in the middle of the log becomes whole in three steps:
//!
//! 1. Before it appends, it says up to where records are [missing](Archive::set_missing).
//! 2. It compares its [segments](Archive::segments) with those of a whole replica, the newest first.
//!    [It reads](Reader::read_segment) the ones that differ over there, and [adopts](Archive::adopt_segment) them.
//! 3. When all are equal, nothing is missing any more.
//!
//! A damaged segment is replaced in the same way. A node without another replica can only [accept the loss](Archive::accept_loss).
//!
//! Measure it: `cargo run --release -p conclave-archive --example pages`.

mod adopting;
mod archive;
mod copying;
mod cutting;
mod damage;
mod disk;
mod evicting;
mod extent;
mod filler;
mod index;
mod missing;
mod names;
mod opening;
mod page;
mod reader;
mod record;
mod salvaging;
mod segment;
mod segment_file;
mod shared;
mod synced;
#[cfg(test)]
mod tests;
mod usage;
mod verifying;
mod wiping;

pub use archive::Archive;
pub use copying::{Remains, records_in};
pub use damage::Damage;
pub use disk::write_sparse;
pub use evicting::evict;
pub use extent::Extent;
pub use filler::NOBODY;
pub use reader::Reader;
pub use usage::{Usage, usage_by_owner};
pub use wiping::OwnerWipe;

/// The index of the log's entry, and the number of the record among those of the entry.
type Position = (u64, u32);

/// One message, or whatever else the user keeps.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Record {
    /// Of the entry in the log. (index, part) grows strictly from record to record.
    pub index: u64,
    pub part: u32,
    pub time_ms: u64,
    /// Whose archive it is in. [`NOBODY`] stands in the place of records that were evicted.
    pub owner: u64,
    pub kind: u8,
    /// What the user needs to recognise the public id of the record.
    pub id_hash: u64,
    /// Empty if it was wiped.
    pub body: Vec<u8>,
}

/// What a page has to hold.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Query {
    pub owner: u64,
    /// Only records behind this position.
    pub after: Option<(u64, u32)>,
    /// Only records in front of this position.
    pub before: Option<(u64, u32)>,
    /// Only records of this time or later.
    pub start_ms: Option<u64>,
    /// Only records of this time or earlier.
    pub end_ms: Option<u64>,
    /// The last records instead of the first.
    pub backwards: bool,
    pub max: usize,
}

/// Some records, the oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Page {
    pub records: Vec<Record>,
    /// Whether the query has no more records in its direction.
    pub complete: bool,
}

/// What replicas compare. The same name and hash mean the same records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentInfo {
    /// Of its file.
    pub name: String,
    /// The index of its first record.
    pub first: u64,
    /// The index of its last record.
    pub last: u64,
    pub bytes: u64,
    /// Whether nothing more will be appended.
    pub closed: bool,
    /// SHA-256 of the heads of all records. Wiping a body does not change it, but a filler does.
    pub hash: [u8; 32],
}
