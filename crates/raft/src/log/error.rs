//! The errors of the log.

use std::io;
use std::path::{Path, PathBuf};

use conclave_segments::SegmentError;
use thiserror::Error;

/// Why the log cannot be opened or read, or why it refused a write.
#[derive(Debug, Error)]
pub(crate) enum LogError {
    /// A file is corrupt or missing. Nothing was changed.
    #[error("{} is corrupt at byte {offset}: {reason}", file.display())]
    Damaged { file: PathBuf, offset: u64, reason: String },
    /// A newer version of this program wrote the file. Nothing was changed.
    #[error("{} was written by a newer version: {what}", file.display())]
    Newer { file: PathBuf, what: String },
    /// A file operation failed.
    #[error("could not {what} {}: {source}", file.display())]
    Io { file: PathBuf, what: &'static str, source: io::Error },
    /// An append does not follow the last entry, or a purge would leave a gap before the first entry.
    #[error("group {group}: entry {index} is out of sequence; expected entry {expected}")]
    Hole { group: u32, index: u64, expected: u64 },
    /// An entry, another stored value, or a segment exceeds its size limit.
    #[error("{what} of {bytes} bytes is too large for the log; the maximum is {max}")]
    TooLong { what: &'static str, bytes: usize, max: usize },
    /// A write came after [`close`](super::Log::close).
    #[error("the log is closed")]
    Closed,
}

impl LogError {
    pub(super) fn damaged(file: &Path, offset: u64, reason: impl Into<String>) -> Self {
        Self::Damaged { file: file.to_owned(), offset, reason: reason.into() }
    }

    pub(super) fn io(file: &Path, what: &'static str) -> impl FnOnce(io::Error) -> Self {
        let file = file.to_owned();
        move |source| Self::Io { file, what, source }
    }
}

impl From<SegmentError> for LogError {
    fn from(error: SegmentError) -> Self {
        match error {
            SegmentError::Damaged { file, offset, reason } => Self::Damaged { file, offset, reason },
            SegmentError::Newer { file, what } => Self::Newer { file, what },
            SegmentError::Io { file, what, source } => Self::Io { file, what, source },
        }
    }
}
