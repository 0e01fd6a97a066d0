//! The gap in the archive of a replica that started from a snapshot: it has the rooms' state, but no earlier records. Until it
//! has fetched them, queries that reach into the gap fail. The file `missing` stores where the gap ends:
//!
//! ```text
//! checksum u32 | index u64
//! ```

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::record::{long, word};
use crate::shared::writing;

const NAME: &str = "missing";

const BYTES: usize = 12;

/// Stands for an unknown end of the gap. It is used when the file `missing` is corrupt. No log entry has this index.
const UNKNOWN: u64 = u64::MAX;

/// A gap in the archive: records up to the log index `upto` may be missing.
#[derive(Debug, Clone)]
pub struct Missing {
    pub upto: u64,
    /// The error for queries that need the missing records.
    pub damage: Damage,
}

impl Damage {
    /// Whether this stands for a gap, which a sound disk can have.
    pub fn is_gap(&self) -> bool {
        self.file.ends_with(NAME)
    }
}

impl Archive {
    /// Declares a gap: records up to the index `upto` may be missing. `None` removes the gap. Queries that reach into a gap fail,
    /// and [`damaged`](Self::damaged) reports it. The change is on disk when this returns.
    pub fn set_missing(&mut self, upto: Option<u64>) -> io::Result<()> {
        // While there is a gap, the first record says nothing about the floor. When it ends, a replica may still have more.
        let is_closing = upto.is_none() && self.missing().is_some();
        if is_closing || self.floor() > 0 {
            self.keep_floor(self.oldest()?)?;
        }

        let path = path(&self.dir);
        match upto.map(u64::to_le_bytes) {
            Some(index) => disk::replace(&path, &[&crc32fast::hash(&index).to_le_bytes()[..], &index].concat())?,
            None => disk::remove(&path)?,
        }
        disk::sync_dir(&self.dir)?;
        self.hide(upto);
        Ok(())
    }

    /// Removes the gap. Call this once all missing records have been fetched or have expired. Advances `self.last` at least to
    /// the end of the gap.
    pub fn close_gap(&mut self) -> io::Result<()> {
        self.narrow_gap(None)
    }

    /// Like [`close_gap`](Self::close_gap), but the records up to the index `rest` stay missing.
    pub fn narrow_gap(&mut self, rest: Option<u64>) -> io::Result<()> {
        self.last = self.last.max(self.missing().map(|upto| (upto, 0)));
        self.sync()?;
        self.mark_uncompared()?;
        self.set_missing(rest)
    }

    /// The log index up to which this archive may lack records; `None` if it has no gap.
    pub fn missing(&self) -> Option<u64> {
        self.shared.missing().map(|missing| missing.upto)
    }

    /// Loads the file named `missing`, which holds the log index up to which this archive may lack records.
    pub(crate) fn load_missing(&mut self) -> io::Result<()> {
        if let Some(upto) = in_directory(&self.dir)? {
            // `UNKNOWN` means that the file `missing` is corrupt. Then assume that the gap extends to the archive's last record.
            self.hide(Some(if upto == UNKNOWN { self.last.map_or(0, |last| last.0) } else { upto }));
        }
        Ok(())
    }

    fn hide(&self, upto: Option<u64>) {
        let path = path(&self.dir);
        self.shared.forget_damage(&path);
        let missing = upto.map(|upto| {
            let what = format!("records up to index {upto} are missing until they are fetched from another replica");
            Missing { upto, damage: Damage::new(&path, 0, what) }
        });
        missing.iter().for_each(|missing| self.shared.note(missing.damage.clone()));
        *writing(&self.shared.missing) = missing.map(Arc::new);
    }
}

/// Reads the log index at which the gap of the archive in `dir` ends. Returns `None` if there is no gap, and [`UNKNOWN`] if the
/// file `missing` is corrupt.
pub fn in_directory(dir: &Path) -> io::Result<Option<u64>> {
    let path = path(dir);
    if !path.exists() {
        return Ok(None);
    }
    let bytes = File::open(&path)?.read(0, BYTES + 1)?;
    let is_good = bytes.len() == BYTES && word(&bytes, 0) == crc32fast::hash(&bytes[4..]);
    Ok(Some(if is_good { long(&bytes, 4) } else { UNKNOWN }))
}

fn path(dir: &Path) -> PathBuf {
    dir.join(NAME)
}
