//! Compares the disk with the records of the replicas on this node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_accounts::files::{CopyFate, FileRecords};
use conclave_files::Blob;
use tokio::task::spawn_blocking;
use tokio::time::sleep_until;

use super::{Files, ReplicaFiles, blob_on_disk};
use crate::locks::Locked;
use crate::ticks;

/// How often the node looks for changes of the records and of the disk.
pub(super) const LOOK: Duration = Duration::from_secs(1);

/// The last comparison for one shard.
#[derive(Default)]
pub(super) struct Survey {
    records: FileRecords,
    revision: u64,
    /// Whether a blob was ahead of the replica. Its record can come and go between two comparisons.
    is_provisional: bool,
    /// The blobs that the records name and the disk lacks.
    pub gaps: BTreeMap<Blob, Gap>,
    garbage: Vec<Blob>,
}

/// What the repair has found out about a blob that the disk lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Gap {
    /// Nothing yet. The copy of a new upload may be under way.
    New,
    Repairable,
    /// Every other voter lacks it too.
    Lost,
}

/// The files that a replica lacks.
#[derive(Default)]
pub(crate) struct MissingFiles {
    /// How many it has yet to fetch.
    pub count: u64,
    /// The size of those.
    pub bytes: u64,
    /// How many further ones no voter has.
    pub lost: u64,
}

impl Files {
    /// Deletes the blobs that no record names, for as long as the node runs.
    pub(super) async fn sweep(self: Arc<Self>) {
        loop {
            sleep_until(ticks::next(LOOK)).await;
            let garbage: Vec<Blob> = self.survey().await.values_mut().flat_map(|survey| survey.garbage.drain(..)).collect();
            for blob in garbage {
                self.remove(blob).await;
            }
            self.room.store(self.store.room(), Ordering::Relaxed);

            let missing_bytes = self.surveys.lock().await.values().map(|survey| self.count_gaps(survey).bytes).sum();
            self.missing_bytes.store(missing_bytes, Ordering::Relaxed);
        }
    }

    /// How many files this node has yet to fetch, and how many it lacks together with all other voters.
    pub async fn missing_and_lost(self: &Arc<Self>) -> (u64, u64) {
        let shards = self.missing().await;
        (shards.values().map(|missing| missing.count).sum(), shards.values().map(|missing| missing.lost).sum())
    }

    /// What each replica on this node lacks.
    pub(super) async fn missing(self: &Arc<Self>) -> BTreeMap<u16, MissingFiles> {
        self.survey().await.iter().map(|(shard, survey)| (*shard, self.count_gaps(survey))).collect()
    }

    fn count_gaps(&self, survey: &Survey) -> MissingFiles {
        let mut missing = MissingFiles::default();
        for (blob, gap) in &survey.gaps {
            match gap {
                Gap::New if self.store.is_receiving(blob) => {}
                Gap::New | Gap::Repairable => {
                    missing.count += 1;
                    missing.bytes += blob.size;
                }
                Gap::Lost => missing.lost += 1,
            }
        }
        missing
    }

    /// Repeats the comparison for each shard that has changed.
    pub(super) async fn survey(self: &Arc<Self>) -> tokio::sync::MutexGuard<'_, BTreeMap<u16, Survey>> {
        let mut surveys = self.surveys.lock().await;
        let replicas = self.replicas.locked().clone();
        surveys.retain(|shard, _| replicas.contains_key(shard));
        for (shard, state) in replicas {
            let survey = surveys.entry(shard).or_default();
            if survey.is_provisional
                || !survey.records.is_clone_of(&state.records)
                || survey.revision != self.store.revision(shard)
            {
                let (files, known) = (self.clone(), survey.gaps.clone());
                *survey = spawn_blocking(move || files.compare(shard, state, &known)).await.unwrap_or_default();
            }
        }
        surveys
    }

    fn compare(&self, shard: u16, state: ReplicaFiles, known: &BTreeMap<Blob, Gap>) -> Survey {
        let (revision, mut garbage) = (self.store.revision(shard), self.store.blobs(shard));
        let is_provisional = garbage.iter().any(|blob| blob.slot > state.applied);
        garbage.retain(|blob| state.fate(blob) == CopyFate::Garbage);
        let named = state.records.iter().filter_map(|(_, record)| blob_on_disk(shard, record));
        let gaps = named
            .filter(|blob| !self.store.has(blob))
            .map(|blob| (blob, known.get(&blob).copied().unwrap_or(Gap::New)))
            .collect();
        Survey { records: state.records, revision, is_provisional, gaps, garbage }
    }

    pub(super) async fn remove(&self, blob: Blob) {
        let store = self.store.clone();
        if let Ok(Err(cause)) = spawn_blocking(move || store.remove(blob)).await {
            self.note_failure(&format!("delete {blob}"), &cause);
        }
    }
}
