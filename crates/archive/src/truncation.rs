//! What goes at one end: records that the log lost, and old segments.

use std::io;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::names;
use crate::segment::Segment;
use crate::segment_file::Scan;
use crate::shared::{View, writing};
use crate::synced::Synced;

impl Archive {
    /// Removes all records from this index on: the log lost them, and will use their indexes again.
    pub fn truncate_from(&mut self, index: u64) -> io::Result<()> {
        if self.last.is_none_or(|(last, _)| last < index) {
            return Ok(());
        }
        self.sync()?;
        let shared = Arc::clone(&self.shared);
        let _files = writing(&shared.files);
        let view = shared.view();
        let (kept, removed) = view.segments.split_at(view.segments.partition_point(|segment| segment.first < index));
        let cut = kept.last().map(|last| find_cut(last, index)).transpose()?;
        // From now on, what will be missing is not taken for damage.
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

    /// Removes the oldest segments, as long as all their records are older than this. Gives the number of segments.
    pub fn forget_before(&mut self, time_ms: u64) -> io::Result<u64> {
        self.expire(time_ms, u64::MAX)
    }

    /// The same, but segments that a wrong clock has dated after `now_ms` do not protect the later ones.
    pub fn expire(&mut self, time_ms: u64, now_ms: u64) -> io::Result<u64> {
        let mut count = 0;
        for (at, segment) in self.shared.view().segments.iter().enumerate() {
            match segment.summary() {
                Some(summary) if summary.newest_ms < time_ms => count = at + 1,
                Some(summary) if summary.newest_ms <= now_ms => break,
                // It is damaged or misdated, and goes with the next one.
                _ => {}
            }
        }
        if count > 0 {
            self.forget_oldest(count)?;
        }
        Ok(count as u64)
    }

    /// Removes the `count` oldest segments.
    pub(crate) fn forget_oldest(&mut self, count: usize) -> io::Result<()> {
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
            shared.note_forgotten(segment.last().0);
        }
        disk::sync_dir(&self.dir)?;
        shared.set_view(View::new(kept.to_vec()));
        Ok(())
    }
}

/// Where a segment has to be cut.
struct Cut {
    path: std::path::PathBuf,
    /// What the mark says then.
    synced: Synced,
    /// Whether the place was found. If not, the damaged segment stays as it is until another replica gives a good one.
    is_whole: bool,
}

fn find_cut(segment: &Segment, index: u64) -> io::Result<Cut> {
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
