//! Stores the states of a node's groups: checkpoints in one sled database, and snapshots as separate files.
//!
//! A group's state is a set of opaque key-value pairs, which the application holds in memory, except for large values. A
//! [`StateStore`] holds the state at the last checkpoint, so that older log entries can be purged.
//!
//! The log or a peer can rebuild a corrupt store, provided that the corruption is detected. So every record has a checksum, every
//! group has a pair count and a hash, and a separate file counts the database's writes.

mod batch;
mod block;
mod checkpoint;
mod damage_mark;
mod database;
mod difference;
mod error;
mod gate;
mod hash;
mod head;
mod incoming_snapshot;
mod leftovers;
mod live_bytes;
mod load;
mod pairs;
mod reader;
mod record;
mod replacement;
mod rewrite;
mod saves;
mod snapshot;
mod store;
mod sum;
#[cfg(test)]
mod tests;
mod values;
mod verification;
mod writer;

use std::path::Path;

use crate::{KeyChange, Pair};

pub use hash::StateHash;
pub use rewrite::reclaimable_bytes;

pub(crate) use error::StateError;
pub(crate) use incoming_snapshot::Incoming;
pub(crate) use leftovers::delete_leftovers;
pub(crate) use load::Scope;
pub(crate) use rewrite::{delete_copy, rewrite};
pub(crate) use snapshot::SnapshotFile;
pub(crate) use store::{StateStore, Stored, set_aside};
pub(crate) use values::ValueView;
pub(crate) use verification::verify_values;

/// Fails if a newer version wrote the state store or a received snapshot. Changes no file.
pub(crate) fn check_formats(dir: &Path) -> Result<(), StateError> {
    match saves::check_format(dir) {
        Err(newer @ StateError::Newer { .. }) => Err(newer),
        _ => leftovers::check_formats(dir),
    }
}

/// The maximum bytes of a key. The longest real keys consist of a few JID parts of 255 bytes each.
pub(crate) const KEY_BYTES_MAX: usize = 1024;

/// The maximum bytes of a value, several hundred times what a room needs. It bounds memory: in a snapshot transfer, the sender
/// and the receiver each hold a whole value.
pub(crate) const VALUE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The maximum bytes of a checkpoint's metadata, enough for a membership of about forty nodes with addresses. The metadata and
/// the rest of the group's header must fit into one sled page.
pub(crate) const NOTE_BYTES_MAX: usize = 3 * 1024;

fn check_lengths(key: &[u8], value: Option<&[u8]>) -> Result<(), StateError> {
    check_length("key", key.len(), KEY_BYTES_MAX)?;
    check_length("value", value.map_or(0, <[u8]>::len), VALUE_BYTES_MAX)
}

fn check_length(what: &'static str, bytes: usize, max: usize) -> Result<(), StateError> {
    if bytes > max { Err(StateError::TooLong { what, bytes, max }) } else { Ok(()) }
}
