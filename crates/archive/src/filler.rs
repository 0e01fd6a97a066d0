//! Filler records, which give back the space of records that nobody can ask for any more.
//!
//! A filler is a wiped record whose body covers the following records. The body becomes a hole in the file. All other records keep
//! their offsets, so the segment still ends where it does on other replicas, and older versions read it.

use std::io;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{self, BLOCK_BYTES, File};
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::names;
use crate::record::{BODY_BYTES_MAX, HEAD_BYTES, Head};
use crate::segment::{Index, Segment};
use crate::shared::{View, writing};

/// The owner of a filler that covers the oldest records of all owners.
pub const NOBODY: u64 = 0;

/// In bytes. A disk writes a whole sector, or nothing of it.
const SECTOR_BYTES: u64 = 512;

/// A filler takes the place of the head at `offset`, and reaches to `end`.
#[derive(Debug)]
pub(crate) struct Filler {
    pub offset: u64,
    pub head: Head,
    pub end: u64,
}

/// The fillers for records that are given in the order of their offsets.
#[derive(Debug, Default)]
pub(crate) struct Runs {
    /// Each with the number of records that it covers.
    runs: Vec<(Filler, u64)>,
    /// The last record stays, so that the segment keeps its last position.
    last: Option<(u64, Head)>,
}

impl Runs {
    pub fn add(&mut self, offset: u64, head: Head) {
        let Some((offset, head)) = self.last.replace((offset, head)) else { return };
        let end = offset + head.whole_bytes();
        match self.runs.last_mut() {
            Some((run, count)) if run.end == offset && end - run.offset <= BODY_BYTES_MAX as u64 => {
                run.end = end;
                *count += 1;
            }
            // A power loss could tear a head that lies in two sectors.
            _ if offset % SECTOR_BYTES + HEAD_BYTES as u64 > SECTOR_BYTES => {}
            _ => self.runs.push((Filler { offset, head, end }, 1)),
        }
    }

    /// The fillers, if they free at least `bytes_min` more than wiping. Wiping keeps one block per record head.
    pub fn worth(self, bytes_min: u64) -> Option<Vec<Filler>> {
        let gain = |(run, count): &(Filler, u64)| (run.end - run.offset).min(count * BLOCK_BYTES).saturating_sub(2 * BLOCK_BYTES);
        let is_worth = self.runs.iter().map(gain).sum::<u64>() >= bytes_min;
        is_worth.then(|| self.runs.into_iter().filter(|run| gain(run) > 0).map(|(run, _)| run).collect())
    }
}

impl Filler {
    fn body(&self) -> (u64, usize) {
        let offset = self.offset + HEAD_BYTES as u64;
        (offset, (self.end - offset) as usize)
    }
}

impl Archive {
    /// Writes fillers into a segment, and indexes it again. A power loss may keep any of them: each alone leaves a valid file.
    pub(crate) fn write_fillers(&mut self, segment: &Segment, fillers: &[Filler]) -> io::Result<()> {
        self.sync()?;
        self.layout += 1;
        let file = File::open_to_write(&segment.path)?;
        {
            let shared = Arc::clone(&self.shared);
            let _files = writing(&shared.files);
            disk::remove(&segment.path.with_extension(names::INDEX))?;
            disk::sync_dir(&self.dir)?;
            for filler in fillers {
                let head = Head { wiped: true, length: filler.body().1 as u32, ..filler.head.clone() };
                file.write(&head.write(segment.first, filler.offset), filler.offset)?;
            }
            file.sync()?;
            self.index_again(segment)?;
        }
        fillers.iter().map(Filler::body).try_for_each(|(offset, length)| file.zero(offset, length))?;
        file.sync()
    }

    /// The caller holds `files`.
    fn index_again(&mut self, segment: &Segment) -> io::Result<()> {
        match (Live::of_whole(&segment.path, segment.first), &segment.index) {
            (Ok(live), Index::Live(former)) => *writing(former) = live,
            (Ok(live), _) => {
                let index = Index::Stored(Stored::write(&segment.path.with_extension(names::INDEX), &live)?);
                let new = Arc::new(Segment { first: segment.first, path: segment.path.clone(), index });
                let view = self.shared.view();
                let segments = view.segments.iter().map(|old| Arc::clone(if old.first == new.first { &new } else { old }));
                self.shared.set_view(View::new(segments.collect()));
            }
            (Err(error), _) => {
                Damage::lasting(error)?;
                self.load()?;
            }
        }
        Ok(())
    }
}
