//! Backups: all that a cluster keeps, in one file. `proto/backup.proto` describes the format.
//!
//! ```text
//! writing, reading        the file, part by part; nothing is believed before its checksum
//! contents                what is in a backup, in numbers
//! collecting              a backup of a running cluster, from the leaders of all groups
//! salvaging, folding      a backup out of the directories of nodes that do not run
//! membership::restoring   a backup becomes the first node of a new cluster
//! ```

mod collecting;
mod contents;
mod folding;
mod reading;
mod salvaging;
#[cfg(test)]
mod tests;
mod writing;

use std::io;

use conclave_raft::{GroupId, OpenError};

pub use collecting::collect;
pub use conclave_archive::Record;
pub use contents::{Contents, Head};
pub use reading::{Archived, Group, Reader, Section};
pub use salvaging::{SalvageError, salvage};
pub use writing::Writer;

/// The generated messages.
#[allow(missing_docs, clippy::all)]
mod wire {
    include!(concat!(env!("OUT_DIR"), "/conclave.backup.v1.rs"));
}

/// A backup begins with this.
const MAGIC: [u8; 16] = *b"conclave backup\n";

/// The highest format that this version reads and writes.
const FORMAT: u32 = 2;

/// The format for clusters whose rooms have no archives. Programs that know no archives read it.
const FORMAT_WITHOUT_ARCHIVES: u32 = 1;

/// Bytes of a SHA-256, which ends each part.
const DIGEST_BYTES: usize = 32;

/// The longest part. The longest value has 16 MiB, and may come when the part is nearly full.
const PART_BYTES_MAX: usize = 32 * 1024 * 1024;

/// The group that has the accounts, the settings and the nodes. Shard s is group s + 1.
pub(crate) const META: GroupId = GroupId(0);

/// Why a backup cannot be read. The texts continue the name of the file.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The file is not a backup.
    #[error("is not a Conclave backup")]
    Strange,
    /// A newer version created it.
    #[error(
        "was created by Conclave {version}, but this is Conclave {}: use that version or a later one",
        env!("CARGO_PKG_VERSION")
    )]
    Newer {
        /// The version.
        version: String,
    },
    /// The file is corrupt.
    #[error("is damaged in {place}: {reason}. Use another backup")]
    Damaged {
        /// The name of the affected group.
        place: String,
        /// The check that failed.
        reason: String,
    },
    /// The file is truncated.
    #[error("is truncated: it ends in {place}. Check that it was copied completely")]
    Cut {
        /// The name of the group in which it ends.
        place: String,
    },
    /// The node that was writing the backup failed.
    #[error("is incomplete: {0}")]
    Failed(String),
    /// An I/O error.
    #[error("cannot be read: {0}")]
    Read(io::Error),
    /// The restored directory cannot be written.
    #[error("cannot be restored: {0}")]
    Open(#[from] OpenError),
}

/// The group of a shard.
pub(crate) fn group_of(shard: u16) -> GroupId {
    GroupId(u32::from(shard) + 1)
}

/// The name of a group, for messages.
pub fn name_of(group: GroupId) -> String {
    match group.0.checked_sub(1) {
        None => "the accounts and settings".to_owned(),
        Some(shard) => format!("shard {shard}"),
    }
}
