//! openraft's state machine. It forwards entries to the application, and asks the application for checkpoint and snapshot data.
//!
//! openraft uses a "snapshot" for two purposes, which this crate separates. Before a log purge, the state only has to be durable,
//! so a checkpoint is enough. A replica that lacks purged entries needs the state itself. It gets a snapshot file, which is
//! written on demand, from memory and the stored large values.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use tokio::sync::{Mutex, OwnedMutexGuard, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::codec;
use super::log_store::GroupLog;
use super::progress::Progress;
use super::snapshot::{LastOutgoing, Outgoing, Snapshot};
use super::types::{LogId, Payload, RaftSnapshot, SnapshotMeta, StoredMembership, Types};
use crate::state::{SnapshotFile, StateStore, ValueView};
use crate::steps::{AnswerSender, KeyChange, Pair, Step, is_large};

pub(crate) struct Machine {
    pub group: u32,
    pub steps: mpsc::Sender<Step>,
    /// The last entry sent to the application, and the membership at that entry.
    pub position: SnapshotMeta,
    pub progress: Arc<Progress>,
    pub log: GroupLog,
    pub store: StateStore,
    /// The directory for the snapshot files that this replica sends to other replicas.
    pub snapshots: PathBuf,
    pub outgoing: LastOutgoing,
    /// Held while a checkpoint is being written, so that an old checkpoint cannot overwrite a newly installed snapshot.
    pub saving: Arc<Mutex<()>>,
    /// Cancelled when the group stops. After that, nothing is sent to the application or written to disk.
    pub stop: CancellationToken,
    /// The number of entries after which a checkpoint is due.
    pub checkpoint_entries: u64,
    /// The total size that those entries must have.
    pub checkpoint_bytes: usize,
    /// The size of the proposals since the last checkpoint began.
    pub unsaved_bytes: usize,
    /// False while openraft starts. At startup, openraft asks for a snapshot but needs only its metadata.
    pub started: Arc<std::sync::atomic::AtomicBool>,
}

fn stopped() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the group's state machine has stopped applying entries")
}

impl Machine {
    async fn step(&self, step: Step) -> io::Result<()> {
        let sent = self.stop.run_until_cancelled(self.steps.send(step)).await;
        sent.ok_or_else(stopped)?.map_err(|_| stopped())
    }

    /// The metadata for a checkpoint or snapshot of the current state.
    fn note(&self) -> Bytes {
        codec::encode_applied(&self.position, &self.progress.history())
    }

    /// Asks the application for the current state, from which a snapshot file can be written.
    async fn freeze(&self) -> io::Result<Outgoing> {
        let (answer, frozen) = AnswerSender::new();
        let values = ValueView::of(&self.store, self.group);
        self.step(Step::Freeze(answer)).await?;
        let written = self.outgoing.written.clone();
        let frozen = async move {
            let pairs = frozen.await.ok()?.map(move |pair| values.complete(pair));
            Some(pairs.inspect(move |_| written.advance()))
        };
        let outgoing = Outgoing::prepare(self.snapshots.clone(), self.group, self.position.clone(), self.note(), frozen);
        self.outgoing.put(outgoing.clone());
        Ok(outgoing)
    }

