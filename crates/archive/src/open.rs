//! Opens an archive, and recovers from torn writes and damaged files.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, RwLock};

use crate::archive::{Archive, Tail, day_of};
use crate::damage::Damage;
use crate::disk::{self, File};
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::party::PartyNames;
use crate::segment::{ArchiveSegment, Index};
use crate::shared::{SegmentsSnapshot, SharedArchive, writing};
use crate::sync_mark::Synced;
use crate::{Position, floor_in, names, segment_file};

impl Archive {
    pub(crate) fn open_sized(dir: &Path, segment_bytes_max: u64, party_names: PartyNames) -> io::Result<Self> {
        disk::create_dir(dir)?;
        for first in names::list(dir, names::SEGMENT)? {
            segment_file::check_format(&names::path(dir, first, names::SEGMENT), first)?;
        }
        names::remove_unfinished(dir)?;
        let (shared, synced) = (Arc::new(SharedArchive::new(party_names)), Synced::default());
        let dir = dir.to_owned();
        let mut archive =
            Self { dir, segment_bytes_max, shared, tail: None, last: None, synced, is_unfinished: false, layout: 0 };

        // Only its index knows a closed segment's length. Without it, only other replicas can show a cut between two records.
        if archive.lacks_an_index()? {
            archive.mark_uncompared()?;
        }

        archive.load()?;
        archive.load_missing()?;
        archive.load_uncompared();
        archive.finish_adopting()?;
        archive.shared.floor.store(floor_in(&archive.dir)?, Ordering::Relaxed);
        Ok(archive)
    }

    fn lacks_an_index(&self) -> io::Result<bool> {
        let mut closed = names::list(&self.dir, names::SEGMENT)?;
        closed.pop_last();

        Ok(closed.into_iter().any(|first| Stored::open(&names::path(&self.dir, first, names::INDEX)).is_err()))
    }

    /// Loads all segments from the directory. If any `ArchiveReader` exists, the caller must hold the `files` lock.
    pub(crate) fn load(&mut self) -> io::Result<()> {
        self.layout += 1;
        let mut damaged = Vec::new();
        self.synced = Synced::read(&self.dir).or_else(|error| {
            damaged.push(Damage::lasting(error)?);
            io::Result::Ok(Synced::default())
        })?;
        let mut firsts = self.expected()?;
        (self.tail, self.last) = (None, self.synced.last);
        while let Some(first) = firsts.pop_last() {
            if let Some((tail, last)) = self.load_last(first)? {
                (self.tail, self.last) = (Some(tail), self.last.max(Some(last)));
                break;
            }
        }
        let mut next = self.tail.as_ref().map_or(u64::MAX, |tail| tail.segment.first);
        let mut segments: Vec<_> = self.tail.iter().map(|tail| Arc::clone(&tail.segment)).collect();
        for first in firsts.into_iter().rev() {
            segments.push(Arc::new(self.load_closed(first, next, &mut damaged)?));
            next = first;
        }
        segments.reverse();
        damaged.extend(segments.iter().filter_map(|segment| match &segment.index {
            Index::Lost { damage, .. } => Some(damage.clone()),
            _ => None,
        }));
        damaged.into_iter().for_each(|damage| self.shared.note(damage));
        self.shared.set_view(SegmentsSnapshot::new(segments));
        Ok(())
    }

    /// Lists all segments that should exist, even if their files are lost. Each is given by the log index of its first record.
    fn expected(&self) -> io::Result<BTreeSet<u64>> {
        let mut firsts = names::list(&self.dir, names::SEGMENT)?;
        // The archive always deletes an index file before its segment. An index file on its own thus reveals a lost segment.
        firsts.extend(names::list(&self.dir, names::INDEX)?);
        let (open, bytes) = self.synced.open;
        firsts.extend((bytes > 0).then_some(open));
        firsts.extend(&self.synced.segments);
        Ok(firsts)
    }

    /// Opens the last segment for appending, even if it was already closed. This is safe: the writer will close it again, at the
    /// same record as the other replicas.
    ///
    /// If a crash left the segment without a record, removes the segment and returns `None`.
    fn load_last(&self, first: u64) -> io::Result<Option<(Tail, Position)>> {
        let path = names::path(&self.dir, first, names::SEGMENT);
        let (synced_bytes, synced_last) = self.synced_of(first);
        let (live, read) = Live::scan(&path, first, self.shared.party_names);
        let (mut bytes, mut last) = (live.bytes(), live.last());
        let day = if live.is_empty() { self.synced.day } else { day_of(live.summary().newest_ms) };
        let damage = read.err().map(Damage::lasting).transpose()?;
        let index = if bytes < synced_bytes {
            let damage = damage.unwrap_or_else(|| Damage::truncated(&path, bytes));
            // The file has lost records that were already synced. Continue at its former length, so that offsets stay equal on
            // all replicas. Another replica will supply an intact copy of the segment.
            (bytes, last) = (synced_bytes, synced_last);
            if !path.exists() {
                File::create(&path)?;
            }
            Index::Lost { damage, last: u64::MAX }
        } else if live.is_empty() {
            self.remove(first)?;
            return Ok(None);
        } else {
            Index::Live(RwLock::new(live))
        };
        let file = File::open_to_write(&path)?;
        if file.length()? > bytes {
            file.cut(bytes)?;
            file.sync()?;
        }
        let segment = Arc::new(ArchiveSegment { first, path, index });
        Ok(Some((Tail { segment, file, bytes, day, unwritten: Default::default() }, last)))
    }

