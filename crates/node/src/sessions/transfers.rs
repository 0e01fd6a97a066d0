//! Uploads and downloads at this node. The home of the uploader's shard has the record, and `storage::files` the bytes.

mod shares;
mod upload;

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use conclave_accounts::files::{FileAction, FileId, FileRecord, FileStage, LogPosition, Transfer};
use conclave_cluster::delivery::pairs::ActOnFile;
use conclave_cluster::delivery::trash::{TrashedFileRow, WantedFiles};
use conclave_files::Blob;
use futures_util::{StreamExt, stream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use crate::edge::hub::Hub;
use crate::storage::files::{Download, Files, blob_of, object_key};
use crate::{ticks, vital};
pub use conclave_files::PIECE_BYTES;
use shares::{NODE_FULL, Permit, Shares};
pub use upload::Upload;

/// The maximum number of transfers that wait for their records. As many may be under way.
const LOOKUPS_MAX: usize = 1024;

/// The maximum number of open requests to homes. Anybody who has a URL can cause them, and the rooms need the homes too.
const REQUESTS_MAX: usize = 64;

/// The timeout for a request to a home. It allows for an election.
const ANSWER_MAX: Duration = Duration::from_secs(8);

/// How often a download starts again after it has met a damaged copy: once for each other replica.
const RESTARTS_MAX: usize = 2;

/// How often the node removes ended records, how many of each shard, and how many at a time.
const FORGET_EVERY: Duration = Duration::from_secs(1);
const FORGET_PER_SHARD: usize = 256;
const FORGET_AT_ONCE: usize = 8;

const UNREACHABLE: TransferError = TransferError::Unavailable("the nodes with the file's record cannot be reached");

pub struct Transfers {
    pub files: Arc<Files>,
    hub: Arc<Hub>,
    lookups: Semaphore,
    requests: Semaphore,
    shares: Shares,
}

/// Why a transfer fails. The texts are for strangers; the log has the causes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TransferError {
    #[error("there is no such file; it may have expired")]
    Absent,
    #[error("the Authorization header is not that of this slot")]
    Forbidden,
    #[error("the account of this slot is suspended, or its password was reset")]
    Sanctioned,
    #[error("the slot is for {0} bytes, but the body has fewer")]
    TooShort(u64),
    #[error("the slot is for {0} bytes, but the body has more")]
    TooLong(u64),
    #[error("{0}")]
    Conflict(&'static str),
    #[error("the server has no space for this file")]
    Full,
    #[error("{0}; try again")]
    Unavailable(&'static str),
}

/// Names a file in the trash. Unlike the file's id, this is no secret.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TrashPlace {
    pub shard: u16,
    pub slot: LogPosition,
}

/// A file that can be downloaded.
pub struct StoredFile {
    pub record: FileRecord,
    pub blob: Blob,
    /// Its key, if it is in the bucket.
    object: Option<String>,
    permit: Permit,
}

impl StoredFile {
    /// Cancelled when the download must end, because another transfer has taken its place.
    pub fn evicted(&self) -> &CancellationToken {
        &self.permit.ended
    }
}

impl Transfers {
    pub fn start(files: Arc<Files>, hub: Arc<Hub>) -> Arc<Transfers> {
        let lookups = Semaphore::new(LOOKUPS_MAX);
        let requests = Semaphore::new(REQUESTS_MAX);
        let started = Arc::new(Transfers { files, hub, lookups, requests, shares: Shares::default() });
        vital::spawn("the removal of ended files", started.clone().forget_ended());
        started
    }

    /// Looks a file up. Here and below, `path` is `<id>/<name>`.
    pub async fn find(&self, path: &str) -> Result<StoredFile, TransferError> {
        let (id, shard) = self.locate(path)?;
        let record = self.look_up(id, shard).await?.filter(FileRecord::is_in_use).ok_or(TransferError::Absent)?;
        let FileStage::Stored(content) = record.stage else { return Err(TransferError::Absent) };
        let deletion = self.files.cluster.meta().borrow().accounts().trashed(&record.owner);
        if deletion.is_some_and(|deletion| deletion.erases_files) {
            return Err(TransferError::Absent);
        }

        let blob = blob_of(shard, &record, content.hash);
        let permit = self.shares.take(Transfer { owner: record.owner.clone(), file: id, is_download: true })?;
        Ok(StoredFile { record, blob, object: content.is_in_bucket.then(|| object_key(id, &blob)), permit })
    }

    /// The first piece of a range, and the rest. The piece proves that the bytes exist, before the caller promises them.
    pub async fn download(&self, file: &StoredFile, range: Range<u64>) -> Result<(Bytes, Download), TransferError> {
        let mut restarts = 0..RESTARTS_MAX;
        loop {
            match self.begin_download(file, range.clone()).await {
                Err(cause) if cause.kind() == ErrorKind::InvalidData && restarts.next().is_some() => {}
                Err(cause) if cause.kind() == ErrorKind::NotFound => return Err(TransferError::Absent),
                begun => return begun.map_err(|cause| self.failed("read a file", &cause)),
            }
        }
    }

    async fn begin_download(&self, file: &StoredFile, range: Range<u64>) -> io::Result<(Bytes, Download)> {
        let mut download = match &file.object {
            Some(key) => Download::from_bucket(&self.files, file.blob, range, key).await?,
            None => Download::from_replicas(&self.files, file.blob, range),
        };
        Ok((download.next().await?.unwrap_or_default(), download))
    }

    /// The record of a file or a slot that has not ended.
    pub async fn describe(&self, path: &str) -> Result<FileRecord, TransferError> {
        let (id, shard) = self.locate(path)?;
        let found = self.ask(id, shard, FileAction::Find).await?;
        found.filter(|record| record.stage != FileStage::Ended).ok_or(TransferError::Absent)
    }

    /// Puts a file into the trash, or ends a slot. Returns its former record, and the place of a file that waits.
    pub async fn trash(&self, path: &str) -> Result<(FileRecord, Option<TrashPlace>), TransferError> {
        let (id, shard) = self.locate(path)?;
        let found = self.ask(id, shard, FileAction::Find).await?;

        // An expired file is not found, but a longer period could still bring it back.
        self.ask(id, shard, FileAction::Trash).await?;
        let found = found.filter(|record| record.stage != FileStage::Ended).ok_or(TransferError::Absent)?;

        let place = (found.stage != FileStage::Slot).then_some(TrashPlace { shard, slot: found.slot });
        Ok((found, place))
    }

    /// Ends a file or a slot, and returns its last record.
    pub async fn erase(&self, path: &str) -> Result<FileRecord, TransferError> {
        let (id, shard) = self.locate(path)?;
        let found = self.ask(id, shard, FileAction::Find).await?;

        // An expired file is not found, but may still wait for its erasure.
        self.ask(id, shard, FileAction::End).await?;
        found.filter(|record| record.stage != FileStage::Ended).ok_or(TransferError::Absent)
    }

    /// The first files in the trash of a shard that `wanted` describes.
    pub async fn trashed(&self, shard: u16, wanted: WantedFiles) -> Result<Vec<TrashedFileRow>, TransferError> {
        timeout(ANSWER_MAX, self.hub.ask_home(shard, wanted)).await.ok().flatten().ok_or(UNREACHABLE)
    }

    /// Removes the ended records of the homes on this node, for as long as it runs.
    async fn forget_ended(self: Arc<Self>) {
        loop {
            sleep_until(ticks::next(FORGET_EVERY)).await;
            // The records stay, so that their objects go once that is allowed.
            if self.files.spares_bucket() {
                continue;
            }

            let this = &self;
            let forget = |(id, shard)| async move {
                // The next round finds the record again.
                if this.forget(id, shard).await.is_err() {
                    sleep(FORGET_EVERY).await;
                }
            };
            stream::iter(self.files.ended(FORGET_PER_SHARD)).for_each_concurrent(FORGET_AT_ONCE, forget).await;
        }
    }

    /// Even an unused slot can have objects, if a node crashed during its upload.
    async fn forget(&self, id: FileId, shard: u16) -> Result<(), TransferError> {
        if let Some(bucket) = &self.files.bucket {
            let deleted =
                bucket.delete_below(&format!("{id}/")).await.inspect_err(|cause| self.files.count_bucket_failure(cause));
            deleted.map_err(|cause| self.failed("delete a file", &cause))?;
        }
        self.ask(id, shard, FileAction::Forget).await.map(drop)
    }

    fn locate(&self, path: &str) -> Result<(FileId, u16), TransferError> {
        let found = FileId::in_path(&self.hub.service().uploads.key, path);
        found.filter(|(_, shard)| self.hub.shards().contains(shard)).ok_or(TransferError::Absent)
    }

    async fn look_up(&self, id: FileId, shard: u16) -> Result<Option<FileRecord>, TransferError> {
        let _waiting = self.lookups.try_acquire().map_err(|_| NODE_FULL)?;
        self.ask(id, shard, FileAction::Find).await
    }

    /// Carries out `action`, and returns the record after it.
    pub async fn ask(&self, id: FileId, shard: u16, action: FileAction) -> Result<Option<FileRecord>, TransferError> {
        let asked = async {
            let _turn = self.requests.acquire().await;
            self.hub.ask_home(shard, ActOnFile { id, action }).await
        };
        timeout(ANSWER_MAX, asked).await.ok().flatten().ok_or(UNREACHABLE)
    }

    fn failed(&self, what: &str, cause: &io::Error) -> TransferError {
        self.files.note_failure(what, cause);
        match cause.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => TransferError::Full,
            _ => TransferError::Unavailable("the storage for files has failed or cannot be reached"),
        }
    }
}
