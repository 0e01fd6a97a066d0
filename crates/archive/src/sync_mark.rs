//! The sync mark, a file that records how much of the archive is on disk. Recovery uses it to distinguish damage from the torn
//! tail that a power loss leaves.
//!
//! ```text
//! checksum u32 | part u32 | index u64 | open segment u64 | its synced bytes u64 | its day u64 | all segments, each u64
//! ```

use std::io;
use std::path::{Path, PathBuf};

use crate::Position;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::record::{long, word};

const NAME: &str = "synced";

/// The length of the fixed part of the file `synced`. A list of segments follows that part.
const BYTES: usize = 40;

/// The value that is written to disk when `Synced::last` is `None`. No log entry has the index `u64::MAX`.
const NOTHING: Position = (u64::MAX, u32::MAX);

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Synced {
    /// The last synced record, even if its segment has been deleted since.
    pub last: Option<Position>,
    /// The log index at which the open segment starts, and how many of the segment's bytes are on disk.
    pub open: (u64, u64),
    /// The date of the records in the open segment; each day starts a new segment. Recovery uses this value if it can read no
    /// record of the open segment.
    pub day: u64,
    /// The segments that must exist, each given by the log index of its first record.
    pub segments: Vec<u64>,
}

impl Synced {
    pub fn path(dir: &Path) -> PathBuf {
        dir.join(NAME)
    }

    /// Reads the file `synced` in `dir`. Returns `Self::default()` if the file is missing, as in a new archive.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let path = Self::path(dir);
        if !path.exists() {
            return Ok(Self::default());
        }
        let file = File::open(&path)?;
        let bytes = file.read(0, file.length()? as usize)?;
        if bytes.len() < BYTES || word(&bytes, 0) != crc32fast::hash(&bytes[4..]) {
            return Err(Damage::new(&path, 0, "checksum mismatch in the sync marker").into());
        }
        let segments = bytes[BYTES..].as_chunks::<8>().0.iter().map(|first| long(first, 0)).collect();
        let last = (long(&bytes, 8), word(&bytes, 4));
        Ok(Self {
            last: (last != NOTHING).then_some(last),
            open: (long(&bytes, 16), long(&bytes, 24)),
            day: long(&bytes, 32),
            segments,
        })
    }

    /// Replaces the file `synced` durably.
    ///
    /// Every segment listed in `synced` must survive a power loss. It does, because the segment files were created first, and
    /// file systems persist directory changes in order.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        let (index, part) = self.last.unwrap_or(NOTHING);
        let mut bytes = vec![0; 4];
        bytes.extend_from_slice(&part.to_le_bytes());
        let numbers = [index, self.open.0, self.open.1, self.day];
        numbers.iter().chain(&self.segments).for_each(|number| bytes.extend_from_slice(&number.to_le_bytes()));
        let sum = crc32fast::hash(&bytes[4..]);
        bytes[..4].copy_from_slice(&sum.to_le_bytes());
        disk::replace(&Self::path(dir), &bytes)?;
        disk::sync_dir(dir)
    }
}
