//! Filler records, which free the disk space of records that can no longer be queried.
//!
//! A filler is a record that is marked as wiped, and whose length is extended to cover the following records. Its body becomes a
//! hole in a sparse file. All other records keep their offsets. So the segment has the same length as on other replicas, and
//! older versions can read it.

use std::io;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, BLOCK_BYTES, File};
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::names;
use crate::record::{BODY_BYTES_MAX, HEAD_BYTES, RecordHeader};
use crate::segment::{ArchiveSegment, Index};
use crate::shared::{SegmentsSnapshot, writing};

/// The `owner` of a filler record that replaces evicted records. One filler can cover the records of many rooms and accounts, so
/// it has no real owner.
pub const NOBODY: u64 = 0;

/// The size of a disk sector, the unit that a disk writes atomically.
const SECTOR_BYTES: u64 = 512;

/// A planned filler: one wiped record that spans the bytes from `offset` to `end`. Its header overwrites the header of the first
/// record in that range.
#[derive(Debug)]
pub(crate) struct Filler {
    pub offset: u64,
    pub head: RecordHeader,
    pub end: u64,
}

/// Groups adjacent records into runs. One `Filler` replaces each run. Records must be added in offset order.
#[derive(Debug, Default)]
pub(crate) struct Runs {
    /// Each planned `Filler`, with the number of adjacent records that it replaces.
    runs: Vec<(Filler, u64)>,
    /// The offset and header of the newest record added. No `Filler` may overwrite this record, because it may be the segment's
    /// last. The segment's highest log index is read from its last record.
    last: Option<(u64, RecordHeader)>,
}

impl Runs {
    pub fn add(&mut self, offset: u64, head: RecordHeader) {
        let Some((offset, head)) = self.last.replace((offset, head)) else { return };
        let end = offset + head.whole_bytes();
        match self.runs.last_mut() {
            Some((run, count)) if run.end == offset && end - run.offset <= BODY_BYTES_MAX as u64 => {
                run.end = end;
                *count += 1;
            }
            // Start no `Filler` at a record header that spans two sectors: a power loss could tear the rewrite of that header.
            _ if header_spans_sectors(offset) => {}
            _ => self.runs.push((Filler { offset, head, end }, 1)),
        }
    }

    /// Returns the planned `Filler`s, or `None` if they would save less than `bytes_min`.
    ///
    /// Wiping records one by one leaves a disk block allocated for each header. A `Filler` frees those blocks.
    pub fn worth(self, bytes_min: u64) -> Option<Vec<Filler>> {
        let gain = |(run, count): &(Filler, u64)| (run.end - run.offset).min(count * BLOCK_BYTES).saturating_sub(2 * BLOCK_BYTES);
        let is_worth = self.runs.iter().map(gain).sum::<u64>() >= bytes_min;
        is_worth.then(|| self.runs.into_iter().filter(|run| gain(run) > 0).map(|(run, _)| run).collect())
    }
}

fn header_spans_sectors(offset: u64) -> bool {
    offset % SECTOR_BYTES + HEAD_BYTES as u64 > SECTOR_BYTES
}

impl Filler {
    fn body(&self) -> (u64, usize) {
        let offset = self.offset + HEAD_BYTES as u64;
        (offset, (self.end - offset) as usize)
    }
}

impl Archive {
    /// Writes `fillers` into a segment, and rebuilds its index. The file stays valid even if only some of them survive a power
    /// loss. A file of the wrong length stays as it is, and is noted as damaged.
    pub(crate) fn write_fillers(&mut self, segment: &ArchiveSegment, fillers: &[Filler]) -> io::Result<()> {
        self.sync()?;
        self.layout += 1;
        let file = File::open_to_write(&segment.path)?;

        // If the file was cut between two records, only the old index reveals the loss.
        let length = file.length()?;
        if segment.summary().is_some_and(|summary| summary.bytes != length) {
            self.shared.note(Damage::new(&segment.path, length, "the file length does not match its index"));
            return Ok(());
        }

        {
            let shared = Arc::clone(&self.shared);
            let _files = writing(&shared.files);
            disk::remove(&segment.path.with_extension(names::INDEX))?;
            disk::sync_dir(&self.dir)?;
            for filler in fillers {
                debug_assert!(!header_spans_sectors(filler.offset), "a power loss could tear this header");
                let head = RecordHeader { wiped: true, length: filler.body().1 as u32, ..filler.head.clone() };
                file.write(&head.write(segment.first, filler.offset), filler.offset)?;
            }
            file.sync()?;
            self.index_again(segment)?;
        }
        fillers.iter().map(Filler::body).try_for_each(|(offset, length)| file.zero(offset, length))?;
        file.sync()
    }

    /// Rebuilds a segment's index. The caller holds the `files` lock.
    fn index_again(&mut self, segment: &ArchiveSegment) -> io::Result<()> {
        match (Live::of_whole(&segment.path, segment.first, self.shared.party_names), &segment.index) {
            (Ok(live), Index::Live(former)) => *writing(former) = live,
            (Ok(live), _) => {
                let index = Index::Stored(Stored::write(&segment.path.with_extension(names::INDEX), &live)?);
                let new = Arc::new(ArchiveSegment { first: segment.first, path: segment.path.clone(), index });
                let view = self.shared.view();
                let segments = view.segments.iter().map(|old| Arc::clone(if old.first == new.first { &new } else { old }));
                self.shared.set_view(SegmentsSnapshot::new(segments.collect()));
            }
            (Err(error), _) => {
                Damage::lasting(error)?;
                self.load()?;
            }
        }
        Ok(())
    }
}
