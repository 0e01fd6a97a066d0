//! Session resumption (XEP-0198). This file has the node's journal: the sessions that clients can resume elsewhere, replicated to
//! one other node, the *standby*. [`conclave_cluster::journal`] defines its form.
//!
//! ```text
//! edge ─► session ─► batch ─► standby ─► confirmation ─► connection ─► client
//! ```

pub mod fetch;
pub mod final_counts;
pub mod migration;
pub mod parking;
pub(crate) mod replication;
pub mod standby;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use conclave_cluster::journal::Batch;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::locks::Locked;
use crate::sessions::session::handle::SessionHandle;
use crate::sessions::session::mirror::Mark;
use crate::sessions::session::table::SessionTable;

#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.keeper.v1");
}

/// The size limit of a gRPC message. The largest one is the first batch for a new standby, which has all sessions of the node.
const MESSAGE_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// What the node withholds from its clients until the standby confirms that it has a copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mode {
    /// Nothing is withheld, because no other node is alive to be the standby.
    Alone,
    /// The normal mode: stanzas and acknowledgements go to the client only after the standby has confirmed them.
    Withholding,
    /// The standby confirms too slowly. Clients get their stanzas without waiting for it; only acknowledgements still wait. If
    /// this node crashes, a client cannot resume after receiving a stanza that the standby lacks.
    Late,
}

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
}

impl JournalWriter {
    pub fn new(shards: u16) -> Arc<JournalWriter> {
        let positions = (0..shards).map(|_| AtomicU64::new(0)).collect();
        Arc::new(JournalWriter { positions, mode: AtomicU8::new(Mode::Alone as u8), ..JournalWriter::default() })
    }

    /// Returns a guard that groups session changes. All changes made under the guard go into one journal batch.
    pub(crate) fn moment(&self) -> RwLockReadGuard<'_, ()> {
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
        if self.mode() != mode {
            let _still = self.standstill();
            self.mode.store(mode as u8, Ordering::SeqCst);
            sessions.all().iter().filter(|handle| handle.is_mirrored()).for_each(|handle| handle.set_mode(mode));
            self.confirmed.send_modify(|_| {});
            self.waits_since.locked().take_if(|_| mode == Mode::Alone);
        }
    }

    /// Returns the edges' log positions, by shard, that differ from the positions last sent to the standby (`told`).
    fn moved_positions(&self, told: &BTreeMap<u16, u64>) -> impl Iterator<Item = (u16, u64)> {
        let positions = (0..).zip(&self.positions).map(|(shard, position)| (shard, position.load(Ordering::Relaxed)));
        positions.filter(|(shard, position)| told.get(shard).copied().unwrap_or(0) != *position)
    }

    /// Makes the next journal batch from the changed sessions. For a new standby, pass `all` to include every resumable session.
    /// Each returned `Mark` says what a client may receive once the standby confirms the batch.
    fn batch(&self, told: &BTreeMap<u16, u64>, all: Option<&SessionTable>) -> (Batch, Vec<Mark>) {
        let _still = self.standstill();
        self.is_urgent.store(false, Ordering::SeqCst);
        let number = self.made.fetch_add(1, Ordering::SeqCst) + 1;
        let touched = std::mem::take(&mut *self.touched.locked());
        let handles = all.map_or(touched, |all| all.all().into_iter().filter(|handle| handle.is_mirrored()).collect());
        let mut marks = Vec::with_capacity(handles.len());
        let page = |handle: Arc<SessionHandle>| {
            let (page, mark) = handle.take_update(all.is_some()).unzip();
            marks.extend(mark);
            (handle.session.id, page)
        };
        let pages = handles.into_iter().map(page).collect();
        (Batch { number, positions: self.moved_positions(told).collect(), pages }, marks)
    }
}
