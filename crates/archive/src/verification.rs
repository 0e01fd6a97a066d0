//! Scrubs segments, to find damage before a query does.

use std::io;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::is_zero;
use crate::filler::NOBODY;
use crate::index::SegmentSummary;
use crate::index::live::Live;
use crate::reader::ArchiveReader;
use crate::segment::{ArchiveSegment, Index};
use crate::segment_file::Scan;
use crate::shared::writing;

/// Reads a segment and its index piece by piece, on any thread.
///
/// It takes no lock, so a wipe or an eviction in between can look like damage. [`Archive::verify`] settles that.
pub struct SegmentCheck {
    segment: Arc<ArchiveSegment>,
    expected: SegmentSummary,
    scan: Scan,
    live: Live,
}

/// The outcome of one [step](SegmentCheck::step).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checked {
    /// This many more bytes are intact.
    Bytes(u64),
    Intact,
    Suspect,
}

impl ArchiveReader {
    /// Begins to check a segment; `None` if it is suspect already, or gone.
    pub fn check(&self, name: &str) -> Option<SegmentCheck> {
        let segment = Arc::clone(self.shared.view().by_name(name)?);
        let expected = segment.summary().filter(|_| self.shared.damage_of(&segment.path).is_none())?;
        let end = if segment.is_open() { expected.bytes } else { u64::MAX };
        let scan = Scan::new(&segment.path, segment.first).ok()?.upto(end);
        Some(SegmentCheck { segment, expected, scan, live: Live::new(self.shared.party_names) })
    }
}

impl SegmentCheck {
    /// Reads about `bytes` more.
    pub fn step(&mut self, bytes: u64) -> Checked {
        let start = self.scan.offset;
        if read_strictly(&self.segment, &mut self.scan, &mut self.live, start + bytes).is_err() {
            return Checked::Suspect;
        }
        if self.scan.offset > start {
            return Checked::Bytes(self.scan.offset - start);
        }

        let has_bad_index = matches!(&self.segment.index, Index::Stored(stored) if !stored.is_of(&self.live));
        if has_bad_index || self.live.summary() != self.expected { Checked::Suspect } else { Checked::Intact }
    }
}

impl Archive {
    /// Reads every byte of a segment and of its index, and rebuilds a corrupt or outdated index. Afterwards,
    /// [`damaged`](Self::damaged) lists the segment only if it is corrupt.
    pub fn verify(&mut self, name: &str) -> Result<(), Damage> {
        let view = self.shared.view();
        let segment = view.by_name(name).ok_or_else(|| Damage::new(&self.dir, 0, format!("segment {name:?} does not exist")))?;
        let verified = self.check(segment);
        match &verified {
            Ok(()) => self.shared.forget_damage(&segment.path),
            Err(error) => Damage::within(error).into_iter().for_each(|damage| self.shared.note(damage.clone())),
        }
        verified.map_err(|error| Damage::of(&error, &segment.path))
    }

    fn check(&mut self, segment: &ArchiveSegment) -> io::Result<()> {
        let mut live = Live::new(self.shared.party_names);
        read_strictly(segment, &mut Scan::new(&segment.path, segment.first)?, &mut live, u64::MAX)?;
        if let Some(known) = segment.summary().filter(|known| *known != live.summary()) {
            if live.bytes() < known.bytes {
                return Err(Damage::truncated(&segment.path, live.bytes()).into());
            }
            return Err(Damage::new(&segment.path, 0, "the records do not match what was written").into());
        }
        match &segment.index {
            Index::Stored(stored) if !stored.is_of(&live) => {
                let _files = writing(&self.shared.files);
                self.shared.replace_index(segment, &live)
            }
            // The segment was marked as damaged but now verifies, so its file was replaced. Reload the archive.
            Index::Lost { .. } => {
                self.sync()?;
                let shared = Arc::clone(&self.shared);
                let _files = writing(&shared.files);
                self.load()?;
                match shared.view().by_first(segment.first).map(|segment| &segment.index) {
                    Some(Index::Lost { damage, .. }) => Err(damage.clone().into()),
                    _ => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }
}

/// Adds the records that begin before the offset `end` to `live`.
fn read_strictly(segment: &ArchiveSegment, scan: &mut Scan, live: &mut Live, end: u64) -> io::Result<()> {
    while scan.offset < end
        && let Some(record) = scan.next()?
    {
        // A wiped body must be all zeros. Records owned by `NOBODY` are exempt: they are placeholders that span evicted records.
        // After a crash, the evicted bytes may remain until the next eviction.
        if record.head.wiped && record.head.owner != NOBODY && !is_zero(&record.body) {
            return Err(Damage::new(&segment.path, record.offset, "a wiped body is not empty").into());
        }
        live.add(record.offset, &record.head, &record.head_bytes, &record.body);
    }
    Ok(())
}
