//! The snapshot files that earlier runs of the node left behind.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use super::pairs::Pairs;
use super::snapshot::{INSTALL, OUT, directory};
use super::{SnapshotFile, StateError};

/// Returns each group's newest snapshot that was received but not installed. Dropping a returned snapshot deletes its file.
///
/// Call this only at startup, because it also deletes outgoing snapshots. Partial files stay, so that their transfers can resume.
/// A corrupt snapshot is only renamed and logged: nothing depends on it yet, and its sender has another copy.
pub(crate) fn pending(dir: &Path) -> Result<Vec<SnapshotFile>, StateError> {
    let directory = directory(dir);
    let entries = match std::fs::read_dir(&directory) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(StateError::io(&directory, "list"))?,
    };
    let mut newest: BTreeMap<u32, SnapshotFile> = BTreeMap::new();
    for entry in entries {
        let path = entry.map_err(StateError::io(&directory, "list"))?.path();
        match path.extension().and_then(OsStr::to_str) {
            Some(OUT) => std::fs::remove_file(&path).map_err(StateError::io(&path, "delete"))?,
            Some(INSTALL) => {
                let file = open(&path)?.filter(|file| newest.get(&file.group).is_none_or(|other| other.index < file.index));
                newest.extend(file.map(|file| (file.group, file)));
            }
            _ => {}
        }
    }
    Ok(newest.into_values().collect())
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

fn open(path: &Path) -> Result<Option<SnapshotFile>, StateError> {
    match SnapshotFile::open(path) {
        Err(error @ StateError::Damaged { .. }) => {
            tracing::error!(%error, "renamed a corrupt snapshot that was received but not installed; it will be sent again");
            std::fs::rename(path, path.with_extension("damaged")).map_err(StateError::io(path, "rename"))?;
            Ok(None)
        }
        file => file.map(Some),
    }
}
