//! One upload: first the bytes become durable, then the log names them.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use conclave_accounts::files::{FileAction, FileContent, FileId, FileRecord, FileStage, LogPosition, Transfer};
use conclave_files::{Bucket, Draft};
use conclave_xmpp::BareJid;
use conclave_xmpp::access::Grant;

use super::{Permit, TransferError, Transfers};
use crate::locks::Locked;
use crate::planted::{self, Bug};
use crate::storage::files::{blob_of, object_key};

const ENDED: TransferError = TransferError::Conflict("the slot has expired or was deleted; request a new one");

/// An upload under way. Dropping it stores nothing.
pub struct Upload<'a> {
    draft: Draft,
    slot: TakenSlot<'a>,
}

/// Keeps other uploads at this node away from a slot.
struct TakenSlot<'a> {
    transfers: &'a Transfers,
    id: FileId,
    shard: u16,
    position: LogPosition,
    owner: BareJid,
    login_version: u64,
    /// The stage when the upload began.
    stage: FileStage,
    permit: Arc<Permit>,
}

impl Transfers {
    /// Begins an upload; one in chunks has no `length`. A client that missed its answer may upload the same bytes again.
    pub async fn upload(&self, path: &str, authorization: &str, length: Option<u64>) -> Result<Upload<'_>, TransferError> {
        let (id, shard) = self.locate(path)?;
        if !id.is_authorized_by(&self.hub.service().uploads.key, authorization) {
            return Err(TransferError::Forbidden);
        }

        let record = self.look_up(id, shard).await?.filter(FileRecord::is_in_use).ok_or(ENDED)?;
        let owner = record.owner.clone();
        let login_version = record.login_version;
        self.check_uploader(&owner, login_version)?;
        match length {
            Some(length) if length < record.size => return Err(TransferError::TooShort(record.size)),
            Some(length) if length > record.size => return Err(TransferError::TooLong(record.size)),
            _ => {}
        }

        let permit = Arc::new(self.shares.take(Transfer { owner: owner.clone(), file: id, is_download: false })?);
        if !self.files.uploading.locked().insert((shard, record.slot)) {
            return Err(TransferError::Conflict("another upload to this slot is under way"));
        }
        let slot =
            TakenSlot { transfers: self, id, shard, position: record.slot, owner, login_version, stage: record.stage, permit };
        let draft =
            Draft::begin(&self.files.store, blob_of(shard, &record, [0; 32])).await.map_err(|cause| slot.failed(&cause))?;
        Ok(Upload { draft, slot })
    }

    /// A slot outlives the sessions of its account. The home ends the slots of a deleted account, but not at once.
    fn check_uploader(&self, owner: &BareJid, login_version: u64) -> Result<(), TransferError> {
        let meta = self.files.cluster.meta().borrow().clone();
        if meta.is_being_deleted(owner) {
            return Err(ENDED);
        }
        let is_allowed =
            meta.accounts().holder(owner).is_none_or(|account| account.standing().allows(Grant::UploadSlot, login_version));
        if !is_allowed && !planted::is(Bug::OldSlotAccepted) {
            return Err(TransferError::Sanctioned);
        }
        Ok(())
    }
}

impl Upload<'_> {
    /// How many bytes are still to come.
    pub fn missing(&self) -> u64 {
        self.draft.missing()
    }

    pub async fn write(&mut self, piece: Bytes) -> Result<(), TransferError> {
        self.slot.transfers.check_uploader(&self.slot.owner, self.slot.login_version)?;
        if piece.len() as u64 > self.missing() {
            return Err(TransferError::TooLong(self.draft.blob().size));
        }
        self.draft.write(piece).await.map_err(|cause| self.slot.failed(&cause))
    }

    /// Stores the complete file. After `Ok`, every node serves it.
    pub async fn finish(self) -> Result<(), TransferError> {
        let Upload { draft, slot } = self;
        if draft.missing() > 0 {
            return Err(TransferError::TooShort(draft.blob().size));
        }

        let hash = draft.blob().hash;
        let stage = match (slot.stage, &slot.transfers.files.bucket) {
            (FileStage::Slot, Some(bucket)) => slot.store_in_bucket(bucket, &draft).await?,
            (FileStage::Slot, None) => slot.store_on_disks(draft).await?,
            // The bytes of the first upload may be lost, and 201 promises them.
            (FileStage::Stored(FileContent { hash: same, is_in_bucket }), bucket) if same == hash => match bucket {
                _ if !is_in_bucket => slot.store_on_disks(draft).await?,
                Some(bucket) => slot.store_in_bucket(bucket, &draft).await?,
                None => slot.stage,
            },
            (stage, _) => stage,
        };
        match stage {
            FileStage::Stored(content) if content.hash == hash => Ok(()),
            FileStage::Stored(_) => Err(TransferError::Conflict("the slot already has another file")),
            FileStage::Slot | FileStage::Ended => Err(ENDED),
        }
    }
}

impl TakenSlot<'_> {
    async fn store_on_disks(&self, draft: Draft) -> Result<FileStage, TransferError> {
        let (files, blob) = (&self.transfers.files, draft.blob());
        let content = FileContent { hash: blob.hash, is_in_bucket: false };
        draft.keep().await.map_err(|cause| self.failed(&cause))?;
        loop {
            let quorum = files.quorum(self.shard);
            if let Err(cause) = files.spread(blob, &quorum, self.permit.clone()).await {
                // The replicas delete the blob as soon as the slot has ended, or has got other bytes.
                let stage = self.ask(FileAction::Find).await?;
                let is_refused = ![FileStage::Slot, FileStage::Stored(content)].contains(&stage);
                return if is_refused { Ok(stage) } else { Err(self.failed(&cause)) };
            }
            let stage = self.publish(content).await?;
            // A move that has begun meanwhile may not wait for this file.
            if stage != FileStage::Stored(content) || quorum == files.quorum(self.shard) {
                return Ok(stage);
            }
        }
    }

    async fn store_in_bucket(&self, bucket: &Bucket, draft: &Draft) -> Result<FileStage, TransferError> {
        let (key, content) = (object_key(self.id, &draft.blob()), FileContent { hash: draft.blob().hash, is_in_bucket: true });
        let stored = bucket.put(&key, draft).await.inspect_err(|cause| self.transfers.files.count_bucket_failure(cause));
        stored.map_err(|cause| self.failed(&cause))?;
        let stage = self.publish(content).await?;
        if stage != FileStage::Stored(content) {
            bucket
                .delete(&key)
                .await
                .unwrap_or_else(|cause| self.transfers.files.note_failure("delete a refused upload", &cause));
        }
        Ok(stage)
    }

    async fn publish(&self, content: FileContent) -> Result<FileStage, TransferError> {
        self.transfers.check_uploader(&self.owner, self.login_version)?;
        self.ask(FileAction::Store(content)).await
    }

    async fn ask(&self, action: FileAction) -> Result<FileStage, TransferError> {
        let record = self.transfers.ask(self.id, self.shard, action).await?;
        Ok(record.map_or(FileStage::Ended, |record| record.stage))
    }

    fn failed(&self, cause: &io::Error) -> TransferError {
        self.transfers.failed("store an upload", cause)
    }
}

impl Drop for TakenSlot<'_> {
    fn drop(&mut self) {
        self.transfers.files.uploading.locked().remove(&(self.shard, self.position));
    }
}
