//! Fills the gap of a replica that started from a snapshot, while the node keeps serving.

use conclave_archive::{MergeError, SegmentInfo};

use super::comparison::shared_indexes;
use super::gaps::Repair;
use super::merging::Merged;
use super::replica::{Destination, Replica, why};
use super::{Archives, STOPPED};

impl Archives {
    /// Lists the segments of `peer` that the gap may lack, the newest first, and publishes their size.
    pub(super) fn plan<'a>(&self, here: &Replica, peer: &'a Replica) -> Vec<&'a SegmentInfo> {
        // Hashes differ with fillers. The comparison that follows the fetch looks at those segments.
        let is_here = |segment: &SegmentInfo| {
            here.has.intact(segment.first).is_some_and(|own| own.last == segment.last && own.bytes == segment.bytes)
        };
        let mut wanted: Vec<&SegmentInfo> = peer.has.segments.iter().rev().collect();
        wanted.retain(|segment| Some(segment.first) <= here.has.missing && !is_here(segment));
        wanted.retain(|segment| shared_indexes(&here.has, &peer.has, segment).is_some());

        self.gaps.update(peer.shard, |repair| repair.bytes_left = wanted.iter().map(|segment| segment.bytes).sum());
        wanted
    }

    /// Fetches what `peer` has of the gap, and narrows the gap as far as the peer is complete. `lowest_floor` is the log index up
    /// to which no replica has records.
    pub(super) async fn fill_gap(&self, here: &mut Replica, peer: &Replica, lowest_floor: u64) -> Result<(), String> {
        let shard = peer.shard;
        let reader = self.gaps.reader(shard).ok_or(STOPPED)?;
        here.refresh().await.map_err(why)?;
        let Some(upto) = here.has.missing else { return Ok(()) };
        let mut rest = peer.has.leaves_missing(upto, here.has.floor);

        for segment in self.plan(here, peer) {
            // An eviction may have raised the floor meanwhile.
            here.has.floor = reader.floor();
            let Some(indexes) = shared_indexes(&here.has, &peer.has, segment) else { continue };

            // Only a complete peer may move the boundaries of local segments, or two with gaps would swap theirs without end.
            let is_longer = here.has.intact(segment.first).is_none_or(|own| own.bytes < segment.bytes);
            let is_apart = segment.last <= upto && here.has.overlapping(&indexes).is_empty();
            // A digest does not show damage, so a segment that narrows the gap is read in any case.
            let stays_in_gap = Some(segment.last.min(upto)) <= rest;

            let merged = if !segment.is_damaged && (is_apart || rest.is_none() && is_longer) {
                self.fetch_segment(peer, segment).await?
            } else if stays_in_gap && self.has_same(here, peer, segment, &indexes).await? {
                Merged::Unchanged
            } else {
                self.merge_segment(peer, segment, indexes).await?
            };

            match merged {
                Merged::Changed => self.gaps.update(shard, Repair::note_progress),
                Merged::Blocked => rest = rest.max(Some(segment.last.min(upto))),
                Merged::Unchanged => {}
            }
        }

        if rest < Some(upto) {
            self.ask(move |files| files.narrow_gap(shard, upto, rest, lowest_floor)).await.ok_or(STOPPED)?;
        }
        Ok(())
    }

    /// Downloads an intact segment, and adopts it with its boundaries.
    async fn fetch_segment(&self, peer: &Replica, segment: &SegmentInfo) -> Result<Merged, String> {
        let shard = peer.shard;
        self.check_no_conflict(shard)?;

        // The file is on the archives' file system, so that it can be moved into the shard's directory.
        let to = Destination { path: self.dir.join(format!("{shard}.fetched")), keep_free: self.keep_free() };
        // If the deletion fails, the next download overwrites the file.
        self.fetch_to(peer, segment, &to).await.inspect_err(|_| drop(std::fs::remove_file(&to.path)))
    }

    async fn fetch_to(&self, peer: &Replica, segment: &SegmentInfo, to: &Destination) -> Result<Merged, String> {
        let shard = peer.shard;
        self.gaps.update(shard, |repair| repair.lost = None);
        let count = |bytes| {
            self.refill.count_received(bytes);
            self.gaps.update(shard, |repair| repair.bytes_left = repair.bytes_left.saturating_sub(bytes));
        };
        peer.download(segment, to, &self.refill, count).await?;

        let name = segment.name.clone();
        let path = to.path.clone();
        match self.ask(move |files| files.adopt(shard, &name, &path)).await.ok_or(STOPPED)? {
            Ok(()) => {
                self.refill.count_kept(segment.bytes);
                Ok(Merged::Changed)
            }
            Err(MergeError::Incomplete { .. }) => Ok(Merged::Blocked),
            Err(MergeError::BadCopy(_)) => Err(peer.report_damage(segment).await),
            Err(MergeError::Conflict(conflict)) => Err(self.note_conflict(shard, peer.node, conflict)),
            Err(MergeError::Io(cause)) => Err(cause.to_string()),
        }
    }
}
