//! Scrubs segments, to find damage before a query does.

use std::fs;
use std::io;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::is_zero;
use crate::filler::NOBODY;
use crate::index::live::Live;
use crate::segment::{ArchiveSegment, Index};
use crate::segment_file::Scan;
use crate::shared::writing;
use crate::{SegmentInfo, names};

/// The file in which the background scrub stores its progress: the name of the last verified segment.
const VERIFIED: &str = "verified";

impl Archive {
    /// All segments without known damage, the oldest first.
    pub fn segments(&self) -> Vec<SegmentInfo> {
        self.reader().segments()
    }

    /// The segment that the background scrub verifies next; `None` if there are no segments. The scrub's position survives a
    /// restart.
    pub fn next_to_verify(&self) -> Option<String> {
        let view = self.shared.view();
        let verified = fs::read_to_string(self.dir.join(VERIFIED)).ok();
        let verified = verified.and_then(|name| names::segment_first(name.trim_end()));
        let next = view.segments.iter().find(|segment| verified.is_none_or(|verified| segment.first > verified));
        next.or(view.segments.first()).map(|segment| names::segment_name(segment.first))
    }

    /// Reads every byte of a segment and of its index, and rebuilds a corrupt index. Afterwards, [`damaged`](Self::damaged) lists
    /// the segment only if it is corrupt.
    pub fn verify(&mut self, name: &str) -> Result<(), Damage> {
        let view = self.shared.view();
        let segment = view.by_name(name).ok_or_else(|| Damage::new(&self.dir, 0, format!("segment {name:?} does not exist")))?;
        let verified = self.check(segment);
        // Not synced: if this write is lost, the scrub merely verifies some segments again.
        drop(fs::write(self.dir.join(VERIFIED), name));
        match &verified {
            Ok(()) => self.shared.forget_damage(&segment.path),
            Err(error) => Damage::within(error).into_iter().for_each(|damage| self.shared.note(damage.clone())),
        }
        verified.map_err(|error| Damage::of(&error, &segment.path))
    }

    fn check(&mut self, segment: &ArchiveSegment) -> io::Result<()> {
        let live = read_strictly(segment)?;
        if let Some(known) = segment.summary().filter(|known| *known != live.summary()) {
            let is_cut = live.bytes() < known.bytes;
            let what =
                if is_cut { "the file is truncated before its last record" } else { "the records do not match what was written" };
            return Err(Damage::new(&segment.path, if is_cut { live.bytes() } else { 0 }, what).into());
        }
        match &segment.index {
            Index::Stored(stored) if !stored.is_of(&live) => self.shared.mend(segment.first),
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

fn read_strictly(segment: &ArchiveSegment) -> io::Result<Live> {
    let (mut live, mut scan) = (Live::new(), Scan::new(&segment.path, segment.first)?);
    while let Some(record) = scan.next()? {
        // A wiped body must be all zeros. Records owned by `NOBODY` are exempt: they are placeholders that span evicted records.
        // After a crash, the evicted bytes may remain until the next eviction.
        if record.head.wiped && record.head.owner != NOBODY && !is_zero(&record.body) {
            return Err(Damage::new(&segment.path, record.offset, "a wiped body is not empty").into());
        }
        live.add(record.offset, &record.head, &record.head_bytes);
    }
    Ok(live)
}
