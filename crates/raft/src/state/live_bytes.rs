//! The file `live_bytes`, which says how much of the state database is in use. Only one process can open the database, so a
//! command could not count that while the node runs. The file is never synced, because losing it costs only a hint.

use std::fs;
use std::path::{Path, PathBuf};

const NAME: &str = "live_bytes";

/// A smaller change is not worth a write.
const CHANGE_BYTES_MIN: u64 = 1024 * 1024;

/// A smaller database is not worth a rewrite.
pub(super) const DATABASE_BYTES_MIN: u64 = 16 * 1024 * 1024;

pub(super) struct LiveBytes {
    path: PathBuf,
    /// `None` if the next value must be written, whatever it is.
    noted: Option<u64>,
}

impl LiveBytes {
    pub fn beside(database: &Path) -> LiveBytes {
        // A small store needs no hint, so it gets no file.
        let is_small = fs::metadata(database.join("db")).is_ok_and(|file| file.len() < DATABASE_BYTES_MIN);
        LiveBytes { path: database.with_file_name(NAME), noted: is_small.then_some(0) }
    }

    pub fn note(&mut self, bytes: u64) {
        let has_changed = self.noted.is_none_or(|noted| noted.abs_diff(bytes) >= CHANGE_BYTES_MIN);
        if has_changed && fs::write(&self.path, format!("{bytes}\n")).is_ok() {
            self.noted = Some(bytes);
        }
    }
}

/// `None` if the file is missing, or is being written.
pub(super) fn read(dir: &Path) -> Option<u64> {
    fs::read_to_string(dir.join(NAME)).ok()?.strip_suffix('\n')?.parse().ok()
}
