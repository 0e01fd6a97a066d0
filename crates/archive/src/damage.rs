use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

/// A file is corrupt or unreadable.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}, byte {byte}: {what}", file.display())]
pub struct Damage {
    pub file: PathBuf,
    /// The offset of the damage in the file.
    pub byte: u64,
    pub what: String,
}

/// The inner error of this crate's [`io::Error`]s: which file failed, and whether the failure is permanent.
#[derive(Debug, Error)]
#[error("{damage}")]
struct Fault {
    damage: Damage,
    /// Whether the failure is permanent, so that a retry would not help.
    is_lasting: bool,
}

/// Linux's `EIO`: the disk could not read a sector.
const SECTOR_UNREADABLE: i32 = 5;

impl Damage {
    pub(crate) fn new(file: &Path, byte: u64, what: impl Into<String>) -> Self {
        Self { file: file.to_owned(), byte, what: what.into() }
    }

    pub(crate) fn truncated(segment: &Path, length: u64) -> Self {
        Self::new(segment, length, "the file is truncated before its last record")
    }

    /// The damage that caused a read error; `None` if the error may be transient.
    pub(crate) fn within(error: &io::Error) -> Option<&Self> {
        Fault::within(error).filter(|fault| fault.is_lasting).map(|fault| &fault.damage)
    }

    /// Returns the permanent file damage that caused `error`. If `error` may be transient, returns it unchanged as `Err`.
    pub(crate) fn lasting(error: io::Error) -> io::Result<Self> {
        Self::within(&error).cloned().ok_or(error)
    }

    /// Converts any I/O error, permanent or transient, to a `Damage`, which is the error type of queries.
    pub(crate) fn of(error: &io::Error, file: &Path) -> Self {
        Fault::within(error).map_or_else(|| Self::new(file, 0, error.to_string()), |fault| fault.damage.clone())
    }

    /// Returns a function that adds the file and the failed operation to an OS error.
    pub(crate) fn failed(what: &'static str, file: &Path, byte: u64) -> impl FnOnce(io::Error) -> io::Error {
        move |error| {
            let is_lasting = error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(SECTOR_UNREADABLE);
            let damage = Self::new(file, byte, format!("could not {what} the file: {error}"));
            io::Error::new(error.kind(), Fault { damage, is_lasting })
        }
    }
}

impl From<Damage> for io::Error {
    fn from(damage: Damage) -> Self {
        Self::new(io::ErrorKind::InvalidData, Fault { damage, is_lasting: true })
    }
}

impl Fault {
    fn within(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}
