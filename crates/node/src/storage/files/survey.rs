//! Compares the disk with the records of the replicas on this node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_accounts::files::{CopyFate, FileId, FileRecords};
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
    /// `None` before the first one.
    records: Option<FileRecords>,
    /// The blobs that the next comparison must visit even if no record changes:
    /// - those that have changed on the disk;
    /// - garbage, because its deletion can fail;
    /// - those ahead of the replica, whose records can come and go between two comparisons.
    unsettled: BTreeSet<Blob>,
    /// The blobs that the records name and the disk lacks.
    pub gaps: BTreeMap<Blob, Gap>,
    garbage: BTreeSet<Blob>,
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
            let garbage: Vec<Blob> =
                self.survey().await.values_mut().flat_map(|survey| std::mem::take(&mut survey.garbage)).collect();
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

    /// Compares what has changed. The caller may be cancelled, so no change is lost across an `await`.
    pub(super) async fn survey(self: &Arc<Self>) -> tokio::sync::MutexGuard<'_, BTreeMap<u16, Survey>> {
        let mut surveys = self.surveys.lock().await;
        let replicas = self.replicas.locked().clone();
        surveys.retain(|shard, _| replicas.contains_key(shard));

        for blob in self.store.take_changed() {
            surveys.entry(blob.shard).and_modify(|survey| _ = survey.unsettled.insert(blob));
        }

        for (shard, state) in replicas {
            let survey = surveys.entry(shard).or_default();
            if let Some(changed) = survey.records.as_ref().and_then(|records| records.changed_in(&state.records)) {
                self.compare_changed(survey, shard, state, &changed);
            } else {
                let (files, gaps) = (self.clone(), survey.gaps.clone());
                *survey = spawn_blocking(move || files.compare_all(shard, state, gaps)).await.unwrap_or_default();
            }
        }
        surveys
    }

    fn compare_changed(&self, survey: &mut Survey, shard: u16, state: ReplicaFiles, changed: &BTreeSet<FileId>) {
        let mut blobs = std::mem::take(&mut survey.unsettled);
        for records in survey.records.iter().chain([&state.records]) {
            for record in changed.iter().filter_map(|id| records.get(id)) {
                blobs.extend(blob_on_disk(shard, record));
                blobs.extend(self.store.blobs_of_slot(shard, record.slot));
            }
        }
        self.compare(survey, state, blobs);
    }

    fn compare_all(&self, shard: u16, state: ReplicaFiles, gaps: BTreeMap<Blob, Gap>) -> Survey {
        let named = state.records.iter().filter_map(|(_, record)| blob_on_disk(shard, record));
        let blobs = named.chain(self.store.blobs(shard)).chain(gaps.keys().copied()).collect();

        let mut survey = Survey { gaps, ..Survey::default() };
        self.compare(&mut survey, state, blobs);
        survey
    }

    fn compare(&self, survey: &mut Survey, state: ReplicaFiles, blobs: BTreeSet<Blob>) {
        for blob in blobs {
            let is_intact = self.store.has(&blob);
            let is_on_disk = is_intact || self.store.is_damaged(&blob);
            let is_named = state.records.of_slot(blob.slot).and_then(|record| blob_on_disk(blob.shard, record)) == Some(blob);

            if is_named && !is_intact {
                survey.gaps.entry(blob).or_insert(Gap::New);
            } else {
                survey.gaps.remove(&blob);
            }

            let is_garbage = is_on_disk && state.fate(&blob) == CopyFate::Garbage;
            if is_garbage {
                survey.garbage.insert(blob);
            }
            if is_garbage || (is_on_disk && blob.slot > state.applied) {
                survey.unsettled.insert(blob);
            }
        }
        survey.records = Some(state.records);
    }

    pub(super) async fn remove(&self, blob: Blob) {
        let store = self.store.clone();
        if let Ok(Err(cause)) = spawn_blocking(move || store.remove(blob)).await {
            self.note_failure(&format!("delete {blob}"), &cause);
        }
    }
}
