//! Records one session's changes in the node's journal, and handles the standby's confirmations of those changes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::journal::questions::Questions;
use conclave_cluster::journal::{SessionSnapshot, SessionUpdate, SnapshotHeader};
use conclave_xmpp::backlog::Backlog;
use tokio::time::timeout;

use super::ack_counter::AckCounter;
use super::handle::SessionHandle;
use crate::locks::Locked;
use crate::planted::{self, Bug};
use crate::sessions::resumption::{JournalWriter, Mode};

/// The additional state of a session that is mirrored through the journal.
#[derive(Debug)]
pub(super) struct Kept {
    journal: Arc<JournalWriter>,
    acks: Arc<AckCounter>,
    /// Whether the journal already lists the session as changed, so that its next batch includes the session.
    is_touched: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    header: SnapshotHeader,
    is_header_sent: bool,
    /// Whether `stop_mirroring` has removed the session from the journal.
    is_over: bool,
}

/// How many stanzas a session had queued and handled when a journal batch was made. Once the standby confirms the batch, the node
/// may send those queued stanzas and acknowledge those handled ones.
#[derive(Debug)]
pub(crate) struct Mark {
    handle: Arc<SessionHandle>,
    stanzas: u64,
    handled: u64,
}

impl SessionHandle {
    pub(crate) fn start_mirroring(self: &Arc<Self>, journal: &Arc<JournalWriter>, header: SnapshotHeader, acks: Arc<AckCounter>) {
        let _moment = journal.moment();
        let state = Mutex::new(State { header, is_header_sent: false, is_over: false });
        // `set` cannot fail, because a stream enables stream management only once.
        let _ = acks.kept.set(Arc::downgrade(self));
        if self.kept.set(Box::new(Kept { journal: journal.clone(), acks, is_touched: AtomicBool::new(false), state })).is_ok() {
            journal.count_session(true);
            self.set_mode(journal.mode());
            self.touch();
        }
    }

    /// How many times the session has moved to another node. `None` if it was never mirrored: only mirrored sessions can move.
    pub fn moves(&self) -> Option<u32> {
        Some(self.kept.get()?.state.locked().header.moves)
    }

    pub(super) fn header(&self) -> Option<SnapshotHeader> {
        Some(self.kept.get()?.state.locked().header.clone())
    }

    pub fn is_mirrored(&self) -> bool {
        self.kept.get().is_some_and(|kept| !kept.state.locked().is_over)
    }

    /// Removes the session from the journal. Returns the session's `SnapshotHeader`; `None` if the session was not in the
    /// journal.
    pub(crate) fn stop_mirroring(self: &Arc<Self>) -> Option<SnapshotHeader> {
        let kept = self.kept.get()?;
        let header = {
            let mut state = kept.state.locked();
            (!std::mem::replace(&mut state.is_over, true)).then(|| state.header.clone())?
        };
        self.touch();
        kept.journal.count_session(false);
        Some(header)
    }

    pub(super) fn change_header(self: &Arc<Self>, change: impl FnOnce(&mut SnapshotHeader)) {
        if let Some(mut state) = self.kept.get().map(|kept| kept.state.locked()) {
            change(&mut state.header);
            state.is_header_sent = false;
        }
        self.touch();
    }

    pub(super) fn change_questions<T>(self: &Arc<Self>, change: impl FnOnce(&mut Questions) -> T) -> T {
        let changed = change(&mut self.questions());
        self.touch_lightly();
        changed
    }

    /// Marks the session as changed, and sends the next journal batch at once. Use this when the client is waiting for data that
    /// the standby must confirm first.
    pub fn touch(self: &Arc<Self>) {
        self.touch_lightly();
        self.kept.get().inspect(|kept| kept.journal.hurry());
    }

    /// Marks the session as changed. Unlike `touch`, it does not send the next journal batch early.
    pub fn touch_lightly(self: &Arc<Self>) {
        let Some(kept) = self.kept.get().filter(|kept| kept.journal.mode() != Mode::Alone) else { return };
        if !kept.is_touched.swap(true, Ordering::SeqCst) {
            kept.journal.note(self.clone());
        }
    }

    /// Sets whether stanzas and acknowledgements to the client are withheld until the standby has confirmed them.
    pub(crate) fn set_mode(&self, mode: Mode) {
        let Some(kept) = self.kept.get() else { return };
        match mode {
            Mode::Withholding if !planted::is(Bug::WrittenUnkept) => self.outbound().with(Backlog::withhold),
            _ => self.outbound().with(|backlog| backlog.release(u64::MAX)),
        }
        kept.acks.await_standby(mode != Mode::Alone);
    }

    /// The session's update for a journal batch: its changes since the last call, or its full state if `is_whole`. `None` if the
    /// session was removed from the journal.
    pub(crate) fn take_update(self: &Arc<Self>, is_whole: bool) -> Option<(SessionUpdate, Mark)> {
        let kept = self.kept.get()?;
        // If the session has left the journal, return without clearing `is_touched`. That keeps the session out of later batches,
        // so the standby gets its removal only once. The session may return to this node, and a second removal would delete the
        // standby's new copy.
        let mut state = Some(kept.state.locked()).filter(|state| !state.is_over)?;
        kept.is_touched.store(false, Ordering::SeqCst);
        let is_header_sent = std::mem::replace(&mut state.is_header_sent, true);
        let header = (is_whole || !is_header_sent).then(|| state.header.clone());
        // Read `handled` before `backlog`. A client's stanza counts as handled only after its answer is queued. With this order,
        // `backlog` covers the answers to all stanzas in `handled`.
        let handled = kept.acks.snapshot();
        let mut backlog = self.outbound().with(|backlog| backlog.excerpt(is_whole));
        if planted::is(Bug::HeldUnkept) {
            backlog.held.clear();
        }
        let mark = Mark { handle: self.clone(), stanzas: backlog.end, handled: handled.count };
        Some((SessionUpdate { header, handled, backlog, questions: self.questions().news(is_whole) }, mark))
    }

    /// Makes a session snapshot for another node. First stops writing to the current connection, so that the snapshot covers all
    /// stanzas sent. Then waits up to `settling_max` for the answers to pending requests.
    ///
    /// `has` is the resuming client's count of received stanzas. Returns `None` if the count is too high, or so low that needed
    /// stanzas are already discarded. Also returns `None` if the session has ended or is not in the journal.
    pub(crate) async fn give(&self, has: Option<u32>, settling_max: Duration) -> Option<SessionSnapshot> {
        let kept = self.kept.get()?;
        if has.is_some_and(|has| !self.outbound().with(|backlog| backlog.fits(has))) {
            return None;
        }
        self.outbound().give();
        let _ = timeout(settling_max, kept.acks.settles()).await;
        let _still = kept.journal.standstill();
        let header = Some(kept.state.locked()).filter(|state| !state.is_over && !self.is_ended())?.header.clone();
        let questions = self.questions().clone();
        let backlog = self.outbound().with(|backlog| backlog.whole());
        let snapshot = SessionSnapshot { header, handled: kept.acks.snapshot(), backlog, questions };
        Some(snapshot.at(|shard| kept.journal.position(shard)))
    }
}

impl Mark {
    /// Lets the connection send what the standby has just confirmed. Stanzas are released before the acknowledgement, so the
    /// answer to a request reaches the client before the request's `<a/>`.
    pub fn confirm(self) {
        self.handle.outbound().with(|backlog| backlog.release(self.stanzas));
        self.handle.kept.get().inspect(|kept| kept.acks.confirm(self.handled));
    }
}
