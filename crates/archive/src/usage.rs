//! The disk usage of an archive.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use crate::archive::Archive;
use crate::disk::allocated;
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::names;
use crate::party::no_names;
use crate::reader::ArchiveReader;
use crate::segment::ArchiveSegment;

/// The number and size of the records that belong to one room or account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct OwnerUsage {
    pub records: u64,
    /// The total size of the owner's records, including their headers and any wiped bodies.
    pub bytes: u64,
}

impl Archive {
    /// The disk space of the archive's segments and index files, in bytes.
    pub fn disk_bytes(&self) -> u64 {
        self.shared.view().segments.iter().map(|segment| segment.disk_bytes()).sum()
    }

    /// The time of the newest record.
    pub fn newest_ms(&self) -> Option<u64> {
        Some(self.shared.view().segments.last()?.summary()?.newest_ms)
    }
}

/// When a segment ends, and how long its file is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentAge {
    pub newest_ms: u64,
    pub bytes: u64,
}

impl ArchiveReader {
    /// The ages of the readable segments. This reads no file.
    pub fn ages(&self) -> Vec<SegmentAge> {
        let view = self.shared.view();
        let summaries = view.segments.iter().filter_map(|segment| segment.summary());
        summaries.map(|summary| SegmentAge { newest_ms: summary.newest_ms, bytes: summary.bytes }).collect()
    }
}

impl ArchiveSegment {
    pub fn disk_bytes(&self) -> u64 {
        allocated(&self.path) + allocated(&self.path.with_extension(names::INDEX))
    }
}

/// The disk usage of each room or account in the archive at `dir`. Skips unreadable records. Changes no file, so the archive may
/// be written meanwhile.
pub fn usage_by_owner(dir: &Path) -> io::Result<BTreeMap<u64, OwnerUsage>> {
    let mut owners: BTreeMap<u64, OwnerUsage> = BTreeMap::new();
    for first in names::list(dir, names::SEGMENT)? {
        let (mut offsets, mut end) = offsets(dir, first);
        offsets.sort_unstable();
        for (offset, owner) in offsets.into_iter().rev() {
            let usage = owners.entry(owner).or_default();
            usage.records += 1;
            usage.bytes += end.saturating_sub(offset.into());
            end = offset.into();
        }
    }
    Ok(owners)
}

/// Returns `(offset, owner)` for each record of a segment, and the end offset of the last record. An owner is a room or an
/// account. `first` is the segment's first log index.
fn offsets(dir: &Path, first: u64) -> (Vec<(u32, u64)>, u64) {
    let stored = Stored::open(&names::path(dir, first, names::INDEX));
    stored.and_then(|stored| Ok((stored.offsets()?, stored.summary.bytes))).unwrap_or_else(|_| {
        let (live, _) = Live::scan(&names::path(dir, first, names::SEGMENT), first, no_names);
        let offsets = live.owners.iter().flat_map(|(owner, entries)| entries.iter().map(|live| (live.entry.offset, *owner)));
        (offsets.collect(), live.bytes())
    })
}
