//! Adoption: adds a segment that was fetched from another replica to the local archive.
//!
//! When a new replica starts its first segment, the other replicas are partway through theirs. Its segment boundaries therefore
//! differ, and a fetched segment may end inside a local one. The local records after that point are rewritten into new segments,
//! with the same boundaries as on the other replicas.
//!
//! If the node crashes at any step, the next start completes the adoption.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::index::SegmentSummary;
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::salvage::read_what_is_left;
use crate::segment::{ArchiveSegment, Index};
use crate::segment_file::Scan;
use crate::shared::writing;
use crate::sync_mark::Synced;
use crate::{Position, names};

impl Archive {
    /// Verifies `file`, a segment from another replica, and moves it into the archive. `file` must be on the archive's file
    /// system. Its records replace their local copies, even damaged ones. Adopt several segments newest first.
    ///
    /// An overlapping local segment may extend past the adopted one. Its remaining records are then rewritten. Damaged records
    /// cannot be rewritten, so they count as [`missing`](Self::missing).
    pub fn adopt_segment(&mut self, name: &str, file: &Path) -> Result<(), Damage> {
        let first = names::segment_first(name).ok_or_else(|| Damage::new(file, 0, format!("invalid segment name {name:?}")))?;
        let shared = Arc::clone(&self.shared);
        let _files = writing(&shared.files);
        self.adopt(first, file).map_err(|error| Damage::of(&error, file))
    }

    fn adopt(&mut self, first: u64, file: &Path) -> io::Result<()> {
        let live = Live::of_whole(file, first)?;
        let summary = live.summary();
        self.sync()?;

        let precedes_tail = self.tail.as_ref().is_some_and(|tail| summary.last.0 < tail.segment.first);
        if precedes_tail && self.touched(&self.shared.view().segments, &summary).is_empty() {
            return self.insert(first, file, &live);
        }

        if let Some(lost) = self.lost_on_the_way(&summary)? {
            self.set_missing(self.missing().max(Some(lost)))?;
        }
        self.move_in(file, &names::path(&self.dir, first, names::GOT))?;
        self.place(&summary).inspect_err(|_| self.is_unfinished = true)
    }

    /// Adds a closed segment that overlaps no other, without reading the others. Nearly all segments of a gap are of this kind.
    fn insert(&mut self, first: u64, file: &Path, live: &Live) -> io::Result<()> {
        let path = names::path(&self.dir, first, names::SEGMENT);
        // The segment comes first: a start rebuilds a missing index, but takes an index without its segment for damage.
        self.move_in(file, &path)?;

        let index = Index::Stored(Stored::write(&path.with_extension(names::INDEX), live)?);
        self.shared.change_view(|view| view.insert(ArchiveSegment { first, path, index }));
        self.sync()
    }

    /// Moves a file into the archive's directory. A move between two directories survives a power loss only if both are synced.
    fn move_in(&self, file: &Path, to: &Path) -> io::Result<()> {
        File::open_to_write(file)?.sync()?;
        disk::rename(file, to)?;
        disk::sync_dir(&self.dir)?;
        file.parent().filter(|from| *from != self.dir).map_or(Ok(()), disk::sync_dir)
    }

    /// Finishes adding a segment from another replica, if a crash interrupted that.
    pub(crate) fn finish_adopting(&mut self) -> io::Result<()> {
        for first in names::list(&self.dir, names::GOT)? {
            let got = names::path(&self.dir, first, names::GOT);
            match Live::of_whole(&got, first) {
                Ok(live) => self.place(&live.summary())?,
                Err(error) => {
                    Damage::lasting(error)?;
                    disk::remove(&got)?;
                }
            }
        }
        self.append_old(None)
    }

    fn place(&mut self, new: &SegmentSummary) -> io::Result<()> {
        self.mark(Synced::default())?;
        let view = self.shared.view();
        let touched = self.touched(&view.segments, new);
        if touched.iter().all(|segment| self.is_covered(segment, new)) {
            touched.iter().try_for_each(|segment| self.remove(segment.first))?;
        } else {
            // Move the segments aside from newest to oldest, so that a crash midway leaves an archive without a gap.
            for segment in view.segments.iter().rev().take_while(|segment| segment.first >= touched[0].first) {
                disk::remove(&segment.path.with_extension(names::INDEX))?;
                disk::rename(&segment.path, &segment.path.with_extension(names::OLD))?;
                self.shared.forget_damage(&segment.path);
            }
        }
        disk::sync_dir(&self.dir)?;
        self.load()?;
        self.append_old(Some(new.first))?;
        let first = new.first.0;
        disk::rename(&names::path(&self.dir, first, names::GOT), &names::path(&self.dir, first, names::SEGMENT))?;
        disk::sync_dir(&self.dir)?;
        self.load()?;
        self.append_old(None)?;
        self.sync()
    }

