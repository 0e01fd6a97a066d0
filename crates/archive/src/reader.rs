//! Read access to an archive, from any thread.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::damage::Damage;
use crate::disk::read_readable;
use crate::imported::IMPORTED;
use crate::shared::{SegmentsSnapshot, SharedArchive, reading};
use crate::{Record, RecordPage, RecordQuery, SegmentInfo, names, page};

/// A sifted page ends once it has read this many bytes of bodies. That bounds its memory, and how long a wipe waits for it.
const SIFTED_BYTES_MAX: usize = 1 << 20;

/// Answers queries while the [`Archive`](crate::Archive) is being written. A query sees every record appended before it started.
/// Clones are cheap.
#[derive(Debug, Clone)]
pub struct ArchiveReader {
    pub(crate) shared: Arc<SharedArchive>,
}

impl ArchiveReader {
    /// Reads one page. If the page needs a damaged record, the error names the file.
    pub fn page(&self, query: &RecordQuery) -> Result<RecordPage, Damage> {
        self.read(|view| page::page(&self.shared, view, query, usize::MAX, |_| true))
    }

    /// Like [`page`](Self::page), but it copies only the records whose bodies pass `keep`, and may end early. It always has the
    /// record at which it has ended. `keep` runs under a lock, so it must not read the archive.
    pub fn sifted_page(&self, query: &RecordQuery, keep: impl Fn(&[u8]) -> bool) -> Result<RecordPage, Damage> {
        let page = self.read(|view| page::page(&self.shared, view, query, SIFTED_BYTES_MAX, &keep))?;

        // The client's next query names this record by its id, and a search ends far from where it began.
        let end = if query.backwards { page.records.first() } else { page.records.last() };
        if let Some(end) = end.filter(|end| !page.complete && end.part >= IMPORTED) {
            self.shared.last_found.store(end.index, Ordering::Relaxed);
        }
        Ok(page)
    }

    pub fn get(&self, owner: u64, index: u64, part: u32) -> Result<Option<Record>, Damage> {
        self.read(|view| page::get(&self.shared, view, owner, (index, part)))
    }

    /// Reads one record; `None` if it is absent or damaged. Unlike [`get`](Self::get), this works even if the archive has a gap.
    pub fn find(&self, owner: u64, index: u64, part: u32) -> io::Result<Option<Record>> {
        self.read_if_whole(|view| page::find_record(view, owner, (index, part)))
    }

    /// How many records the room or account `owner` has. The count may omit records in damaged segments.
    pub fn count(&self, owner: u64) -> u64 {
        let _files = reading(&self.shared.files);
        self.shared.view().count(owner)
    }

    /// The index up to which records may be missing; see [`Archive::missing`](crate::Archive::missing).
    pub fn missing(&self) -> Option<u64> {
        self.shared.missing().map(|missing| missing.upto)
    }

    /// The log index up to which expiry or eviction may have removed records.
    pub fn floor(&self) -> u64 {
        self.shared.floor.load(Ordering::Relaxed)
    }

    /// The names of the damaged segments, which [`segments`](Self::segments) leaves out. It never waits for the writer.
    pub fn damaged_segments(&self) -> Vec<String> {
        let first = |damage: &Damage| names::segment_first(damage.file.file_name()?.to_str()?);
        self.shared.damaged().iter().filter_map(first).map(names::segment_name).collect()
    }

    /// All segments without known damage, the oldest first.
    pub fn segments(&self) -> Vec<SegmentInfo> {
        let _files = reading(&self.shared.files);
        let view = self.shared.view();
        let good = view.segments.iter().filter(|segment| self.shared.damage_of(&segment.path).is_none());
        good.filter_map(|segment| segment.info()).collect()
    }

    /// Reads a chunk of a segment, even a damaged one, for another replica. A result shorter than `max` marks the end of the segment.
    pub fn read_segment(&self, name: &str, offset: u64, max: usize) -> io::Result<Vec<u8>> {
        let _files = reading(&self.shared.files);
        let view = self.shared.view();
        let segment = view.by_name(name);
        let segment =
            segment.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("segment {name:?} does not exist")))?;

        // Stop at the indexed length: the writer may be in the middle of appending a record.
        let bytes = segment.summary().map_or(u64::MAX, |summary| summary.bytes);
        let left = usize::try_from(bytes.saturating_sub(offset)).unwrap_or(usize::MAX);
        read_readable(&segment.path, offset, max.min(left))
    }

    pub(crate) fn read<T>(&self, read: impl Fn(&SegmentsSnapshot) -> io::Result<T>) -> Result<T, Damage> {
        let attempt = || {
            let _files = reading(&self.shared.files);
            read(&self.shared.view())
        };
        attempt().or_else(|error| if self.mend(&error) { attempt() } else { Err(error) }).map_err(|error| self.name(&error))
    }

    /// Runs `read`. If a file is corrupt, marks it for repair and returns `Ok(None)`. A transient I/O failure is returned as an
    /// error and triggers no repair.
    pub(crate) fn read_if_whole<T>(&self, read: impl Fn(&SegmentsSnapshot) -> io::Result<Option<T>>) -> io::Result<Option<T>> {
        self.read(read).or_else(|failure| match self.shared.damage_of(&failure.file) {
            Some(_) => Ok(None),
            None => Err(io::Error::other(failure)),
        })
    }

    /// If the error is about an index file, rebuilds that index. Returns whether it did.
    fn mend(&self, error: &io::Error) -> bool {
        let index = Damage::within(error).filter(|damage| damage.file.extension().is_some_and(|end| end == names::INDEX));
        let first = index.and_then(|damage| names::first_of(&damage.file));
        first.is_some_and(|first| match self.shared.mend(first) {
            Ok(()) => true,
            Err(error) => {
                self.name(&error);
                false
            }
        })
    }

    /// Converts an I/O error to a `Damage`. If the damage is permanent, also records it for `Archive::damaged`.
    fn name(&self, error: &io::Error) -> Damage {
        if let Some(damage) = Damage::within(error) {
            self.shared.note(damage.clone());
        }
        Damage::of(error, std::path::Path::new(""))
    }
}
