//! Adoption: puts a fetched or merged segment into the archive. It never drops an intact local record.
//!
//! When a new replica starts its first segment, the other replicas are partway through theirs. Its segment boundaries therefore
//! differ, and a fetched segment may end inside a local one. The local records after that point are rewritten into new segments,
//! with the same boundaries as on the other replicas.
//!
//! If the node crashes at any step, the next start completes the adoption.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::index::SegmentSummary;
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::merge::Merge;
use crate::repair::{Loss, MergeError};
use crate::segment::{ArchiveSegment, Index};
use crate::segment_copy::{SegmentCopy, StoredRecord};
use crate::shared::writing;
use crate::sync_mark::Synced;
use crate::{Position, names};

/// The most segments that an adoption rewrites to get a peer's boundaries. The writer waits meanwhile. Other boundaries
/// only make comparisons slower.
const REWRITTEN_MAX: usize = 64;

impl Archive {
    /// Verifies `file`, a segment from another replica, and moves it into the archive. `file` must be on the archive's file
    /// system. Local records in its range are merged with it. Adopt several segments newest first.
    pub fn adopt_segment(&mut self, name: &str, file: &Path) -> Result<(), MergeError> {
        let invalid_name = || MergeError::BadCopy(Damage::new(file, 0, format!("invalid segment name {name:?}")));
        let first = names::segment_first(name).ok_or_else(invalid_name)?;
        let live = match Live::of_whole(file, first, self.shared.party_names) {
            Ok(live) => live,
            Err(error) => return Err(MergeError::BadCopy(Damage::lasting(error)?)),
        };

        let indexes = first..=live.last().0;
        if self.overlapping(&indexes).is_empty() {
            return Ok(self.put(file, &live)?);
        }

        let mut foreign = Merge::default();
        foreign.add(SegmentCopy::read(file, first)?);
        // The merged segment needs the space.
        disk::remove(file)?;
        let plan = self.plan_merge(&foreign, indexes, Loss::Refused)?;
        Ok(self.install_cutting(plan, true)?)
    }

    /// Whether the segments from the log index `from` on can be appended again. That would hide damage.
    pub(crate) fn can_rewrite_from(&self, from: u64) -> io::Result<bool> {
        let later = self.overlapping(&(from..=u64::MAX));
        if later.len() > REWRITTEN_MAX {
            return Ok(false);
        }

        for segment in later {
            self.read_own(&segment)?;
        }
        Ok(self.reader().damaged_segments().is_empty())
    }

