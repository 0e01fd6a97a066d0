//! Moves a corrupt database out of the way, and keeps it for diagnosis.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use super::saves;
use super::store::DIRECTORY;

/// Moves `dir/state` and its save counter to the first free `dir/state.damaged-<n>`, and returns that path. The store must be
/// closed. Nothing is deleted, to allow a diagnosis. After a crash in between, the next start moves the rest aside.
pub(crate) fn set_aside(dir: &Path) -> io::Result<PathBuf> {
    let aside = (1..).map(|n| dir.join(format!("{DIRECTORY}.damaged-{n}")));
    let aside = aside.into_iter().find(|path| path.symlink_metadata().is_err()).ok_or(io::ErrorKind::AlreadyExists)?;
    // Move the database first: while the save counter remains, a restart detects that the database is missing.
    match std::fs::rename(dir.join(DIRECTORY), &aside) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => DirBuilder::new().mode(0o700).create(&aside)?,
        moved => moved?,
    }
    File::open(dir)?.sync_all()?;
    let count = saves::path(dir);
    match std::fs::rename(&count, aside.join(count.file_name().unwrap_or_default())) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => {}
        moved => moved?,
    }
    File::open(&aside)?.sync_all()?;
    File::open(dir)?.sync_all()?;
    Ok(aside)
}
