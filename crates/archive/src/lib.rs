//! The message archive of one shard: the records of all its rooms and accounts, in segment files. Every replica writes it from
//! the same log, so replicas have the same records above their [floors](Archive::floor), and normally the same files.
//!
//! This crate knows nothing of XMPP. The caller decides what a record's body means, and when to sync, wipe or delete it.
//!
//! * [`Archive`] is the one writer. [`ArchiveReader`]s answer queries on other threads.
//! * Records are appended to the open segment until it reaches 32 MiB or its day ends. Then the writer stores the segment's index
//!   and starts the next segment.
//! * Checksums cover every byte that is read. Damage is reported with file and offset, and only queries that touch it fail.
//!
//! A replica that started from a snapshot lacks the earlier records. It fills this gap in three steps:
//!
//! 1. Before it appends, it declares up to which index records are [missing](Archive::set_missing).
//! 2. It compares its [segments](Archive::segments) with those of a complete replica, the newest first. It
//!    [reads](ArchiveReader::read_segment) those that differ from that replica, and [adopts](Archive::adopt_segment) them.
//! 3. When all segments match, it closes the gap.
//!
//! To repair damage, a replica collects the intact records of other copies in a [`Merge`], and [merges](Archive::plan_merge) them
//! with its own. If a record is intact nowhere, the operator must [accept the loss](Archive::accept_loss).
//!
//! Benchmark: `cargo run --release -p conclave-archive --example pages`.

mod adoption;
mod archive;
mod damage;
mod digest;
mod disk;
mod eviction;
mod extent;
mod filler;
mod floor;
mod gap;
mod imported;
mod index;
mod markers;
mod merge;
mod names;
mod open;
mod page;
mod party;
mod reader;
mod record;
mod remains;
mod repair;
mod segment;
mod segment_copy;
mod segment_file;
mod shared;
mod sync_mark;
#[cfg(test)]
mod tests;
mod ties;
mod truncation;
mod usage;
mod verification;
mod wipe;

pub use archive::Archive;
pub use damage::Damage;
pub use digest::Digest;
pub use disk::{take_reads, write_sparse};
pub use eviction::evict;
pub use extent::RecordExtent;
pub use filler::NOBODY;
pub use floor::floor_in;
pub use imported::imported_part;
pub use merge::{Conflict, Merge};
pub use party::{Party, PartyNames};
pub use reader::ArchiveReader;
pub use remains::Remains;
pub use repair::{Loss, MergeError, MergePlan};
pub use segment_copy::SegmentCopy;
pub use usage::{OwnerUsage, SegmentAge, usage_by_owner};
pub use verification::{Checked, SegmentCheck};
pub use wipe::OwnerWipe;

/// A record's log index, and its number among the records of that log entry.
type Position = (u64, u32);

/// One message, or any other item that the caller archives.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Record {
    /// The index of the log entry that produced this record. `(index, part)` increases strictly from record to record.
    pub index: u64,
    pub part: u32,
    pub time_ms: u64,
    /// The room or account that the record belongs to. [`NOBODY`] means that the record only fills the place of evicted records.
    pub owner: u64,
    pub kind: u8,
    /// A value that the archive's caller chooses, for example the hash in a message's stanza id.
    pub id_hash: u64,
    /// The record's content; empty if it was wiped (erased on disk).
    pub body: Vec<u8>,
}

/// A query for one page of the records of one room or account.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecordQuery {
    pub owner: u64,
    /// Matches only records whose `(index, part)` is greater than this.
    pub after: Option<(u64, u32)>,
    /// Matches only records whose `(index, part)` is less than this.
    pub before: Option<(u64, u32)>,
    /// Matches only records dated at or after this time.
    pub start_ms: Option<u64>,
    /// Matches only records dated at or before this time.
    pub end_ms: Option<u64>,
    /// Skips records that the index shows to be without this party. The caller must still check those that it gets.
    pub party: Option<Party>,
    /// Whether to return the last matching records instead of the first.
    pub backwards: bool,
    pub max: usize,
}

/// The result of a query, with the oldest record first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecordPage {
    pub records: Vec<Record>,
    /// Whether this is the last page in the direction of the query.
    pub complete: bool,
}

/// Describes a segment, so that replicas can compare their archives. Segments with equal names and hashes have equal records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SegmentInfo {
    /// The segment's file name.
    pub name: String,
    /// The log index of the segment's first record.
    pub first: u64,
    /// The log index of the segment's last record.
    pub last: u64,
    pub bytes: u64,
    /// Whether the segment is closed to appends.
    pub closed: bool,
    /// SHA-256 of all record headers. Wiping a record's body does not change the hash. Replacing evicted records with one
    /// placeholder record (`Filler`) does.
    pub hash: [u8; 32],
    /// If so, `last` may be too high, `bytes` is the original length as far as it is known, and `hash` means nothing.
    pub is_damaged: bool,
}
