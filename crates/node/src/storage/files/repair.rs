//! Fetches the files that the disk lacks from the other replicas, while the node keeps serving.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use conclave_files::Blob;
use tokio::time::{sleep, sleep_until};

use super::Files;
use super::peers::NAMES_MAX;
use super::survey::{Gap, LOOK};
use crate::planted::{self, Bug};
use crate::ticks;

/// Limits a repair to 20 MB/s of network and disk bandwidth.
const PAUSE_PER_BYTE: Duration = Duration::from_nanos(50);

/// The pause after a round, for each file that is still missing. After a restore without files, all are, for weeks.
const PAUSE_PER_MISSING: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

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
        self.note_gaps(&Vec::from_iter(lost), Gap::Lost).await;
    }

    async fn repair_from(self: &Arc<Self>, node: u32, blobs: Vec<Blob>) {
        for blob in blobs {
            let Err(cause) = self.fetch(blob, vec![node], PAUSE_PER_BYTE).await else { continue };
            self.note_failure("fetch a missing file", &cause);
            // The node is gone, and each further call would wait for its timeout.
            if cause.kind() == ErrorKind::Other {
                return;
            }
        }
    }

    async fn note_gaps(&self, blobs: &[Blob], found: Gap) {
        let mut surveys = self.surveys.lock().await;
        for blob in blobs {
            if let Some(gap) = surveys.get_mut(&blob.shard).and_then(|survey| survey.gaps.get_mut(blob)) {
                *gap = found;
            }
        }
    }
}
