//! The floor: the log index up to which this replica has expired or evicted records. It takes none of those from other replicas,
//! and two replicas agree above both of their floors. The file `floor` stores it:
//!
//! ```text
//! checksum u32 | floor u64 | absent up to u64
//! ```
//! Older versions delete records without writing this file. So the floor rises to just before the first record, unless the
//! second number says that the records up to there are absent for another reason, such as an accepted loss.

use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

use crate::archive::Archive;
use crate::disk::{self, read_readable};
use crate::filler::NOBODY;
use crate::record::{HEAD_BYTES, RecordHeader, long, word};
use crate::segment_file::HEADER_BYTES;
use crate::sync_mark::Synced;
use crate::{gap, names};

const NAME: &str = "floor";

const BYTES: usize = 20;

/// The floor of the archive in `dir`. Changes no file.
pub fn floor_in(dir: &Path) -> io::Result<u64> {
    let bytes = read_readable(&dir.join(NAME), 0, BYTES + 1)?;
    let is_intact = bytes.len() == BYTES && word(&bytes, 0) == crc32fast::hash(&bytes[4..]);
    let (floor, absent_upto) = if is_intact { (long(&bytes, 4), long(&bytes, 12)) } else { (0, 0) };
    if gap::in_directory(dir)?.is_some() {
        return Ok(floor);
    }

    let synced = Synced::read(dir).unwrap_or_default();
    let mut firsts = names::list(dir, names::SEGMENT)?;
    firsts.extend(names::list(dir, names::INDEX)?);
    firsts.extend(synced.segments);
    let before_first = match firsts.first() {
        Some(first) => before_first_record(dir, *first)?,
        None => synced.last.map_or(0, |(index, _)| index),
    };
    Ok(if before_first > absent_upto { floor.max(before_first) } else { floor })
}

/// The log index before that of the first record in a segment, not counting the filler of an eviction.
fn before_first_record(dir: &Path, first: u64) -> io::Result<u64> {
    let path = names::path(dir, first, names::SEGMENT);
    let head_at = |offset| read_readable(&path, offset, HEAD_BYTES).map(|bytes| RecordHeader::read(&bytes, first, offset).ok());

    let start = HEADER_BYTES as u64;
    let after_filler = match head_at(start)? {
        Some(head) if head.wiped && head.owner == NOBODY => head_at(start + head.whole_bytes())?,
        _ => None,
    };
    Ok(after_filler.map_or(first, |head| head.index).saturating_sub(1))
}

impl Archive {
    /// The log index up to which expiry or eviction may have removed records.
    pub fn floor(&self) -> u64 {
        self.shared.floor.load(Ordering::Relaxed)
    }

    /// Call this before deleting records up to the log index `upto`. The floor is on disk when this returns.
    pub(crate) fn raise_floor(&mut self, upto: u64) -> io::Result<()> {
        if upto > self.floor() { self.store_floor(upto, upto) } else { Ok(()) }
    }

    /// Takes over the lowest floor of the replicas that have filled the gap, unless this archive has older records.
    pub fn inherit_floor(&mut self, lowest: u64) -> io::Result<()> {
        if self.oldest()?.is_none_or(|oldest| oldest >= lowest) { self.raise_floor(lowest) } else { Ok(()) }
    }

    /// Lets the floor stay where it is after a restart, although the oldest record will have the log index `oldest`. Other
    /// replicas can then still supply the earlier ones.
    pub(crate) fn keep_floor(&mut self, oldest: Option<u64>) -> io::Result<()> {
        self.store_floor(self.floor(), oldest.map_or(u64::MAX, |index| index.saturating_sub(1)))
    }

    /// The log index of the oldest record that is not evicted; a lower bound if its segment is damaged.
    pub(crate) fn oldest(&self) -> io::Result<Option<u64>> {
        let view = self.shared.view();
        view.segments.first().map(|segment| Ok(before_first_record(&self.dir, segment.first)? + 1)).transpose()
    }

    pub(crate) fn store_floor(&mut self, floor: u64, absent_upto: u64) -> io::Result<()> {
        let numbers = [floor.to_le_bytes(), absent_upto.to_le_bytes()].concat();
        disk::replace(&self.dir.join(NAME), &[&crc32fast::hash(&numbers).to_le_bytes()[..], &numbers].concat())?;
        disk::sync_dir(&self.dir)?;

        self.shared.floor.store(floor, Ordering::Relaxed);
        Ok(())
    }
}
