//! A replica that began in the middle. It got the state of the rooms from another replica, and the log only from there on. Until it
//! has fetched what came before, a page must not pass over the gap.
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
use crate::names;
use crate::record::{long, word};
use crate::shared::writing;

const NAME: &str = "missing";

const BYTES: usize = 12;

/// No entry of a log has this index.
const UNKNOWN: u64 = u64::MAX;

/// Records up to this index may be missing.
#[derive(Debug, Clone)]
pub struct Missing {
    pub upto: u64,
    /// What queries are told that need them.
    pub damage: Damage,
}

impl Archive {
    /// Says that records up to this index may be missing, or, with None, that all were adopted. Until then, pages that need them
    /// are refused, and [`damaged`](Self::damaged) names the gap. When this returns, the mark is on disk.
    pub fn set_missing(&mut self, upto: Option<u64>) -> io::Result<()> {
        let path = path(&self.dir);
        match upto {
            Some(upto) => write(&path, upto)?,
            None => disk::remove(&path)?,
        }
        disk::sync_dir(&self.dir)?;
        self.hide(upto);
        Ok(())
    }

    /// Says that all missing records were adopted, or are too old to be kept. The archive then reaches as far as its gap did.
    pub fn close_gap(&mut self) -> io::Result<()> {
        self.last = self.last.max(self.missing().map(|upto| (upto, 0)));
        self.sync()?;
        self.set_missing(None)
    }

    /// Up to which index records may be missing.
    pub fn missing(&self) -> Option<u64> {
        self.shared.missing().map(|missing| missing.upto)
    }

    /// What the last run knew.
    pub(crate) fn load_missing(&mut self) -> io::Result<()> {
        if let Some(upto) = in_directory(&self.dir)? {
            // If nobody knows, anything that is here now may have a gap.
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

/// The mark of a directory, which is [`UNKNOWN`] if it is damaged.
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

fn write(path: &Path, upto: u64) -> io::Result<()> {
    let sum = crc32fast::hash(&upto.to_le_bytes());
    let unfinished = names::unfinished(path);
    let file = File::create(&unfinished)?;
    file.write(&[&sum.to_le_bytes()[..], &upto.to_le_bytes()].concat(), 0)?;
    file.sync()?;
    disk::rename(&unfinished, path)
}
