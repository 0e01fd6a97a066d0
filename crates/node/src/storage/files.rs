//! The bytes of uploaded files: in `DIR/files` on the replicas of the uploader's shard, or in a bucket.
//!
//! ```text
//! copies     how an upload reaches a majority, and stays on one when a replica moves
//! download   reads a file from this disk, from other replicas or from the bucket
//! peers      the calls between nodes
//! probes     whether the directory and the bucket work, for their alarms
//! survey     finds what the disk lacks, and deletes what no record names
//! repair     fetches what the disk lacks, and hands over what belongs elsewhere
//! scrub      verifies all files of a shard
//! ```

mod copies;
mod download;
mod peers;
mod probes;
mod repair;
mod scrub;
mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use conclave_accounts::files::{CopyFate, FileId, FileRecord, FileRecords, FileStage, LogPosition};
use conclave_config::{FILES_S3_DELETES, Need, Settings};
use conclave_files::{Blob, Bucket, BucketSettings, Space, Store};
use conclave_meta::Meta;
use conclave_raft::directory::Volume;
use conclave_raft::fatal::explained;
use tokio::sync::Semaphore;
use tracing::warn;

use crate::locks::Locked;
use crate::membership::{Cluster, raft_id};
use crate::storage::refill::Refill;
use crate::storage::space::reserve_bytes;
use crate::telemetry::dependencies::Failures;
use crate::telemetry::logging::Seldom;
use crate::telemetry::metrics::Metrics;
use crate::vital;
pub use conclave_files::{DRAFTS, probe_folder};
pub use download::Download;
pub use peers::FilesService;
pub(crate) use survey::MissingFiles;

pub const DIR: &str = "files";

/// The maximum number of files that this node copies from others at a time. Each takes a file descriptor.
const FETCHES_MAX: usize = 16;

pub struct Files {
    pub(crate) store: Arc<Store>,
    pub(crate) bucket: Option<Bucket>,
    /// The slots with an upload under way at this node, each with its shard.
    pub(crate) uploading: Mutex<BTreeSet<(u16, LogPosition)>>,
    /// The node's data directory.
    pub(crate) dir: PathBuf,
    /// The setting `disk_reserve_bytes`.
    reserve_setting: u64,
    pub(crate) cluster: Cluster,
    me: u32,
    replicas: Mutex<BTreeMap<u16, ReplicaFiles>>,
    surveys: tokio::sync::Mutex<BTreeMap<u16, survey::Survey>>,
    /// The store's room at the last survey.
    room: AtomicU64,
    /// The size of the files that the node had yet to fetch at the last survey.
    missing_bytes: AtomicU64,
    refill: Refill,
    fetches: Semaphore,
    /// By node: limits the pieces under way from it.
    lanes: Mutex<BTreeMap<(u32, peers::Lane), Arc<Semaphore>>>,
    failures: Seldom<String>,
    dependency_failures: Failures,
}

/// What a replica on this node has applied.
#[derive(Clone, Default)]
pub(crate) struct ReplicaFiles {
    pub records: FileRecords,
    pub applied: LogPosition,
    pub is_home: bool,
}

impl ReplicaFiles {
    fn fate(&self, blob: &Blob) -> CopyFate {
        self.records.fate(blob.slot, blob.hash, self.applied)
    }
}

impl Files {
    /// Opens the directory, and starts its upkeep. The running `cluster` proves that no other process uses the directory.
    pub fn start(
        settings: &Settings,
        bucket: Option<Bucket>,
        cluster: &Cluster,
        metrics: &Metrics,
        refill: Refill,
    ) -> Result<Arc<Files>, String> {
        let (dir, reserve, path) = (settings.dir.clone(), settings.limits.disk_reserve_bytes, settings.dir.join(DIR));
        let store = Store::open(path.clone(), move || space(&dir, reserve))
            .map_err(|cause| format!("cannot read the uploaded files in {}: {cause}", path.display()))?;
        let files = Arc::new(Files {
            room: store.room().into(),
            store: store.clone(),
            bucket,
            uploading: Mutex::default(),
            dir: settings.dir.clone(),
            reserve_setting: reserve,
            cluster: cluster.clone(),
            me: cluster.me().borrow().node,
            replicas: Mutex::default(),
            surveys: Default::default(),
            missing_bytes: AtomicU64::new(0),
            refill,
            fetches: Semaphore::new(FETCHES_MAX),
            lanes: Mutex::default(),
            failures: Seldom::default(),
            dependency_failures: metrics.dependency_failures.clone(),
        });
        metrics.register_bytes("files_disk", "Size of the uploaded files on disk", move || Some(store.bytes()));
        vital::spawn("the deletion of files", files.clone().sweep());
        vital::spawn("the repair of files", files.clone().repair());
        vital::spawn("the handover of files", files.clone().hand_over());
        Ok(files)
    }

    /// How many more bytes of files the disk can take.
    pub(crate) fn room(&self) -> u64 {
        self.room.load(Ordering::Relaxed)
    }

    /// How many more bytes of any kind the disk can take, and still leave room for talk.
    pub(crate) fn spare_bytes(&self) -> u64 {
        space(&self.dir, self.reserve_setting).spare
    }

    pub fn missing_bytes(&self) -> u64 {
        self.missing_bytes.load(Ordering::Relaxed)
    }

