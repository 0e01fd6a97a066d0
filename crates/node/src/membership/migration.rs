//! Keeps a node from serving below [`FEATURE_LEVEL_MIN`], and from taking part in a cluster that is older than that.
//!
//! A node whose directory has a lower level is *migrating*. It talks only to peers of its own version, and the first leader of
//! meta among them raises the level. Shards and listeners start after the registration, which follows that raise.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use conclave_meta::{FEATURE_LEVEL_MIN, Meta, MetaRefusal, MetaRequest};
use conclave_raft::{OlderPeers, Stopped, Versions};
use tracing::warn;

use super::error::ClusterError;
use super::{Inner, META, OnWait, raft_dir, raft_id, registration, replay};

/// What a node knows of its cluster's feature level before Raft starts.
pub(super) enum StoredLevel {
    /// The marker says that the level is high enough, and that no node is outdated.
    Marked,
    /// The directory has this meta, possibly with uncommitted entries.
    Read(Box<Meta>),
    /// The directory is new or damaged.
    Unknown,
}

impl StoredLevel {
    /// Blocks. Without the marker, this opens the log and the state store. Raft reports their faults when it opens them again.
    pub fn of(dir: &Path) -> StoredLevel {
        let marked = fs::read_to_string(marker(dir)).ok().and_then(|text| text.trim().parse::<u32>().ok());
        if marked.is_some_and(|level| level >= FEATURE_LEVEL_MIN) {
            return StoredLevel::Marked;
        }

        let stopped = Stopped::open(&raft_dir(dir)).ok();
        match stopped.and_then(|stopped| replay::meta(&stopped, META).ok()) {
            Some(replayed) if replayed.state.topology().has_begun() => StoredLevel::Read(Box::new(replayed.state)),
            _ => StoredLevel::Unknown,
        }
    }

    pub fn migration(&self) -> Migration {
        match self {
            StoredLevel::Marked => Migration::Done,
            StoredLevel::Read(meta) if meta.migration().is_some() => Migration::Due,
            StoredLevel::Read(_) | StoredLevel::Unknown => Migration::Unconfirmed,
        }
    }

    pub fn versions(&self) -> Versions {
        match self {
            StoredLevel::Read(meta) => versions(meta),
            StoredLevel::Marked | StoredLevel::Unknown => Versions { level_min: FEATURE_LEVEL_MIN, ..Versions::default() },
        }
    }
}

/// Whether the cluster needed a migration when this node started.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Migration {
    Done,
    /// Only such a node may raise the level, because no older peer can be connected to it.
    Due,
    /// The leader of meta must be asked.
    Unconfirmed,
}

/// The file is only a cache, so it needs no sync: without it, the next start reads meta.
fn marker(dir: &Path) -> PathBuf {
    raft_dir(dir).join("level")
}

fn versions(meta: &Meta) -> Versions {
    let level = meta.topology().feature_level();
    let older_peers = if level < FEATURE_LEVEL_MIN {
        OlderPeers::Fail(too_old(level))
    } else {
        OlderPeers::Refuse(meta.topology().outdated_nodes().map(raft_id).collect())
    };
    Versions { level_min: FEATURE_LEVEL_MIN, older_peers }
}

/// Says why this version cannot run beside the nodes of a cluster at `level`, and what the operator can do.
pub fn too_old(level: u32) -> String {
    format!(
        "the cluster has feature level {level}, but this version needs {FEATURE_LEVEL_MIN}. Keep the former version on this \
         node. Then upgrade all nodes to 0.22.0 and run `conclave cluster upgrade`; or stop all nodes, and start them with \
         this version, which migrates their data for good"
    )
}

/// Relaxes the rule for older peers as the migration proceeds. Writes the marker when no node is outdated any more.
pub(super) async fn follow(inner: Arc<Inner>) {
    if inner.migration == Migration::Done {
        return;
    }

    let mut changes = inner.meta.clone();
    let level = loop {
        let meta = changes.borrow_and_update().clone();
        let level = meta.topology().feature_level();

        // A replica that replays its log passes through the levels of the past.
        if level >= FEATURE_LEVEL_MIN {
            inner.raft.set_versions(versions(&meta));
            if meta.topology().outdated_nodes().next().is_none() {
                break level;
            }
        }
        if changes.changed().await.is_err() {
            return;
        }
    };

    let path = marker(&inner.settings.dir);
    if let Err(error) = tokio::fs::write(&path, format!("{level}\n")).await {
        warn!(%error, "could not write {}; the next start takes longer", path.display());
    }
}

/// Fails if the local meta needs a migration that this node has not expected at its start. That happens if the marker has
/// outlived its data, as when an older copy is put over the directory. The next start then reads meta.
pub(super) async fn check_expected(inner: &Inner) -> Result<(), String> {
    let meta = inner.meta();
    if inner.migration == Migration::Due || meta.migration().is_none() {
        return Ok(());
    }

    // The error is ignored, because a node with an unknown level has no marker to delete.
    let _ = tokio::fs::remove_file(marker(&inner.settings.dir)).await;
    Err(too_old(meta.topology().feature_level()))
}

/// Refuses to register in a cluster that is too old. A new node has no meta that would show this.
pub(super) async fn check_cluster(inner: &Inner, waits: OnWait<'_>) -> Result<(), ClusterError> {
    if inner.migration == Migration::Done {
        return Ok(());
    }

    // Every version refuses this request, changes nothing, and names its level.
    let probe = MetaRequest::RaiseFeatureLevel { to: 0, undo_hours: 0, closes_rooms: false };
    match registration::until_decided(inner, &probe, waits).await {
        Err(MetaRefusal::Level { is }) if is < FEATURE_LEVEL_MIN => Err(ClusterError::Failed(too_old(is))),
        _ => Ok(()),
    }
}
