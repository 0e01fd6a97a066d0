//! The snapshot files that earlier runs of the node left behind.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use super::StateError;
use super::pairs::Pairs;
use super::snapshot::{INSTALL, directory};

/// Deletes all snapshot files, whole or partial. Call this only at startup. The leaders send new snapshots. Installing an old one
/// would be unsafe, because the log may still have conflicting entries.
pub(crate) fn delete_leftovers(dir: &Path) -> io::Result<()> {
    let entries = match std::fs::read_dir(directory(dir)) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let path = entry?.path();
        if path.is_file() {
            std::fs::remove_file(path)?;
        }
    }
    Ok(())
}

/// Fails if a received snapshot has a newer format. Changes no file.
pub(super) fn check_formats(dir: &Path) -> Result<(), StateError> {
    let directory = directory(dir);
    for entry in std::fs::read_dir(&directory).map_err(StateError::io(&directory, "list"))? {
        let path = entry.map_err(StateError::io(&directory, "list"))?.path();
        let Some(file) = File::open(&path).ok().filter(|_| path.extension().is_some_and(|ending| ending == INSTALL)) else {
            continue;
        };
        if let Err(newer @ StateError::Newer { .. }) = Pairs::open(&path, &Arc::new(file)) {
            return Err(newer);
        }
    }
    Ok(())
}
