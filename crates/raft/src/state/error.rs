//! The errors of the state store and of snapshot files.

use std::io;
use std::path::{Path, PathBuf};

/// Why a group's state cannot be read, stored, or received from a peer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StateError {
    /// The state store or a snapshot is corrupt. The store must be moved aside and rebuilt; a snapshot must be sent again.
    #[error("{} is corrupt: {reason}", path.display())]
    Damaged { path: PathBuf, reason: String },
    /// A newer version of this program wrote the data, which may be intact.
    #[error("{} was written by a newer version: it has format {found}, but this version reads format {known}", path.display())]
    Newer { path: PathBuf, found: u32, known: u32 },
    #[error("could not {what} {}: {source}", path.display())]
    Io { path: PathBuf, what: &'static str, source: io::Error },
    /// Another process has the database open.
    #[error("{} is locked by another process; is a node already running with this directory?", path.display())]
    Held { path: PathBuf },
    /// A key, a value, or a checkpoint's metadata exceeds its size limit.
    #[error("a {what} of {bytes} bytes is too large to store; the maximum is {max}")]
    TooLong { what: &'static str, bytes: usize, max: usize },
    /// The group already has a queued checkpoint. Wait for its `done` callback before saving another.
    #[error("a checkpoint of group {group} is already pending")]
    Busy { group: u32 },
    /// The checkpoint to be saved is older than the stored checkpoint.
    #[error("the checkpoint of group {group} at index {index} is older than the stored one at {stored}")]
    Backwards { group: u32, index: u64, stored: u64 },
    #[error("the state database is closed")]
    Closed,
    /// A peer's snapshot is invalid or incomplete.
    #[error("snapshot rejected: {reason}")]
    Refused { reason: String },
}

impl StateError {
    pub(super) fn damaged(path: &Path, reason: impl Into<String>) -> StateError {
        StateError::Damaged { path: path.to_owned(), reason: reason.into() }
    }

    pub(super) fn refused(reason: impl Into<String>) -> StateError {
        StateError::Refused { reason: reason.into() }
    }

    /// Returns a closure for `map_err` that adds the path and the failed operation (`what`) to an I/O error.
    pub(super) fn io(path: &Path, what: &'static str) -> impl FnOnce(io::Error) -> StateError {
        move |source| StateError::Io { path: path.to_owned(), what, source }
    }
}
