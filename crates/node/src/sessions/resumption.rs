//! The journal of this node: the sessions that clients can resume elsewhere (XEP-0198), told to one other node, the *keeper*.
//! [`conclave_cluster::journal`] has its form.
//!
//! ```text
//!  edge ─► session ─► batch ─► keeper ─► confirmation ─► connection ─► client
//! ```

mod alarm;
pub mod bequeathing;
pub mod fetching;
pub mod keeper;
pub(crate) mod telling;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use conclave_cluster::journal::Batch;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::session::handle::SessionHandle;
use crate::session::kept::Mark;
use crate::session::table::SessionTable;

/// The generated messages and calls.
#[allow(missing_docs, clippy::all)]
mod wire {
    tonic::include_proto!("conclave.keeper.v1");
}

/// The largest message: all sessions of a node for a new keeper, each stanza once.
const MESSAGE_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// What waits for the keeper.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mode {
    /// No other node lives, so nothing does.
    Alone,
    /// Stanzas and acknowledgements do.
    Withholding,
    /// The keeper is late, so only acknowledgements do. A client that has more stanzas than the keeper cannot resume without this
    /// node.
    Late,
}

/// The changes that the keeper has yet to hear of.
#[derive(Debug)]
pub struct Journal {
    /// A batch is made while no edge is in the middle of a frame.
    moment: RwLock<()>,
    /// The last entry that the edge of each shard has delivered.
    positions: Vec<AtomicU64>,
    touched: Mutex<Vec<Arc<SessionHandle>>>,
    sessions: AtomicUsize,
    mode: AtomicU8,
    is_urgent: AtomicBool,
    urgent: Notify,
    /// The numbers of the last batch that was made, and of the last that a keeper has.
    made: AtomicU64,
    confirmed: watch::Sender<u64>,
    /// Since when a batch has waited for a standby.
    waits_since: Mutex<Option<Instant>>,
    /// Cancelled when the keeper is to hear nothing more.
    closed: CancellationToken,
}

impl Journal {
    /// An empty journal of a node with so many edges.
    pub fn new(shards: u16) -> Arc<Journal> {
        Arc::new(Journal {
            moment: RwLock::new(()),
            positions: (0..shards).map(|_| AtomicU64::new(0)).collect(),
            touched: Mutex::default(),
            sessions: AtomicUsize::new(0),
            mode: AtomicU8::new(Mode::Alone as u8),
            is_urgent: AtomicBool::new(false),
            urgent: Notify::new(),
            made: AtomicU64::new(0),
            confirmed: watch::Sender::new(0),
            waits_since: Mutex::default(),
            closed: CancellationToken::new(),
        })
    }

    /// A batch has all that happens while this is held, or nothing of it.
    pub(crate) fn moment(&self) -> RwLockReadGuard<'_, ()> {
        self.moment.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// No edge delivers while this is held.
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

    /// A session comes into the journal, or leaves it.
    pub(crate) fn count_session(&self, comes: bool) {
        match comes {
            true => self.sessions.fetch_add(1, Ordering::SeqCst),
            false => self.sessions.fetch_sub(1, Ordering::SeqCst),
        };
    }

    /// The next batch has this session.
    pub(crate) fn note(&self, handle: Arc<SessionHandle>) {
        if !self.closed.is_cancelled() {
            self.touched.lock().unwrap_or_else(PoisonError::into_inner).push(handle);
        }
    }

    /// Somebody waits for the next batch.
    pub(crate) fn hurry(&self) {
        if !self.is_urgent.load(Ordering::SeqCst) && !self.is_urgent.swap(true, Ordering::SeqCst) {
            self.urgent.notify_one();
        }
    }

    /// Waits until a keeper has all changes so far, or no other node lives.
    pub async fn flush(&self) {
        let (next, mut confirmed) = (self.made.load(Ordering::SeqCst) + 1, self.confirmed.subscribe());
        self.hurry();
        // The journal has the sender.
        let _ = confirmed.wait_for(|confirmed| *confirmed >= next || self.mode() == Mode::Alone).await;
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.is_cancelled()
    }

    fn is_empty(&self) -> bool {
        self.sessions.load(Ordering::SeqCst) == 0
    }

    fn waits_since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.waits_since.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_touched(&self) -> bool {
        !self.touched.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    fn set_mode(&self, mode: Mode, sessions: &SessionTable) {
        if self.mode() != mode {
            let _still = self.standstill();
            self.mode.store(mode as u8, Ordering::SeqCst);
            sessions.all().iter().filter(|handle| handle.is_kept()).for_each(|handle| handle.set_mode(mode));
            self.confirmed.send_modify(|_| {});
            self.waits_since().take_if(|_| mode == Mode::Alone);
        }
    }

    /// The positions that differ from those that the keeper has.
    fn moved_positions(&self, told: &BTreeMap<u16, u64>) -> impl Iterator<Item = (u16, u64)> {
        let positions = (0..).zip(&self.positions).map(|(shard, position)| (shard, position.load(Ordering::Relaxed)));
        positions.filter(|(shard, position)| told.get(shard).copied().unwrap_or(0) != *position)
    }

    /// The next batch. For a new keeper it has `all` sessions.
    fn batch(&self, told: &BTreeMap<u16, u64>, all: Option<&SessionTable>) -> (Batch, Vec<Mark>) {
        let _still = self.standstill();
        self.is_urgent.store(false, Ordering::SeqCst);
        let number = self.made.fetch_add(1, Ordering::SeqCst) + 1;
        let touched = std::mem::take(&mut *self.touched.lock().unwrap_or_else(PoisonError::into_inner));
        let handles = all.map_or(touched, |all| all.all().into_iter().filter(|handle| handle.is_kept()).collect());
        let mut marks = Vec::with_capacity(handles.len());
        let page = |handle: Arc<SessionHandle>| {
            let (page, mark) = handle.page(all.is_some()).unzip();
            marks.extend(mark);
            (handle.session.id, page)
        };
        let pages = handles.into_iter().map(page).collect();
        (Batch { number, positions: self.moved_positions(told).collect(), pages }, marks)
    }
}
