//! The empty file `state/damaged`, which makes the next start read all records.
//!
//! Damage ends the process, and relies on the next start to rebuild the store. A start that skipped the damaged value would only
//! lead to the next exit. The file is in the database's directory, so that it is set aside with the database. It is not synced:
//! if a power loss takes it, the node finds the damage once more.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use super::StateError;

const NAME: &str = "damaged";

/// Marks the database if `error` says that a part of it is corrupt or unreadable.
pub(super) fn set_after(database: &Path, error: &StateError) {
    if !matches!(error, StateError::Damaged { .. } | StateError::Io { what: "read", .. }) {
        return;
    }

    let path = database.join(NAME);
    if let Err(error) = File::create(&path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "could not create the file that makes the next start verify all state");
    }
}

pub(super) fn is_set(database: &Path) -> bool {
    database.join(NAME).exists()
}

pub(super) fn clear(database: &Path) -> Result<(), StateError> {
    let path = database.join(NAME);
    fs::remove_file(&path).map_err(StateError::io(&path, "delete"))
}
