//! Opens a log: verifies all segments first, then repairs the effects of a crash.
//!
//! A crash can leave an incomplete last write, which was never acknowledged. It can also leave a new, unused segment or a
//! temporary file. Any other damage is an error, and the files stay unchanged.

use conclave_segments::segment;

use super::LogSettings;
use super::error::LogError;
use super::index::Index;
use super::output::Output;
use super::replay::{Replay, Tail};
use crate::directory;

/// A Raft log that has been recovered or created, and is ready for writing.
pub(super) struct Recovered {
    pub index: Index,
    pub output: Output,
}

pub(super) fn create(settings: &LogSettings) -> Result<Recovered, LogError> {
    let dir = &settings.dir;
    directory::make(dir).map_err(LogError::io(dir, "create"))?;
    if let Some(first) = segment::list(dir)?.first() {
        let reason = "cannot create a log: this directory already contains one";
        return Err(LogError::damaged(&segment::path(dir, *first), 0, reason));
    }
    let output = Output::first(settings)?;
    let mut index = Index::default();
    index.add_segment(output.segment().clone());
    output.seal()?;
    Ok(Recovered { index, output })
}

pub(super) fn open(settings: &LogSettings) -> Result<Recovered, LogError> {
    let mut replay = Replay::new(settings);
    let tail = replay.all()?;
    let index = replay.index;
    check_complete(settings, &index)?;
    segment::remove_temporary(&settings.dir)?;
    if let Some(unused) = tail.unused {
        segment::remove(&settings.dir, unused)?;
    }
    drop_rubbish(&tail)?;
    // Sync everything that was just read. If the previous process crashed before a sync, some of it may exist only in the page
    // cache.
    index.segments.values().try_for_each(|held| held.segment.sync())?;
    segment::sync_dir(&settings.dir)?;
    let output = Output::new(settings, tail.segment, tail.end, tail.next_frame);
    output.seal()?;
    Ok(Recovered { index, output })
}

/// Checks that no segment file was lost. Fails if a group still needs an entry that precedes the oldest segment on disk.
pub(super) fn check_complete(settings: &LogSettings, index: &Index) -> Result<(), LogError> {
    let Some((group, entry)) = index.first_gone() else { return Ok(()) };
    let oldest = index.segments.keys().next().map_or(0, |oldest| oldest.saturating_sub(1));
    let reason = format!("this segment or an earlier one is missing: it held entry {entry} of group {group}");
    Err(LogError::damaged(&segment::path(&settings.dir, oldest), 0, reason))
}

/// Zeroes the remains of a torn write. The next write may be too short to overwrite them all, and recovery could then misread the
/// rest as data.
fn drop_rubbish(tail: &Tail) -> Result<(), LogError> {
    let length = tail.rubbish_end - tail.end;
    if length > 0 {
        tail.segment.write(&vec![0; length as usize], tail.end)?;
    }
    Ok(())
}
