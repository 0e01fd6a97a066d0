use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

/// Why a segment cannot be read or written.
#[derive(Debug, Error)]
pub enum SegmentError {
    /// The file is corrupt. It is left unchanged.
    #[error("{} is corrupt at byte {offset}: {reason}", file.display())]
    Damaged { file: PathBuf, offset: u64, reason: String },
    /// A newer version of this program wrote the file. It is left unchanged.
    #[error("{} was written by a newer version: {what}", file.display())]
    Newer { file: PathBuf, what: String },
    #[error("could not {what} {}: {source}", file.display())]
    Io { file: PathBuf, what: &'static str, source: io::Error },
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