    /// Appends the records from the `.old` files, up to the position `before` if given. A local segment is renamed to `.old` when
    /// another replica's segment takes its place.
    fn append_old(&mut self, before: Option<Position>) -> io::Result<()> {
        let (old, mut is_damaged) = (names::list(&self.dir, names::OLD)?, false);
        for first in old.iter().copied().filter(|first| before.is_none_or(|before| *first < before.0)) {
            if let Err(error) = self.append_rest(first, before) {
                Damage::lasting(error)?;
                is_damaged = true;
                for (head, body) in read_what_is_left(&names::path(&self.dir, first, names::OLD), first)? {
                    if before.is_none_or(|before| head.position() < before) {
                        self.write(&head, &body)?;
                    }
                }
            }
        }
        if old.is_empty() {
            return Ok(());
        }
        self.sync()?;
        if is_damaged && self.missing().is_none() {
            self.set_missing(self.last.map(|last| last.0))?;
        }
        if before.is_none() {
            old.iter().try_for_each(|first| disk::remove(&names::path(&self.dir, *first, names::OLD)))?;
            disk::sync_dir(&self.dir)?;
        }
        Ok(())
    }

    fn append_rest(&mut self, first: u64, before: Option<Position>) -> io::Result<()> {
        let mut scan = self.scan_rest(&names::path(&self.dir, first, names::OLD), first)?;
        while let Some(record) = scan.next()?.filter(|record| before.is_none_or(|before| record.head.position() < before)) {
            self.write(&record.head, &record.body)?;
        }
        Ok(())
    }

    /// Scans an `.old` file: a local segment that was renamed to make way for a fetched one. The scan may skip records that the
    /// open segment already has.
    fn scan_rest(&self, path: &Path, first: u64) -> io::Result<Scan> {
        match self.tail.as_ref().filter(|tail| tail.segment.first == first) {
            Some(tail) => scan_after(path, first, tail.bytes),
            None => Scan::new(path, first),
        }
    }

    /// Returns the highest log index that adopting the segment `new` could lose; `None` if nothing is at risk. Adoption may
    /// rewrite local segments, and a rewrite drops damaged records.
    fn lost_on_the_way(&self, new: &SegmentSummary) -> io::Result<Option<u64>> {
        let view = self.shared.view();
        let touched = self.touched(&view.segments, new);
        let mut lost = None;
        if touched.iter().all(|segment| self.is_covered(segment, new)) {
            return Ok(lost);
        }
        for segment in view.segments.iter().filter(|segment| segment.first >= touched[0].first) {
            let is_same = segment.first == new.first.0;
            let scan = match is_same {
                true => scan_after(&segment.path, segment.first, new.bytes),
                false => Scan::new(&segment.path, segment.first),
            };
            if let Err(error) = scan.and_then(Scan::finish) {
                Damage::lasting(error)?;
                lost = lost.max(Some(self.end(segment).0));
            }
        }
        Ok(lost)
    }

    /// The local segments that overlap `new`.
    fn touched<'a>(&self, segments: &'a [Arc<ArchiveSegment>], new: &SegmentSummary) -> Vec<&'a Arc<ArchiveSegment>> {
        segments.iter().filter(|segment| segment.begin() <= new.last && self.end(segment) >= new.first).collect()
    }

    fn is_covered(&self, segment: &ArchiveSegment, new: &SegmentSummary) -> bool {
        let is_open = self.tail.as_ref().is_some_and(|tail| tail.segment.first == segment.first);
        let is_same = segment.first == new.first.0;
        let is_lost = matches!(segment.index, Index::Lost { .. });
        // If a segment's index is lost, its end is unknown. But all replicas close a segment at the same record. So `new` covers
        // any closed segment with the same start.
        is_same && is_lost && !is_open || segment.begin() >= new.first && self.end(segment) <= new.last
    }

    /// The position of a segment's last record; an upper bound if the segment is damaged.
    fn end(&self, segment: &ArchiveSegment) -> Position {
        match (&segment.index, &self.tail, self.last) {
            (Index::Lost { .. }, Some(tail), Some(last)) if tail.segment.first == segment.first => last,
            _ => segment.last(),
        }
    }
}

/// Starts a scan of a segment. If the segment is damaged, the scan begins at the offset `bytes`.
///
/// The caller already has the skipped part, in another copy that is `bytes` long. Copies of a segment differ only in length.
fn scan_after(path: &Path, first: u64, bytes: u64) -> io::Result<Scan> {
    match Live::scan(path, first) {
        (_, Ok(())) => Scan::new(path, first),
        _ => Scan::starting_at(path, first, bytes),
    }
}