    /// Loads a snapshot file, replacing both the stored state and the application's state.
    async fn install(&mut self, file: SnapshotFile, meta: &SnapshotMeta) -> io::Result<()> {
        let _alone = self.saving.clone().lock_owned().await;
        if self.stop.is_cancelled() {
            return Err(stopped());
        }
        let history = codec::decode_history(file.note.clone())?;
        let store = self.store.clone();
        let installed = tokio::task::spawn_blocking(move || {
            crate::disk::install(&store, file.clone())?;
            file.pairs().filter(|pair| !pair.as_ref().is_ok_and(|(key, _)| is_large(key))).collect::<Result<Vec<Pair>, _>>()
        });
        let pairs = installed.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        self.position = meta.clone();
        *self.progress.history() = history;
        self.outgoing.clear();
        self.step(Step::State { index: meta.last_log_id.as_ref().map(|id| id.index), pairs }).await?;
        self.progress.applied_to(&self.position, u64::MAX);
        self.progress.saved_to(&self.position);
        Ok(())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Snapshot;
    type SnapshotBuilder = Checkpoint;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.position.last_log_id, self.position.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            let proposal = match entry.payload {
                Payload::Blank => None,
                Payload::Normal(proposal) => Some(proposal.0),
                Payload::Membership(membership) => {
                    self.position.last_membership = StoredMembership::new(Some(entry.log_id), membership);
                    None
                }
            };
            self.unsaved_bytes += proposal.as_ref().map_or(0, |bytes| bytes.len());
            self.step(Step::Entry { index: entry.log_id.index, proposal }).await?;
            self.position.last_log_id = Some(entry.log_id);
            self.progress.history().push(entry.log_id);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        let entries_max = if self.unsaved_bytes < self.checkpoint_bytes { u64::MAX } else { self.checkpoint_entries };
        self.progress.applied_to(&self.position, entries_max);
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Checkpoint {
        let alone = self.saving.clone().lock_owned().await;
        self.unsaved_bytes = 0;
        let (answer, changes) = AnswerSender::new();
        // Ignore an error here. If the state machine has stopped, `changes` gets no value, and `Checkpoint` reports that.
        let _ = self.step(Step::Changes(answer)).await;
        Checkpoint {
            group: self.group,
            position: self.position.clone(),
            note: self.note(),
            changes: Some(changes),
            store: self.store.clone(),
            progress: self.progress.clone(),
            stop: self.stop.clone(),
            _alone: alone,
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: Snapshot) -> io::Result<()> {
        let file = match snapshot {
            // Nothing to install: openraft is handing back the checkpoint that this machine reported at startup.
            Snapshot::Checkpoint => return Ok(()),
            Snapshot::Outgoing(outgoing) => outgoing.file().await.ok_or_else(stopped)?,
            Snapshot::Received(file) => file,
        };
        self.install(file, meta).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        if self.position.last_log_id.is_none() {
            return Ok(None);
        }
        if !self.started.load(std::sync::atomic::Ordering::Acquire) {
            return Ok(Some(RaftSnapshot { meta: self.position.clone(), snapshot: Snapshot::Checkpoint }));
        }
        // An older snapshot can be reused as long as the log still has all entries after it.
        let purged = self.log.purged()?.map(|id| id.index);
        let outgoing = match self.outgoing.at_least(purged) {
            Some(outgoing) => outgoing,
            None => self.freeze().await?,
        };
        Ok(Some(RaftSnapshot { meta: outgoing.meta.clone(), snapshot: Snapshot::Outgoing(outgoing) }))
    }
}

/// A pending checkpoint. It waits for the application's changes and writes them to the state store.
pub(crate) struct Checkpoint {
    group: u32,
    position: SnapshotMeta,
    note: Bytes,
    changes: Option<oneshot::Receiver<Vec<KeyChange>>>,
    store: StateStore,
    progress: Arc<Progress>,
    stop: CancellationToken,
    _alone: OwnedMutexGuard<()>,
}

impl RaftSnapshotBuilder<Types> for Checkpoint {
    type SnapshotData = Snapshot;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        let changes = self.changes.take().ok_or_else(stopped)?;
        let changes = self.stop.run_until_cancelled(changes).await.ok_or_else(stopped)?.map_err(|_| stopped())?;
        let Some(id) = &self.position.last_log_id else {
            return Ok(RaftSnapshot { meta: self.position.clone(), snapshot: Snapshot::Checkpoint });
        };
        let (synced, done) = oneshot::channel();
        let then = Box::new(move |_| {
            let _ = synced.send(());
        });
        self.store.save(self.group, id.index, self.note.clone(), changes, then).map_err(io::Error::other)?;
        done.await.map_err(|_| stopped())?;
        self.progress.saved_to(&self.position);
        Ok(RaftSnapshot { meta: self.position.clone(), snapshot: Snapshot::Checkpoint })
    }
}
