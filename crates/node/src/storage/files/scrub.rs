//! The part of the scrub that reads uploaded files.

use std::io::ErrorKind;

use conclave_accounts::files::FileId;

use super::survey::Gap;
use super::{Files, blob_on_disk};
use crate::locks::Locked;
use crate::storage::refill::ScrubPace;

impl Files {
    /// Verifies each of the shard's blobs on this disk. The repair then fetches the damaged ones.
    ///
    /// # Errors
    /// A blob stays unchecked. The others are verified all the same.
    pub(crate) async fn scrub(&self, shard: u16, pace: &ScrubPace) -> Result<(), String> {
        let mut outcome = Ok(());
        for blob in self.store.blobs(shard) {
            match self.log_faults(blob, self.store.verify_paced(blob, |bytes| pace.after(bytes))).await {
                Err(cause) if cause.kind() != ErrorKind::NotFound => outcome = Err(format!("files/{blob}: {cause}")),
                _ if self.store.is_damaged(&blob) => pace.count_damaged(1),
                _ => {}
            }
        }
        outcome
    }

    /// One of the shard's files that no replica has.
    pub(crate) async fn first_lost(&self, shard: u16) -> Option<FileId> {
        let surveys = self.surveys.lock().await;
        let (lost, _) = surveys.get(&shard)?.gaps.iter().find(|(_, gap)| **gap == Gap::Lost)?;

        let records = self.replicas.locked().get(&shard)?.records.clone();
        records.iter().find(|(_, record)| blob_on_disk(shard, record) == Some(*lost)).map(|(id, _)| id.to_owned())
    }
}