    /// Returns how many bytes of a segment are known to be synced, and the position of its last synced record. `first` is the log
    /// index at which the segment starts.
    fn synced_of(&self, first: u64) -> (u64, Position) {
        let (open, bytes) = self.synced.open;
        let marked = self.synced.last.filter(|_| open == first).map_or((0, (0, 0)), |last| (bytes, last));
        // The index file is written only after the segment is synced, so every byte that the index covers was synced.
        let index = Stored::open(&names::path(&self.dir, first, names::INDEX));
        index.map_or((0, (0, 0)), |index| (index.summary.bytes, index.summary.last)).max(marked)
    }

    /// Removes a segment and its index file.
    pub(crate) fn remove(&self, first: u64) -> io::Result<()> {
        let path = names::path(&self.dir, first, names::SEGMENT);
        disk::remove(&path.with_extension(names::INDEX))?;
        disk::remove(&path)?;
        self.shared.forget_damage(&path);
        Ok(())
    }

    /// Loads a closed segment, and rebuilds its index file if necessary. The following segment starts at the log index `next`.
    fn load_closed(&self, first: u64, next: u64, damaged: &mut Vec<Damage>) -> io::Result<ArchiveSegment> {
        let path = names::path(&self.dir, first, names::SEGMENT);
        let index_path = path.with_extension(names::INDEX);
        let length = match File::open(&path).and_then(|file| file.length()) {
            Ok(length) => Ok(length),
            Err(error) => Err(Damage::lasting(error)?),
        };

        let stored = Stored::open(&index_path);
        let bytes = stored.as_ref().map_or(0, |stored| stored.summary.bytes);
        if let Ok(stored) = stored.and_then(Stored::with_filter) {
            let damage = match &length {
                Ok(length) if *length < bytes => Some(Damage::truncated(&path, *length)),
                Ok(_) => None,
                Err(damage) => Some(damage.clone()),
            };
            // Keep the index of a damaged segment: it shows which rooms and accounts are affected.
            if damage.is_some() || length.is_ok_and(|length| length == bytes) {
                damaged.extend(damage);
                return Ok(ArchiveSegment { first, path, index: Index::Stored(stored) });
            }
        }

        let index = match self.shared.scan_closed(&path, first, bytes) {
            Ok(live) => Index::Stored(Stored::write(&index_path, &live)?),
            Err(error) => Index::Lost { damage: Damage::lasting(error)?, last: next - 1 },
        };
        Ok(ArchiveSegment { first, path, index })
    }
}

impl SharedArchive {
    /// Rebuilds the index of a closed segment. The caller must not hold the `files` lock.
    pub fn mend(&self, first: u64) -> io::Result<()> {
        let _files = writing(&self.files);
        let view = self.view();
        let Some(segment) = view.by_first(first).filter(|segment| !segment.is_open()) else { return Ok(()) };

        let known_bytes = segment.summary().map_or(0, |summary| summary.bytes);
        let live = self.scan_closed(&segment.path, first, known_bytes)?;
        self.replace_index(segment, &live)
    }

    /// Makes `live` the index of a closed segment. The caller holds the `files` lock.
    pub fn replace_index(&self, segment: &ArchiveSegment, live: &Live) -> io::Result<()> {
        let stored = Stored::write(&segment.path.with_extension(names::INDEX), live)?;
        let mended = ArchiveSegment { first: segment.first, path: segment.path.clone(), index: Index::Stored(stored) };
        self.change_view(|view| view.replace(mended));
        Ok(())
    }

    /// Reads a segment for a new index. A file that is cut between two records looks intact, and only the old index knows its
    /// length.
    fn scan_closed(&self, path: &Path, first: u64, known_bytes: u64) -> io::Result<Live> {
        let live = Live::of_whole(path, first, self.party_names)?;
        if live.bytes() < known_bytes {
            return Err(Damage::truncated(path, live.bytes()).into());
        }
        Ok(live)
    }
}
