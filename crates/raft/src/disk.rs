//! Opens everything that a node stores on disk, and verifies all of it but the large values.

mod compaction;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;

use crate::data_dir::DataDir;
use crate::log::{Log, LogError, LogSettings};
use crate::node::held;
use crate::open_error::advice;
use crate::state::{self, Scope, SnapshotFile, StateError, StateStore, Stored};
use crate::transport::{Life, Start};
use crate::{GroupId, OpenError, RaftSettings, Sizes, fatal, formats, memory, refused, starts};

/// Writes wait while more bytes than this are queued for the log writer, over all groups.
const QUEUE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The directory in which a node stores its peers' snapshots while it makes a backup. The node deletes it at startup.
pub(crate) const BACKUPS: &str = "backups";

/// A node's log, state store and identity.
pub(crate) struct Disk {
    pub life: Life,
    pub log: Log,
    pub state: StateStore,
    /// Each group's last checkpoint, which startup loaded to verify it. It stays cached until the group starts.
    stored: Mutex<BTreeMap<u32, Stored>>,
    /// The data directory. It stays locked against other processes while this value exists.
    dir: Mutex<DataDir>,
}

impl Disk {
    pub fn open(settings: &RaftSettings) -> Result<Self, OpenError> {
        let dir = &settings.dir;
        refused::check(dir)?;
        formats::refuse_newer(dir)?;
        let mut data_dir = DataDir::open(dir, &settings.identity.cluster, settings.identity.node, &settings.accept_loss)?;
        if !data_dir.record.complete {
            remove_beginnings(&data_dir)?;
        }
        let log_settings = log_settings(settings.sizes, &data_dir);
        let log = if data_dir.record.complete { Log::open(log_settings) } else { Log::create(log_settings) };
        let log = log.map_err(|error| log_error(error, &advice(data_dir.record.alone, &settings.accept_loss)))?;
        let (state, stored) = open_state(dir, &log)?;
        if !data_dir.record.complete {
            data_dir.set_complete()?;
        }
        let life = begin_life(&data_dir, &log)?;
        Ok(Self { life, log, state, stored: Mutex::new(stored), dir: Mutex::new(data_dir) })
    }

    /// Loads a group's last checkpoint. The first call reuses the copy that was loaded for verification at startup.
    pub fn stored(&self, group: GroupId) -> Result<Option<Stored>, StateError> {
        match held(&self.stored).remove(&group.0) {
            Some(stored) => Ok(Some(stored)),
            None => self.state.load(group.0),
        }
    }

    /// Whether this node is without peers.
    pub fn alone(&self) -> bool {
        held(&self.dir).record.alone
    }

    /// Records in the identity file whether this node is without peers, if that has changed.
    pub fn set_alone(&self, alone: bool) {
        let mut dir = held(&self.dir);
        if dir.record.alone != alone
            && let Err(error) = dir.set_alone(alone)
        {
            fatal::stop(&dir.path, "write the identity to", &error);
        }
    }

    pub async fn forget_state(&self, group: GroupId) {
        held(&self.stored).remove(&group.0);
        let state = self.state.clone();
        let forgotten = tokio::task::spawn_blocking(move || state.forget(group.0)).await;
        if let Ok(Err(error)) = forgotten {
            tracing::error!(%group, error = %fatal::explained(&error), "could not remove the state of a group");
        }
    }

    /// Closes the log and the state store, and unlocks the data directory, even if clones of the `RaftNode` still exist.
    pub async fn close(&self) {
        let (log, state) = (self.log.clone(), self.state.clone());
        let closed = tokio::task::spawn_blocking(move || {
            state.close();
            log.close();
        })
        .await;
        if closed.is_ok() {
            held(&self.dir).give_back();
        }
    }
}

/// The groups in the log, without the reserved ids under which the node keeps its own records.
pub(crate) fn raft_groups(log: &Log) -> Vec<u32> {
    log.groups().into_iter().filter(|group| *group < GroupId::RESERVED).collect()
}

pub(crate) fn log_settings(sizes: Sizes, data_dir: &DataDir) -> LogSettings {
    LogSettings {
        dir: data_dir.log(),
        storage: data_dir.record.storage,
        segment_bytes: sizes.segment_bytes,
        tail_bytes_max: sizes.tail_bytes,
        queue_bytes_max: QUEUE_BYTES_MAX,
        notes: memory::PEERS,
    }
}

