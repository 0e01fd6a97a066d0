use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

/// Why a segment cannot be read or written.
#[derive(Debug, Error)]
pub enum SegmentError {
    /// The file does not hold the bytes that were written to it. The program leaves the file as it is.
    #[error("{} is corrupt at byte {offset}: {reason}", file.display())]
    Damaged {
        file: PathBuf,
        /// In bytes from the beginning of the file.
        offset: u64,
        reason: String,
    },
    /// A newer version of this program wrote the file. This version leaves it as it is.
    #[error("{} was written by a newer version: {what}", file.display())]
    Newer {
        file: PathBuf,
        /// The format that this version does not know, in words.
        what: String,
    },
    /// The file could not be read or written.
    #[error("could not {what} {}: {source}", file.display())]
    Io {
        file: PathBuf,
        /// The failed attempt, in words, as in "could not write to".
        what: &'static str,
        source: io::Error,
    },
}

impl SegmentError {
    pub(crate) fn damaged(file: &Path, offset: u64, reason: impl Into<String>) -> Self {
        Self::Damaged { file: file.to_owned(), offset, reason: reason.into() }
    }

    pub(crate) fn io(file: &Path, what: &'static str) -> impl FnOnce(io::Error) -> Self {
        let file = file.to_owned();
        move |source| Self::Io { file, what, source }
    }
}