    /// Publishes the state of a replica; `None` when it stops.
    pub(crate) fn note_replica(&self, shard: u16, state: Option<ReplicaFiles>) {
        let mut replicas = self.replicas.locked();
        replicas.remove(&shard);
        replicas.extend(state.map(|state| (shard, state)));
    }

    /// The records of a shard; none without a replica here.
    pub(crate) fn records(&self, shard: u16) -> FileRecords {
        self.replicas.locked().get(&shard).map(|state| state.records.clone()).unwrap_or_default()
    }

    pub(crate) fn is_home(&self, shard: u16) -> bool {
        self.replicas.locked().get(&shard).is_some_and(|state| state.is_home)
    }

    /// Whether this node has a bucket from which it must delete nothing.
    pub fn spares_bucket(&self) -> bool {
        let is_off = |meta: &Meta| meta.service().get(FILES_S3_DELETES).is_some_and(|value| value == "false");
        self.bucket.is_some() && is_off(&self.cluster.meta().borrow())
    }

    /// Up to `max` ended records of each shard whose home is here.
    pub(crate) fn ended(&self, max: usize) -> Vec<(FileId, u16)> {
        let replicas = self.replicas.locked();
        let homes = replicas.iter().filter(|(_, state)| state.is_home);
        homes.flat_map(|(shard, state)| state.records.ended().take(max).map(|id| (id, *shard))).collect()
    }

    /// Logs that the node could not `what`.
    pub(crate) fn note_failure(&self, what: &str, cause: &io::Error) {
        self.count_disk_failure(cause);
        self.failures
            .note(format!("could not {what}: {cause}"), |text, times| warn!(name: "file_failed", times, "{}", explained(&text)));
    }

    /// Reads a piece of this node's copy.
    async fn read_here(&self, blob: Blob, range: Range<u64>) -> io::Result<Bytes> {
        self.log_faults(blob, self.store.read(blob, range)).await
    }

    /// Whether this node's copy has the right hash.
    async fn verify_here(&self, blob: Blob) -> bool {
        self.log_faults(blob, self.store.verify(blob)).await.is_ok()
    }

    /// Logs the refusal or the new damage that `read` meets, which the copy of another node would hide.
    async fn log_faults<T>(&self, blob: Blob, read: impl Future<Output = io::Result<T>>) -> io::Result<T> {
        let was_intact = self.store.has(&blob);
        read.await.inspect_err(|cause| {
            let path = self.dir.join(DIR).join(blob.to_string());
            let why = if cause.kind() == io::ErrorKind::PermissionDenied {
                self.count_disk_failure(cause);
                Need::Own(&self.dir).explain(&path, cause)
            } else if was_intact && self.store.is_damaged(&blob) {
                format!("{} is damaged: {cause}; check the disk", path.display())
            } else {
                return;
            };
            self.failures
                .note(format!("could not read a file: {why}"), |text, times| warn!(name: "file_failed", times, "{text}"));
        })
    }

    /// The present and future replicas in the order in which to ask them: this node first, and those without a connection last.
    fn sources(&self, shard: u16) -> Vec<u32> {
        let mut nodes = self.quorum(shard).nodes();
        nodes.extend(self.cluster.meta().borrow().topology().copy_holders(shard));

        let mut voters = Vec::from_iter(nodes);
        let connected = self.cluster.raft().connected_peers();
        voters.sort_by_key(|node| (*node != self.me, !connected.contains(&raft_id(*node))));
        voters
    }
}

/// The client for `files_s3`, if that is set.
pub fn bucket(settings: &Settings) -> Result<Option<Bucket>, String> {
    let Settings { files_s3: Some(url), files_s3_bucket: Some(name), files_s3_keys_file: Some(keys), .. } = settings else {
        return Ok(None);
    };
    let refused = |cause| format!("`files_s3_keys_file` {} cannot be read: {}", keys.display(), Need::Read.explain(keys, &cause));
    Need::Read.check(keys).map_err(refused)?;

    let region = &settings.files_s3_region;
    Bucket::new(&BucketSettings { url, name, region, keys_file: keys, uses_proxy: settings.files_s3_use_proxy }).map(Some)
}

/// The key of a file's bytes in the bucket. Two uploads to one slot must not overwrite each other.
pub(crate) fn object_key(id: FileId, blob: &Blob) -> String {
    format!("{id}/{}", blob.hex_hash())
}

pub(crate) fn blob_of(shard: u16, record: &FileRecord, hash: [u8; 32]) -> Blob {
    Blob { shard, slot: record.slot, size: record.size, hash }
}

/// The blob that the replicas keep for a record, if any.
pub(crate) fn blob_on_disk(shard: u16, record: &FileRecord) -> Option<Blob> {
    let FileStage::Stored(content) = record.stage else { return None };
    (!content.is_in_bucket).then(|| blob_of(shard, record, content.hash))
}

/// Files must stop long before talk does. They get half of the disk, and leave twice the reserve free.
fn space(dir: &Path, reserve_setting: u64) -> Space {
    let Volume { size, free } = Volume::of(dir).unwrap_or(Volume { size: u64::MAX, free: u64::MAX });
    Space { share: size / 2, spare: free.saturating_sub(2 * reserve_bytes(reserve_setting, size)) }
}
