//! Segments go from one replica to another.
//!
//! A segment that arrives may reach into others here: a new replica begins in the middle of one. Then the records behind the new
//! segment are appended again, so that all later segments begin and end where they do on the other replicas. Each step leaves
//! files from which the next start can go on.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::index::Summary;
use crate::index::live::Live;
use crate::salvaging::read_what_is_left;
use crate::segment::{Index, Segment};
use crate::segment_file::Scan;
use crate::shared::writing;
use crate::synced::Synced;
use crate::{Position, names};

impl Archive {
    /// Checks a segment that came from another replica, and moves the file into its place. The file must be on the same file
    /// system. Replaces what the archive has of these records, also if that is damaged. Adopt the newest segment first.
    ///
    /// The new segment may end within one of this archive. Damage behind its end is [`missing`](Self::missing) afterwards.
    pub fn adopt_segment(&mut self, name: &str, file: &Path) -> Result<(), Damage> {
        let first = names::segment_first(name).ok_or_else(|| Damage::new(file, 0, format!("invalid segment name {name:?}")))?;
        let shared = Arc::clone(&self.shared);
        let _files = writing(&shared.files);
        self.adopt(first, file).map_err(|error| Damage::of(&error, file))
    }

    fn adopt(&mut self, first: u64, file: &Path) -> io::Result<()> {
        let summary = Live::of_whole(file, first)?.summary();
        self.sync()?;
        if let Some(lost) = self.lost_on_the_way(&summary)? {
            self.set_missing(self.missing().max(Some(lost)))?;
        }
        File::open_to_write(file)?.sync()?;
        disk::rename(file, &names::path(&self.dir, first, names::GOT))?;
        disk::sync_dir(&self.dir)?;
        self.place(&summary).inspect_err(|_| self.is_unfinished = true)
    }

    /// Finishes what a crash interrupted.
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

    fn place(&mut self, new: &Summary) -> io::Result<()> {
        self.mark(Synced::default())?;
        let view = self.shared.view();
        let touched = self.touched(&view.segments, new);
        if touched.iter().all(|segment| self.is_covered(segment, new)) {
            touched.iter().try_for_each(|segment| self.remove(segment.first))?;
        } else {
            // The newest first: what is left is always the beginning of the archive.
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

    /// Appends what was moved aside: all of it, or only what is in front of a position.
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

    /// The records that the open segment does not have.
    fn scan_rest(&self, path: &Path, first: u64) -> io::Result<Scan> {
        match self.tail.as_ref().filter(|tail| tail.segment.first == first) {
            Some(tail) => scan_behind(path, first, tail.bytes),
            None => Scan::new(path, first),
        }
    }

    /// Up to which index records will be missing because they have to be appended again and cannot be read.
    fn lost_on_the_way(&self, new: &Summary) -> io::Result<Option<u64>> {
        let view = self.shared.view();
        let touched = self.touched(&view.segments, new);
        let mut lost = None;
        if touched.iter().all(|segment| self.is_covered(segment, new)) {
            return Ok(lost);
        }
        for segment in view.segments.iter().filter(|segment| segment.first >= touched[0].first) {
            let is_same = segment.first == new.first.0;
            let scan = match is_same {
                true => scan_behind(&segment.path, segment.first, new.bytes),
                false => Scan::new(&segment.path, segment.first),
            };
            if let Err(error) = scan.and_then(Scan::finish) {
                Damage::lasting(error)?;
                lost = lost.max(Some(self.end(segment).0));
            }
        }
        Ok(lost)
    }

    /// The segments that share records with the new one.
    fn touched<'a>(&self, segments: &'a [Arc<Segment>], new: &Summary) -> Vec<&'a Arc<Segment>> {
        segments.iter().filter(|segment| segment.begin() <= new.last && self.end(segment) >= new.first).collect()
    }

    fn is_covered(&self, segment: &Segment, new: &Summary) -> bool {
        let is_open = self.tail.as_ref().is_some_and(|tail| tail.segment.first == segment.first);
        let is_same = segment.first == new.first.0;
        let is_lost = matches!(segment.index, Index::Lost { .. });
        // Other replicas close a segment where this one did.
        is_same && is_lost && !is_open || segment.begin() >= new.first && self.end(segment) <= new.last
    }

    /// The last record of a segment, as far as anybody knows.
    fn end(&self, segment: &Segment) -> Position {
        match (&segment.index, &self.tail, self.last) {
            (Index::Lost { .. }, Some(tail), Some(last)) if tail.segment.first == segment.first => last,
            _ => segment.last(),
        }
    }
}

/// Two segments with the same first record have the same bytes, up to the end of the shorter one. So damage in front of that does
/// no harm.
fn scan_behind(path: &Path, first: u64, bytes: u64) -> io::Result<Scan> {
    match Live::scan(path, first) {
        (_, Ok(())) => Scan::new(path, first),
        _ => Scan::behind(path, first, bytes),
    }
}
