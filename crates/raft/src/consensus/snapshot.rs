//! The forms of a snapshot in openraft's API: a reference to a checkpoint, an outgoing file, or a received file.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::{Notify, watch};

use super::types::SnapshotMeta;
use crate::node::held;
use crate::stall::ProgressCounter;
use crate::state::SnapshotFile;
use crate::steps::Pair;
use crate::tasks;

/// An outgoing snapshot is deleted when no peer has asked for it for this long. Until then, an interrupted transfer can resume.
const UNUSED_MAX: Duration = Duration::from_secs(60);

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

/// An outgoing snapshot, whose file is written on demand. openraft also makes snapshots for peers that are down.
#[derive(Clone)]
pub(crate) struct Outgoing {
    pub meta: SnapshotMeta,
    file: watch::Receiver<Option<SnapshotFile>>,
    wanted: Arc<Notify>,
}

/// A guard that counts one snapshot transfer as in progress until it is dropped.
pub(crate) struct Sending(Arc<AtomicUsize>);

impl Drop for Sending {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Outgoing {
    /// Spawns a task that writes the state from `frozen` to a file, once [`Outgoing::file`] is called.
    pub fn prepare<P: Iterator<Item = io::Result<Pair>> + Send + 'static>(
        dir: PathBuf,
        group: u32,
        meta: SnapshotMeta,
        note: Bytes,
        frozen: impl Future<Output = Option<P>> + Send + 'static,
    ) -> Self {
        let (done, file) = watch::channel(None);
        let index = meta.last_log_id.as_ref().map_or(0, |id| id.index);
        let wanted = Arc::new(Notify::new());
        let outgoing = Self { meta, file, wanted: wanted.clone() };
        tasks::spawn(async move {
            tokio::select! {
                () = wanted.notified() => {}
                () = done.closed() => return,
            }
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
        outgoing
    }

    /// Whether the background task ended without producing the snapshot file.
    fn has_failed(&self) -> bool {
        self.file.has_changed().is_err() && self.file.borrow().is_none()
    }

    /// Waits until the snapshot file is complete. Returns `None` if writing failed, or if the group was stopped first.
    pub async fn file(mut self) -> Option<SnapshotFile> {
        self.wanted.notify_one();
        let file = self.file.wait_for(Option::is_some).await.ok()?;
        file.clone()
    }
}

/// The latest snapshot file for other nodes. It is kept so that an interrupted transfer can resume.
#[derive(Clone, Default)]
pub(crate) struct LastOutgoing {
    last: Arc<Mutex<Option<Cached>>>,
    /// The number of transfers in progress, over all snapshots of the group.
    sending: Arc<AtomicUsize>,
    /// Counts the pairs that were written, over all snapshots of the group.
    pub written: ProgressCounter,
}

struct Cached {
    outgoing: Outgoing,
    used: Instant,
    /// The count of [`LastOutgoing::written`] when this snapshot was made.
    written_before: u64,
}

impl LastOutgoing {
    /// The latest snapshot; `None` if it lacks the entry at `index`, or if writing its file has failed.
    pub fn at_least(&self, index: Option<u64>) -> Option<Outgoing> {
        self.touch().filter(|outgoing| outgoing.meta.last_log_id.as_ref().map(|id| id.index) >= index && !outgoing.has_failed())
    }

    /// Returns the latest snapshot, and postpones its expiry.
    fn touch(&self) -> Option<Outgoing> {
        let mut last = held(&self.last);
        let cached = last.as_mut()?;
        cached.used = Instant::now();
        Some(cached.outgoing.clone())
    }

    /// Deletes the latest snapshot if it has not been used for `UNUSED_MAX`.
    pub fn expire(&self, now: Instant) {
        if self.is_being_sent() {
            self.touch();
        } else {
            held(&self.last).take_if(|cached| now >= cached.used + UNUSED_MAX);
        }
    }

    /// Counts a transfer as in progress until the returned guard is dropped. The replica keeps its log and its file meanwhile.
    pub fn sending(&self) -> Sending {
        self.sending.fetch_add(1, Ordering::AcqRel);
        Sending(self.sending.clone())
    }

    /// Whether any snapshot of the group is being sent.
    pub fn is_being_sent(&self) -> bool {
        self.sending.load(Ordering::Acquire) > 0
    }

    /// The latest snapshot's file, if it is complete and has this name.
    pub fn named(&self, name: &str) -> Option<SnapshotFile> {
        let file = self.touch()?.file.borrow().clone();
        file.filter(|file| file.name() == name)
    }

    /// How many pairs have been written since the latest snapshot was made; `None` if there is none.
    pub fn written_to_last(&self) -> Option<u64> {
        held(&self.last).as_ref().map(|cached| self.written.get() - cached.written_before)
    }

    pub fn put(&self, outgoing: Outgoing) {
        *held(&self.last) = Some(Cached { outgoing, used: Instant::now(), written_before: self.written.get() });
    }

    pub fn clear(&self) {
        *held(&self.last) = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_snapshot_expires_a_minute_after_its_last_use() {
        let dir = tempfile::tempdir().unwrap();
        let last = LastOutgoing::default();
        last.put(Outgoing::prepare(dir.path().to_owned(), 1, SnapshotMeta::default(), Bytes::new(), async {
            Some(std::iter::empty())
        }));
        let file = last.at_least(None).unwrap().file().await.unwrap();

        let sending = last.sending();
        last.expire(Instant::now() + UNUSED_MAX);
        drop(sending);
        last.expire(Instant::now() + UNUSED_MAX / 2);
        assert!(last.named(file.name()).is_some());

        last.expire(Instant::now() + UNUSED_MAX);
        assert!(last.named(file.name()).is_none());
    }
}
