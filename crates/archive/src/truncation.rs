//! Removes records at either end of the archive. The oldest records go when they expire. The newest go if the Raft log has lost
//! their entries.

use std::io;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::names;
use crate::segment::ArchiveSegment;
use crate::segment_file::Scan;
use crate::shared::{SegmentsSnapshot, writing};
use crate::sync_mark::Synced;

impl Archive {
    /// Removes all records from this log index on. The Raft log has lost those entries, and will reuse their indexes.
    pub fn truncate_from(&mut self, index: u64) -> io::Result<()> {
        if self.last.is_none_or(|(last, _)| last < index) {
            return Ok(());
        }
        if self.floor() >= index {
            self.store_floor(index.saturating_sub(1), 0)?;
        }
        self.sync()?;
        let shared = Arc::clone(&self.shared);
        let _files = writing(&shared.files);
        let view = shared.view();
        let (kept, removed) = view.segments.split_at(view.segments.partition_point(|segment| segment.first < index));
        let cut = kept.last().map(|last| find_cut(last, index)).transpose()?;
        // The file `synced` says how much data must exist. Update it first: after a crash, recovery would otherwise report the
        // removed records as damage.
        self.mark(cut.as_ref().map_or(Synced::default(), |cut| cut.synced.clone()))?;
        for segment in removed.iter().rev() {
            self.remove(segment.first)?;
        }
        if let Some(Cut { path, synced, is_whole: true }) = cut {
            disk::remove(&path.with_extension(names::INDEX))?;
            disk::sync_dir(&self.dir)?;
            let file = File::open_to_write(&path)?;
            file.cut(synced.open.1)?;
            file.sync()?;
            shared.forget_damage(&path);
        }
        disk::sync_dir(&self.dir)?;
        self.load()
    }

    /// Removes the oldest segments whose records are all older than `time_ms`. Returns how many it removed.
    pub fn forget_before(&mut self, time_ms: u64) -> io::Result<u64> {
        self.expire(time_ms, u64::MAX)
    }

    /// Removes expired segments, oldest first, and returns their number. A segment has expired if all its records are older than
    /// `time_ms`. A segment dated after `now_ms` was written with a wrong clock, so it does not block the removal of later
    /// segments.
    pub fn expire(&mut self, time_ms: u64, now_ms: u64) -> io::Result<u64> {
        let mut count = 0;
        for (at, segment) in self.shared.view().segments.iter().enumerate() {
            match segment.summary() {
                Some(summary) if summary.newest_ms < time_ms => count = at + 1,
                Some(summary) if summary.newest_ms <= now_ms => break,
                // This segment is damaged or dated in the future, so its age is unknown. It is removed when a later segment
                // expires.
                _ => {}
            }
        }

        match (count, self.missing()) {
            (0, _) => {}
            (_, None) => self.forget_oldest(count)?,
            // The gap may lack younger records before these, for example before an import. A higher floor would give them up.
            (_, Some(_)) => self.remove_oldest(count)?,
        }
        Ok(count as u64)
    }

    /// Removes the `count` oldest segments, and raises the floor to their end.
    pub(crate) fn forget_oldest(&mut self, count: usize) -> io::Result<()> {
        let end = self.shared.view().segments[..count].last().map_or(0, |segment| self.end(segment));
        self.raise_floor(end)?;
        self.remove_oldest(count)
    }

    fn remove_oldest(&mut self, count: usize) -> io::Result<()> {
        self.sync()?;
        let shared = Arc::clone(&self.shared);
        let _files = writing(&shared.files);
        let view = shared.view();
        let (old, kept) = view.segments.split_at(count);
        if kept.is_empty() {
            self.tail = None;
        }
        let open = if kept.is_empty() { (0, 0) } else { self.synced.open };
        self.mark(Synced { open, segments: kept.iter().map(|segment| segment.first).collect(), ..self.synced })?;
        for segment in old {
            self.remove(segment.first)?;
        }
        disk::sync_dir(&self.dir)?;
        shared.set_view(SegmentsSnapshot::new(kept.to_vec()));
        Ok(())
    }
}

/// Where to truncate a segment.
struct Cut {
    path: std::path::PathBuf,
    /// The content of the file `synced` after the truncation.
    synced: Synced,
    /// Whether the scan found the truncation offset. If not, the segment is damaged, and stays unchanged until another replica's
    /// copy replaces it.
    is_whole: bool,
}

fn find_cut(segment: &ArchiveSegment, index: u64) -> io::Result<Cut> {
    let path = segment.path.clone();
    let mut last = None;
    let found = Scan::new(&path, segment.first).and_then(|mut scan| {
        let mut offset = scan.offset;
        while let Some(record) = scan.next()?.filter(|record| record.head.index < index) {
            (last, offset) = (Some(record.head.position()), scan.offset);
        }
        Ok(offset)
    });
    let open = |bytes| (segment.first, bytes);
    match found {
        Ok(offset) => Ok(Cut { path, synced: Synced { last, open: open(offset), ..Synced::default() }, is_whole: true }),
        Err(error) => {
            Damage::lasting(error)?;
            let last = Some((index - 1, u32::MAX));
            let bytes = File::open(&path)?.length()?;
            Ok(Cut { path, synced: Synced { last, open: open(bytes), ..Synced::default() }, is_whole: false })
        }
    }
}
