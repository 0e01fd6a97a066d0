//! Merges the records of other replicas into a local archive, to end its damage or to add what it lacks.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use conclave_archive::{Loss, Merge, MergeError, SegmentCopy, SegmentInfo};
use conclave_raft::NodeId;
use tokio::task::spawn_blocking;
use tracing::info;

use super::files::MergeJob;
use super::replica::{Replica, changed};
use super::{Archives, STOPPED};
use crate::planted::{self, Bug};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Merged {
    /// The archive had all the records already.
    Unchanged,
    Changed,
    /// The archive lacks some of the records, and cannot store them beside damage that they do not end.
    Blocked,
}

impl Archives {
    /// The free space that a growing archive leaves. It is above the reserve, so that a copy never makes rooms refuse messages.
    pub(super) fn keep_free(&self) -> u64 {
        let reserve = self.disk_reserve.load(Ordering::Relaxed);
        reserve.saturating_add(reserve / 2)
    }

    /// Merges in the intact records of a peer's segment that have these log indexes.
    pub(super) async fn merge_segment(
        &self,
        peer: &Replica,
        segment: &SegmentInfo,
        indexes: RangeInclusive<u64>,
    ) -> Result<Merged, String> {
        self.check_no_conflict(peer.shard)?;
        let _turn = self.merging.lock().await;

        let copy = peer.read(segment, &self.refill).await?;
        let is_as_listed = segment.is_damaged || copy.is_all_of(segment);
        let foreign = Arc::new(with_copy(Merge::default(), copy).await?);

        let job = MergeJob { shard: peer.shard, foreign, indexes, loss: Loss::Refused, keep_free: self.keep_free() };
        let merged = self.merge(job, peer.node).await?;
        if is_as_listed { Ok(merged) } else { Err(changed(segment)) }
    }

    /// Repairs a damaged segment of `here` from the copies of all `peers`. Returns whether the damage has ended. Fails if it has
    /// not, and a peer may have more.
    pub(super) async fn repair_segment(
        &self,
        here: &Replica,
        damaged: &SegmentInfo,
        peers: &mut [Replica],
    ) -> Result<bool, String> {
        let shard = here.shard;
        self.check_no_conflict(shard)?;
        let _turn = self.merging.lock().await;

        // The scrub and the repair task may both have waited for this turn.
        if !self.gaps.lack(shard).is_some_and(|lack| lack.damaged.contains(&damaged.name)) {
            return Ok(true);
        }

        // The new segment takes the place of the old one, so it may borrow from the reserve.
        let keep_free = self.disk_reserve.load(Ordering::Relaxed) / 2;
        let indexes = damaged.first..=damaged.last;
        let mut job = MergeJob { shard, foreign: Arc::default(), indexes, loss: Loss::Refused, keep_free };

        // No peer is needed if the damage has hit no record, or lies in the gap.
        if self.merge(job.clone(), here.node).await? == Merged::Changed {
            return Ok(true);
        }

        let mut failure = None;
        let mut complete_peer = None;
        for peer in peers {
            match self.collect(peer, &mut job).await {
                Ok(true) if peer.has.is_complete(&job.indexes, here.has.floor) => complete_peer = Some(peer.node),
                Ok(_) => {}
                Err(why) => failure = Some(format!("copying from node {}: {why}", peer.node)),
            }
            if self.merge(job.clone(), peer.node).await? == Merged::Changed {
                return Ok(true);
            }
        }

        let Some(node) = complete_peer else { return failure.map_or(Ok(false), Err) };
        self.merge(MergeJob { loss: Loss::Accepted, ..job }, node).await?;
        info!(shard, "{} has all records of node {node} again, but not its former length", damaged.name);
        Ok(true)
    }

    /// Adds a peer's intact records to the job. Returns whether its segments in the job's range have all arrived intact.
    async fn collect(&self, peer: &mut Replica, job: &mut MergeJob) -> Result<bool, String> {
        let lags = !peer.is_former && !peer.await_index(*job.indexes.end()).await?;

        let mut is_intact = true;
        for segment in peer.has.overlapping(&job.indexes) {
            let copy = peer.read(segment, &self.refill).await?;
            is_intact &= copy.is_all_of(segment);
            if !is_intact && planted::is(Bug::DamagedCopiesIgnored) {
                continue;
            }

            // The writer has dropped its clone of the job before it answered.
            let foreign = Arc::into_inner(std::mem::take(&mut job.foreign)).ok_or(STOPPED)?;
            job.foreign = Arc::new(with_copy(foreign, copy).await?);
        }
        if lags { Err("it has not caught up".to_owned()) } else { Ok(is_intact) }
    }

    /// `source` is the node whose records were added to the job last.
    async fn merge(&self, job: MergeJob, source: NodeId) -> Result<Merged, String> {
        let shard = job.shard;
        match self.ask(move |files| files.merge(&job)).await.ok_or(STOPPED)? {
            Ok(Some(bytes)) => {
                self.refill.count_kept(bytes);
                Ok(Merged::Changed)
            }
            Ok(None) | Err(MergeError::Incomplete { lacking: 0, .. }) => Ok(Merged::Unchanged),
            Err(MergeError::Incomplete { .. }) => Ok(Merged::Blocked),
            Err(MergeError::Conflict(conflict)) => Err(self.note_conflict(shard, source, conflict)),
            Err(error) => Err(error.to_string()),
        }
    }
}

/// Adds a copy on a blocking thread, because a segment can have half a million records.
pub(super) async fn with_copy(mut merge: Merge, copy: SegmentCopy) -> Result<Merge, String> {
    let add = move || {
        merge.add(copy);
        merge
    };
    spawn_blocking(add).await.map_err(|cause| cause.to_string())
}
