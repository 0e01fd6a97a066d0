//! Session resumption (XEP-0198). This file has the node's journal: the sessions that clients can resume elsewhere, replicated to
//! one other node, the *standby*. [`conclave_cluster::journal`] has its form and its rules.
//!
//! ```text
//! edge ─► session ─► batch ─► standby ─► confirmation ─► connection ─► client
//! ```

pub(crate) mod absence;
pub mod fetch;
pub mod final_counts;
pub mod migration;
pub mod parking;
pub(crate) mod replication;
pub mod standby;
#[cfg(test)]
mod tests;
pub mod window;

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use conclave_cluster::journal::Batch;
use conclave_cluster::journal::holder::NextBatch;
use conclave_cluster::journal::mirror::Mark;
pub(crate) use conclave_cluster::journal::mirror::Mode;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::locks::Locked;
use crate::sessions::session::handle::SessionHandle;
use crate::sessions::session::table::SessionTable;

#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.keeper.v1");
}

/// The size limit of a gRPC message. The largest one is the first batch for a new standby, which has all sessions of the node.
const MESSAGE_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// What each client may receive once the standby has confirmed a batch.
type Marks = Vec<(Arc<SessionHandle>, Mark)>;

/// Collects changes to resumable sessions, and batches them for replication to the standby.
#[derive(Debug, Default)]
pub struct JournalWriter {
    /// Keeps all stanzas of a frame in one journal batch. An edge holds the read lock while it delivers a frame. `batch` takes
    /// the write lock.
    moment: RwLock<()>,
    /// For each shard, the index of the last log entry that this node's edge has delivered to the sessions.
    positions: Vec<AtomicU64>,
    touched: Mutex<Vec<Arc<SessionHandle>>>,
    sessions: AtomicUsize,
    mode: AtomicU8,
    is_urgent: AtomicBool,
    urgent: Notify,
    /// The number of the newest journal batch. The standby has confirmed the batches up to `confirmed`.
    made: AtomicU64,
    confirmed: watch::Sender<u64>,
    /// When a journal batch began to wait for the standby's confirmation; `None` if no batch is waiting.
    waits_since: Mutex<Option<Instant>>,
    /// Cancelled when replication to the standby must stop.
    closed: CancellationToken,
    absence: absence::Absence,
}

impl JournalWriter {
    pub fn new(shards: u16) -> Arc<JournalWriter> {
        let positions = (0..shards).map(|_| AtomicU64::new(0)).collect();
        Arc::new(JournalWriter { positions, mode: AtomicU8::new(Mode::Alone as u8), ..JournalWriter::default() })
    }

    /// Returns a guard that groups session changes. All changes made under the guard go into one journal batch.
    pub fn moment(&self) -> RwLockReadGuard<'_, ()> {
        self.moment.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a guard that keeps all edges from delivering frames while it is held.
    pub(crate) fn standstill(&self) -> RwLockWriteGuard<'_, ()> {
        self.moment.write().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn position(&self, shard: u16) -> u64 {
        self.positions.get(usize::from(shard)).map_or(0, |position| position.load(Ordering::Relaxed))
    }

    pub(crate) fn set_position(&self, shard: u16, index: u64) {
        self.positions.get(usize::from(shard)).inspect(|position| position.store(index, Ordering::Relaxed));
    }

    pub(crate) fn mode(&self) -> Mode {
        [Mode::Alone, Mode::Withholding, Mode::Late][usize::from(self.mode.load(Ordering::SeqCst))]
    }

    /// Updates the number of sessions in the journal: adds one if `comes`, and otherwise subtracts one.
    pub(crate) fn count_session(&self, comes: bool) {
        match comes {
            true => self.sessions.fetch_add(1, Ordering::SeqCst),
            false => self.sessions.fetch_sub(1, Ordering::SeqCst),
        };
    }

    /// Includes this session's changes in the next journal batch for the standby.
    pub(crate) fn note(&self, handle: Arc<SessionHandle>) {
        if !self.closed.is_cancelled() {
            self.touched.locked().push(handle);
        }
    }

    /// Makes the replication task send the next journal batch to the standby at once. Call this when a client or a task waits for
    /// that batch.
    pub(crate) fn hurry(&self) {
        if !self.is_urgent.load(Ordering::SeqCst) && !self.is_urgent.swap(true, Ordering::SeqCst) {
            self.urgent.notify_one();
        }
    }

    /// Waits until a standby has confirmed all journal changes made so far, or until no other node is alive.
    pub async fn flush(&self) {
        let (next, mut confirmed) = (self.made.load(Ordering::SeqCst) + 1, self.confirmed.subscribe());
        self.hurry();
        // `wait_for` fails only if the channel's sender is dropped, and `self` owns the sender.
        let _ = confirmed.wait_for(|confirmed| *confirmed >= next || self.mode() == Mode::Alone).await;
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.is_cancelled()
    }

    fn is_empty(&self) -> bool {
        self.sessions.load(Ordering::SeqCst) == 0
    }

    fn is_touched(&self) -> bool {
        !self.touched.locked().is_empty()
    }

    fn set_mode(&self, mode: Mode, sessions: &SessionTable) {
        if mode == Mode::Late {
            self.pause_if_thawed(sessions);
        }

        if self.mode() != mode {
            let _still = self.standstill();
            self.mode.store(mode as u8, Ordering::SeqCst);
            sessions.all().iter().filter(|handle| handle.is_mirrored()).for_each(|handle| handle.set_mode(mode));
            self.confirmed.send_modify(|_| {});
        }
    }

    /// The edges' log positions, in the order of the shards.
    fn positions(&self) -> impl Iterator<Item = u64> {
        self.positions.iter().map(|position| position.load(Ordering::Relaxed))
    }

    /// Makes the next journal batch from the changed sessions, or from all resumable ones for a new standby.
    fn batch(&self, next: &NextBatch, sessions: &SessionTable) -> (Batch, Marks) {
        let _still = self.standstill();
        self.is_urgent.store(false, Ordering::SeqCst);
        self.made.store(next.number, Ordering::SeqCst);
        let touched = std::mem::take(&mut *self.touched.locked());
        let handles =
            if next.is_whole { sessions.all().into_iter().filter(|handle| handle.is_mirrored()).collect() } else { touched };
        let mut marks = Vec::with_capacity(handles.len());
        let page = |handle: Arc<SessionHandle>| {
            let (id, (page, mark)) = (handle.session.id, handle.take_update(next.is_whole).unzip());
            marks.extend(mark.map(|mark| (handle, mark)));
            (id, page)
        };
        let pages = handles.into_iter().map(page).collect();
        (next.with(pages, self.positions()), marks)
    }

    /// Wakes the connections and tasks that have waited for the standby to confirm the batch `number`.
    fn release(&self, number: u64, marks: Marks) {
        marks.into_iter().for_each(|(handle, mark)| handle.confirm(mark));
        self.confirmed.send_replace(number);
    }
}