    /// Moves a verified segment into the archive. It must have all intact local records in its range.
    pub(crate) fn put(&mut self, file: &Path, live: &Live) -> io::Result<()> {
        self.sync()?;
        let shared = Arc::clone(&self.shared);
        let _files = writing(&shared.files);

        let summary = live.summary();
        let (first, last) = (summary.first.0, summary.last.0);
        let precedes_tail = self.tail.as_ref().is_some_and(|tail| last < tail.segment.first);
        if precedes_tail && self.overlapping(&(first..=last)).is_empty() {
            return self.insert(first, file, live);
        }

        let got = names::path(&self.dir, first, names::GOT);
        self.move_in(file, &got).inspect_err(|_| self.is_unfinished = got.exists())?;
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
            match Live::of_whole(&got, first, self.shared.party_names) {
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
        let touched = self.overlapping(&(new.first.0..=new.last.0));
        let mut must_rewrite = !names::list(&self.dir, names::OLD)?.is_empty();
        for segment in &touched {
            must_rewrite |= !self.is_covered(segment, new)?;
        }

        if must_rewrite {
            self.rewrite_around(new, touched.first().map_or(new.first.0, |segment| segment.first))?;
        } else {
            self.replace(&touched, Some(new))?;
        }
        self.sync()
    }

    /// Whether all intact records of `segment` lie in the range of `new`.
    fn is_covered(&self, segment: &ArchiveSegment, new: &SegmentSummary) -> io::Result<bool> {
        let range = new.first..=new.last;
        if range.contains(&segment.begin()) && range.contains(&segment.last()) {
            return Ok(true);
        }
        Ok(self.read_own(segment)?.records.iter().all(|record| range.contains(&record.head.position())))
    }

    /// Removes those of `segments` that are still damaged, and have no intact record.
    pub(crate) fn drop_empty(&mut self, segments: &[Arc<ArchiveSegment>]) -> io::Result<()> {
        let shared = Arc::clone(&self.shared);
        for segment in segments.iter().filter(|segment| shared.damage_of(&segment.path).is_some()) {
            if self.read_own(segment)?.records.is_empty() {
                let _files = writing(&shared.files);
                self.replace(std::slice::from_ref(segment), None).inspect_err(|_| self.is_unfinished = true)?;
            }
        }
        Ok(())
    }

    /// Removes the `old` segments, and puts `new` in their place. All others stay as they are, damaged or not.
    fn replace(&mut self, old: &[Arc<ArchiveSegment>], new: Option<&SegmentSummary>) -> io::Result<()> {
        let mut lengths: BTreeMap<u64, u64> = self.all_segments().iter().map(|info| (info.first, info.bytes)).collect();
        lengths.retain(|first, _| old.iter().all(|segment| segment.first != *first));
        lengths.extend(new.map(|new| (new.first.0, new.bytes)));

        // Without the length of the last segment, loading would take its damage for a torn write, and cut off all that follows.
        self.mark(Synced {
            last: self.last.max(new.map(|new| new.last)),
            open: lengths.last_key_value().map_or((0, 0), |(first, bytes)| (*first, *bytes)),
            day: self.synced.day,
            segments: lengths.into_keys().collect(),
        })?;

        old.iter().try_for_each(|segment| self.remove(segment.first))?;
        disk::sync_dir(&self.dir)?;
        match new {
            Some(new) => self.take_got(new),
            None => self.load(),
        }
    }

    /// Appends the segments from the log index `from` on again, before and after `new`.
    fn rewrite_around(&mut self, new: &SegmentSummary, from: u64) -> io::Result<()> {
        let last = self.last;
        self.mark(Synced::default())?;

        // Move the segments aside from newest to oldest, so that a crash midway leaves an archive without a gap.
        for segment in self.shared.view().segments.iter().rev().take_while(|segment| segment.first >= from) {
            disk::remove(&segment.path.with_extension(names::INDEX))?;
            disk::rename(&segment.path, &segment.path.with_extension(names::OLD))?;
            self.shared.forget_damage(&segment.path);
        }
        disk::sync_dir(&self.dir)?;
        self.load()?;

        self.append_old(Some(new.first))?;
        self.take_got(new)?;
        self.append_old(None)?;
        self.last = self.last.max(last);
        Ok(())
    }

    fn take_got(&mut self, new: &SegmentSummary) -> io::Result<()> {
        let first = new.first.0;
        disk::rename(&names::path(&self.dir, first, names::GOT), &names::path(&self.dir, first, names::SEGMENT))?;
        disk::sync_dir(&self.dir)?;
        self.load()
    }

    /// Appends the records from the `.old` files, up to the position `before` if given.
    fn append_old(&mut self, before: Option<Position>) -> io::Result<()> {
        let old = names::list(&self.dir, names::OLD)?;
        for first in old.iter().copied().filter(|first| before.is_none_or(|before| *first < before.0)) {
            let path = names::path(&self.dir, first, names::OLD);
            let copy = SegmentCopy::read(&path, first)?;
            let is_damaged = !copy.is_intact(disk::length(&path));

            for StoredRecord { head, mut body } in copy.records {
                if before.is_none_or(|before| head.position() < before) {
                    body.resize(head.length as usize, 0);
                    self.write(&head, &body)?;
                }
            }

            self.sync()?;
            if is_damaged {
                let before_next = old.range(first + 1..).next().map(|next| next - 1);
                self.set_missing(self.missing().max(before_next).max(self.last.map(|last| last.0)))?;
            }
            // Each file goes at once, so that the disk needs room for only one more segment.
            if before.is_none() {
                disk::remove(&path)?;
                disk::sync_dir(&self.dir)?;
            }
        }
        Ok(())
    }
}
