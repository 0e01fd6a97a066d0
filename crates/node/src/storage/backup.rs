//! Backups: all that a cluster stores, in one file. `proto/backup.proto` describes the format.
//!
//! ```text
//! writer, reader    the file, part by part; each part's checksum is verified first
//! checksums         what those cover in each format
//! contents          what is in a backup, in numbers
//! collection, files a backup of a running cluster, from the leaders of all groups
//! destination       whether the uploaded files fit where the backup goes
//! rooms             single rooms from a backup
//! salvage, replay   a backup from the directories of stopped nodes
//! ```
//!
//! `storage::restore` makes a backup the first node of a new cluster.

mod checksums;
mod collection;
mod contents;
mod destination;
mod extract;
mod files;
mod reader;
pub(super) mod replay;
mod salvage;
#[cfg(test)]
mod tests;
mod writer;

use std::io;

use conclave_raft::{GroupId, OpenError};

use crate::membership::{META, group_of};
pub use collection::{Collected, KEEPALIVE_INTERVAL, collect};
pub use conclave_archive::Record;
pub use contents::{BackupHeader, Contents};
pub use destination::Destination;
pub use extract::{BackedUpAccount, BackedUpRoom, Extract, extract, read_meta};
pub use reader::{ArchiveChunk, BackupReader, BackupSection, FilePiece, GroupHeader, begins_like_backup};
pub use salvage::{Omissions, SalvageError, meta_in, salvage};
pub use writer::Writer;

#[allow(missing_docs, clippy::all)]
mod wire {
    include!(concat!(env!("OUT_DIR"), "/conclave.backup.v1.rs"));
}

/// The first bytes of every backup file.
const MAGIC: [u8; 16] = *b"conclave backup\n";

/// The backup format version that this program writes, at any feature level. It reads all lower ones too.
const FORMAT: u32 = 3;

/// The last backup format version in which each checksum covers all bytes before it.
const FORMAT_WITH_CHAINED_CHECKSUMS: u32 = 2;

/// The length of the SHA-256 checksum that ends each part of the backup file.
const DIGEST_BYTES: usize = 32;

/// The size limit of one checksummed part of the file. It is high enough that a nearly full part can still take a 16 MiB value.
const PART_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Why a backup cannot be read. The messages have no subject, because the caller puts the file name before them.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("is not a Conclave backup")]
    Strange,
    #[error(
        "was created by Conclave {version}, but this is Conclave {}: use that version or a later one",
        env!("CARGO_PKG_VERSION")
    )]
    Newer { version: String },
    #[error("is damaged in {place}: {reason}. Use another backup")]
    Damaged {
        /// The name of the affected Raft group.
        place: String,
        /// Describes which integrity check of the backup failed.
        reason: String,
    },
    #[error("is truncated: it ends in {place}. Check that it was copied completely")]
    Cut {
        /// The name of the Raft group that was being read when the file ended.
        place: String,
    },
    #[error("is incomplete: {0}")]
    Failed(String),
    #[error("cannot be read: {0}")]
    Read(io::Error),
    /// The data directory into which the backup is restored cannot be written.
    #[error("cannot be restored: {0}")]
    Open(#[from] OpenError),
}

/// The name of a Raft group in messages to the operator.
pub fn name_of(group: GroupId) -> String {
    match group.0.checked_sub(1) {
        None => "the accounts and settings".to_owned(),
        Some(shard) => format!("shard {shard}"),
    }
}
