//! The forms of a snapshot in openraft's API: a reference to a checkpoint, an outgoing file, or a received file.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use tokio::sync::watch;

use super::codec;
use super::types::SnapshotMeta;
use crate::node::held;
use crate::state::SnapshotFile;
use crate::steps::Pair;

/// The data that openraft passes along with a snapshot's metadata.
#[derive(Clone)]
pub(crate) enum Snapshot {
    /// Stands for a checkpoint. It carries no data, because openraft needs only the checkpoint's log position.
    Checkpoint,
    /// A file for another replica, written in the background.
    Outgoing(Outgoing),
    /// A file that a leader sent, complete and verified.
    Received(SnapshotFile),
}

/// An outgoing snapshot, whose file may still be being written.
#[derive(Clone)]
pub(crate) struct Outgoing {
    pub meta: SnapshotMeta,
    file: watch::Receiver<Option<SnapshotFile>>,
    /// The number of transfers in progress, shared by all snapshots of a group.
    sending: Arc<AtomicUsize>,
}

/// A guard that counts one snapshot transfer as in progress until it is dropped.
pub(crate) struct Sending(Arc<AtomicUsize>);

impl Drop for Sending {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Outgoing {
    /// Spawns a task that awaits the group's state from `frozen`, then writes the snapshot file on a blocking thread.
    pub fn write<P: Iterator<Item = io::Result<Pair>> + Send + 'static>(
        dir: PathBuf,
        group: u32,
        meta: SnapshotMeta,
        frozen: impl Future<Output = Option<P>> + Send + 'static,
        last: &LastOutgoing,
    ) -> Self {
        let (done, file) = watch::channel(None);
        let note = codec::encode_applied(&meta);
        let index = meta.last_log_id.as_ref().map_or(0, |id| id.index);
        tokio::spawn(async move {
            let Some(frozen) = frozen.await else { return };
            let written = tokio::task::spawn_blocking(move || {
                // A failure, such as a full disk, is only logged. This node does not need the file itself, and the transfer to
                // the peer will be retried.
                let failed = |error| tracing::error!(dir = %dir.display(), error = %crate::fatal::explained(&error), "could not write a snapshot of group {group}");
                SnapshotFile::try_write(&dir, group, index, note, frozen).map_err(failed).ok()
            });
            if let Ok(Some(file)) = written.await {
                done.send_replace(Some(file));
            }
        });
        Self { meta, file, sending: last.sending.clone() }
    }

    /// Counts a transfer as in progress until the returned guard is dropped.
    pub fn sending(&self) -> Sending {
        self.sending.fetch_add(1, Ordering::AcqRel);
        Sending(self.sending.clone())
    }

    /// Whether the background task ended without producing the snapshot file.
    fn has_failed(&self) -> bool {
        self.file.has_changed().is_err() && self.file.borrow().is_none()
    }

    /// Waits until the snapshot file is complete. Returns `None` if writing failed, or if the group was stopped first.
    pub async fn file(mut self) -> Option<SnapshotFile> {
        let file = self.file.wait_for(Option::is_some).await.ok()?;
        file.clone()
    }
}

/// The latest snapshot file for other nodes. It is kept so that an interrupted transfer can resume.
#[derive(Clone, Default)]
pub(crate) struct LastOutgoing {
    last: Arc<Mutex<Option<Outgoing>>>,
    sending: Arc<AtomicUsize>,
}

impl LastOutgoing {
    /// The latest snapshot; `None` if it lacks the entry at `index`, or if writing its file has failed.
    pub fn at_least(&self, index: Option<u64>) -> Option<Outgoing> {
        let last = held(&self.last);
        last.clone().filter(|outgoing| outgoing.meta.last_log_id.as_ref().map(|id| id.index) >= index && !outgoing.has_failed())
    }

    /// Whether any snapshot of the group is being sent.
    pub fn is_being_sent(&self) -> bool {
        self.sending.load(Ordering::Acquire) > 0
    }

    /// The latest snapshot's file, if it is complete and has this name.
    pub fn named(&self, name: &str) -> Option<SnapshotFile> {
        let last = held(&self.last);
        let file = last.as_ref()?.file.borrow().clone();
        file.filter(|file| file.name() == name)
    }

    pub fn put(&self, outgoing: Outgoing) {
        *held(&self.last) = Some(outgoing);
    }

    pub fn clear(&self) {
        *held(&self.last) = None;
    }
}
