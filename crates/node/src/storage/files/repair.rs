//! Fetches the files that the disk lacks from the other replicas, and hands over those of other shards.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use conclave_files::Blob;
use conclave_meta::NodeState;
use tokio::time::{sleep, sleep_until};

use super::Files;
use super::copies::Purpose;
use super::peers::NAMES_MAX;
use super::survey::{Gap, LOOK};
use crate::locks::Locked;
use crate::planted::{self, Bug};
use crate::ticks;

/// The pause after a round, for each file that is still missing. After a restore without files, all are, for weeks.
const PAUSE_PER_MISSING: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// The pause after each blob that is handed over. It bounds the calls that wait for a silent voter.
const HAND_OVER_PAUSE: Duration = Duration::from_millis(10);

impl Files {
    /// Fetches one blob at a time, for as long as the node runs.
    pub(super) async fn repair(self: Arc<Self>) {
        while !planted::is(Bug::FileUncopied) {
            sleep_until(ticks::next(LOOK)).await;
            let mut missing: Vec<Blob> = self.survey().await.values().flat_map(|survey| survey.gaps.keys().copied()).collect();
            missing.retain(|blob| !self.store.is_receiving(blob));
            let batches: Vec<&[Blob]> =
                missing.chunk_by(|one, next| one.shard == next.shard).flat_map(|all| all.chunks(NAMES_MAX)).collect();
            for blobs in batches {
                self.repair_batch(blobs[0].shard, blobs).await;
            }
            missing.retain(|blob| !self.store.has(blob));
            if !missing.is_empty() {
                sleep(PAUSE_PER_MISSING.saturating_mul(missing.len() as u32).min(PAUSE_MAX)).await;
            }
        }
    }

    /// Empties the shards without a replica here: it has moved away, or this node has only taken the upload.
    pub(super) async fn hand_over(self: Arc<Self>) {
        loop {
            sleep_until(ticks::next(LOOK)).await;
            let shards = self.cluster.meta().borrow().topology().shards();
            for shard in (0..shards).filter(|shard| !self.cluster.keeps(*shard)) {
                self.hand_over_shard(shard)
                    .await
                    .unwrap_or_else(|cause| self.note_failure("hand a file to its replicas", &cause));
            }
        }
    }

    /// A voter that was removed while it was down may have the only copy. So a blob goes only when a majority has it.
    async fn hand_over_shard(self: &Arc<Self>, shard: u16) -> io::Result<()> {
        let is_idle = |blob: &Blob| !self.cluster.keeps(shard) && !self.uploading.locked().contains(&(shard, blob.slot));
        for blob in self.store.blobs(shard) {
            if !is_idle(&blob) {
                continue;
            }
            // A copy that counts as damaged may only have met a passing read error.
            if self.store.has(&blob) || self.verify_here(blob).await {
                self.spread(blob, &self.quorum(shard), ()).await?;
            }
            if is_idle(&blob) {
                self.remove(blob).await;
                // A member hands over each upload that it takes for another node, which says nothing about a removal.
                if self.is_leaving() {
                    self.refill.count_handover_step();
                }
            }
            sleep(HAND_OVER_PAUSE).await;
        }
        Ok(())
    }

    fn is_leaving(&self) -> bool {
        self.cluster.meta().borrow().topology().nodes().get(&self.me).is_some_and(|entry| entry.state == NodeState::Leaving)
    }

    async fn repair_batch(self: &Arc<Self>, shard: u16, blobs: &[Blob]) {
        let mut lost: BTreeSet<Blob> = blobs.iter().copied().collect();
        for node in self.sources(shard).into_iter().filter(|node| *node != self.me) {
            let Ok(held) = self.held_at(node, blobs).await else {
                lost.clear();
                continue;
            };
            held.iter().for_each(|blob| _ = lost.remove(blob));
            self.note_gaps(&held, Gap::Repairable).await;
            self.repair_from(node, held).await;
            if blobs.iter().all(|blob| self.store.has(blob)) {
                return;
            }
        }
        for blob in self.note_gaps(&Vec::from_iter(lost), Gap::Lost).await {
            // The copy here may only have met a passing read error.
            self.verify_here(blob).await;
        }
    }

    async fn repair_from(self: &Arc<Self>, node: u32, blobs: Vec<Blob>) {
        for blob in blobs {
            let Err(cause) = self.fetch(blob, vec![node], Purpose::Repair).await else { continue };
            self.note_failure("fetch a missing file", &cause);
            // The node is gone, and each further call would wait for its timeout.
            if cause.kind() == ErrorKind::Other {
                return;
            }
        }
    }

    /// Returns the blobs for which `found` is news.
    async fn note_gaps(&self, blobs: &[Blob], found: Gap) -> Vec<Blob> {
        let mut surveys = self.surveys.lock().await;
        let mut note = |blob: &Blob| Some(std::mem::replace(surveys.get_mut(&blob.shard)?.gaps.get_mut(blob)?, found));
        blobs.iter().copied().filter(|blob| note(blob).is_some_and(|before| before != found)).collect()
    }
}