/// Deletes the files of an interrupted first start. That is safe, because the node had acknowledged nothing yet.
fn remove_beginnings(data_dir: &DataDir) -> Result<(), OpenError> {
    let parts = [data_dir.log(), data_dir.path.join("state"), data_dir.path.join("state.saves")];
    for part in parts.iter().filter(|part| part.exists()) {
        let removed = if part.is_dir() { std::fs::remove_dir_all(part) } else { std::fs::remove_file(part) };
        removed.map_err(OpenError::io("remove the incomplete", part))?;
    }
    Ok(())
}

/// Opens and verifies the state store. A corrupt store is moved aside, and each group rebuilds its state from the log or a peer.
fn open_state(dir: &Path, log: &Log) -> Result<(StateStore, BTreeMap<u32, Stored>), OpenError> {
    match read_state(dir, log, Scope::WithoutValues) {
        Ok(opened) => Ok(opened),
        Err(StateError::Damaged { path, reason }) => {
            let aside = state::set_aside(dir).map_err(OpenError::io("move aside", &path))?;
            tracing::error!(
                name: "state_set_aside", path = %path.display(), reason, aside = %aside.display(),
                "the state database is corrupt and was moved aside"
            );
            StateStore::open(dir).map(|state| (state, BTreeMap::new())).map_err(|error| state_error(dir, error))
        }
        Err(error) => Err(state_error(dir, error)),
    }
}

pub(crate) fn read_state(dir: &Path, log: &Log, scope: Scope) -> Result<(StateStore, BTreeMap<u32, Stored>), StateError> {
    let state = StateStore::open(dir)?;
    let stored = state.load_all(&raft_groups(log), scope)?;

    for (&group, found) in &stored {
        tracing::debug!(group, index = found.index, hash = %found.hash, "verified the stored state");
    }
    Ok((state, stored))
}

/// Rewrites the state database of a stopped node, to free the space of deleted records. Does not count as a start.
///
/// # Errors
/// The directory is in use, or its database is corrupt, or the disk fails. No record is lost then.
pub fn rewrite_state(dir: &Path) -> Result<(), OpenError> {
    let _locked = DataDir::inspect(dir)?;

    state::rewrite(dir).map_err(|error| match error {
        StateError::Io { path, what, source } => OpenError::Io { what, path, source },
        other => state_error(dir, other),
    })
}

/// Deletes the snapshots and copies of earlier runs. The caller must hold the directory's lock.
pub(crate) fn delete_leftovers(dir: &Path) -> Result<(), OpenError> {
    state::delete_copy(dir).map_err(OpenError::io("delete the leftover copy of the state database in", dir))?;

    let backups = dir.join(BACKUPS);
    match std::fs::remove_dir_all(&backups) {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
            Err(OpenError::Io { what: "remove leftover backup files in", path: backups, source })
        }
        _ => state::delete_leftovers(dir).map_err(OpenError::io("delete the leftover snapshots in", dir)),
    }
}

/// Replaces a group's stored state with a snapshot.
pub(crate) fn install(state: &StateStore, file: SnapshotFile) -> Result<(), StateError> {
    let SnapshotFile { group, index, count, hash, .. } = &file;
    tracing::info!(group, index, count, %hash, "replacing the state with a snapshot");
    state.install(&file)
}

/// Records this start. Call it before anything is written to the log, and before any handshake.
fn begin_life(data_dir: &DataDir, log: &Log) -> Result<Life, OpenError> {
    let mut life = [0; 16];
    getrandom::fill(&mut life).map_err(|error| unreadable(&data_dir.path, error.to_string()))?;

    let storage = data_dir.record.storage;
    let incarnation = data_dir.record.incarnation;
    let starts = starts::record(&data_dir.path, &storage, Start { incarnation, life, opened_at: log.synced() })?;
    Ok(Life { storage, incarnation, life, starts })
}

pub(crate) fn log_error(error: LogError, advice: &str) -> OpenError {
    match error {
        LogError::Damaged { file, offset, reason } => {
            OpenError::Damaged { file, offset: Some(offset), reason, advice: advice.to_owned() }
        }
        LogError::Newer { file, what } => OpenError::Newer { file, what },
        LogError::Io { file, what, source } => OpenError::Io { what, path: file, source },
        other => unreadable(Path::new("the log"), other.to_string()),
    }
}

pub(crate) fn state_error(dir: &Path, error: StateError) -> OpenError {
    match error {
        StateError::Newer { path, found, known } => {
            OpenError::Newer { file: path, what: format!("it has format {found}, but this version reads format {known}") }
        }
        other => unreadable(dir, other.to_string()),
    }
}

pub(crate) fn unreadable(dir: &Path, reason: String) -> OpenError {
    OpenError::Io { what: "open the data in", path: dir.to_owned(), source: std::io::Error::other(reason) }
}
