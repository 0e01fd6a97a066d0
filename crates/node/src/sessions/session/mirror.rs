//! Records one session's changes in the node's journal, and handles the standby's confirmations of those changes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use conclave_cluster::journal::adoption::FormerCopy;
use conclave_cluster::journal::counts::Counts;
use conclave_cluster::journal::fetch::{Given, SETTLING_MAX};
use conclave_cluster::journal::mirror::{Mark, Mirror, SessionParts};
use conclave_cluster::journal::questions::Questions;
use conclave_cluster::journal::{SessionUpdate, SnapshotHeader};
use conclave_xmpp::backlog::Backlog;
use tokio::time::timeout;

use super::ack_counter::AckCounter;
use super::handle::{EndCause, SessionHandle};
use crate::locks::Locked;
use crate::sessions::resumption::{JournalWriter, Mode};

/// The additional state of a session that is mirrored through the journal.
#[derive(Debug)]
pub(super) struct Kept {
    journal: Arc<JournalWriter>,
    acks: Arc<AckCounter>,
    /// Whether the journal already lists the session as changed, so that its next batch includes the session.
    is_touched: AtomicBool,
    /// Whether the last node that fetched the session did so for a resuming client.
    is_given_to_client: AtomicBool,
    /// Whether another node has taken one of the session's seats.
    has_moved_seat: AtomicBool,
    /// Whether the edge of one of the session's shards has fallen behind the ring.
    has_missed_frames: AtomicBool,
    state: Mutex<Mirror>,
}

/// The locks of a mirrored session.
struct Parts<'a>(&'a SessionHandle, &'a Kept);

impl SessionHandle {
    pub(crate) fn start_mirroring(self: &Arc<Self>, journal: &Arc<JournalWriter>, header: SnapshotHeader, acks: Arc<AckCounter>) {
        let _moment = journal.moment();
        let state = Mutex::new(Mirror::new(header));
        // `set` cannot fail, because a stream enables stream management only once.
        let _ = acks.kept.set(Arc::downgrade(self));
        let kept = Kept {
            journal: journal.clone(),
            acks,
            is_touched: false.into(),
            is_given_to_client: false.into(),
            has_moved_seat: false.into(),
            has_missed_frames: false.into(),
            state,
        };
        if self.kept.set(Box::new(kept)).is_ok() {
            journal.count_session(true);
            self.set_mode(journal.mode());
            self.touch();
        }
    }

    /// How many times the session has moved to another node. `None` if it was never mirrored: only mirrored sessions can move.
    pub fn moves(&self) -> Option<u32> {
        Some(self.kept.get()?.state.locked().header().moves)
    }

    pub(crate) fn header(&self) -> Option<SnapshotHeader> {
        Some(self.kept.get()?.state.locked().header().clone())
    }

    pub fn is_mirrored(&self) -> bool {
        self.kept.get().is_some_and(|kept| !kept.state.locked().is_over())
    }

    /// Removes the session from the journal. Returns the session's `SnapshotHeader`; `None` if the session was not in the
    /// journal.
    pub(crate) fn stop_mirroring(self: &Arc<Self>) -> Option<SnapshotHeader> {
        let kept = self.kept.get()?;
        let header = kept.state.locked().stop()?;
        self.touch();
        kept.journal.count_session(false);
        Some(header)
    }

    pub(super) fn change_header(self: &Arc<Self>, change: impl FnOnce(&mut SnapshotHeader)) {
        self.kept.get().inspect(|kept| kept.state.locked().change_header(change));
        self.touch();
    }

    /// Tells the standby whether the session has enabled push.
    pub(super) fn mirror_push(self: &Arc<Self>) {
        self.change_header(|header| header.has_push = self.outbound().has_push());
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
        self.kept.get().inspect(|kept| mode.apply_to(&Parts(self, kept)));
    }

    /// The session's update for a journal batch: its changes since the last call, or its full state if `is_whole`. `None` if the
    /// session was removed from the journal.
    pub(crate) fn take_update(&self, is_whole: bool) -> Option<(SessionUpdate, Mark)> {
        let kept = self.kept.get()?;
        // If the session has left the journal, return without clearing `is_touched`. That keeps the session out of later batches,
        // so the standby gets its removal only once. The session may return to this node, and a second removal would delete the
        // standby's new copy.
        let mut state = Some(kept.state.locked()).filter(|state| !state.is_over())?;
        kept.is_touched.store(false, Ordering::SeqCst);
        Some(state.take_update(&Parts(self, kept), is_whole))
    }

    /// Lets the connection send what the standby has just confirmed.
    pub(crate) fn confirm(&self, mark: Mark) {
        self.kept.get().inspect(|kept| mark.confirm(&Parts(self, kept)));
    }

    /// Whether another node takes the session, and no client is known to have asked for that. The client may then still be
    /// connected here.
    pub fn is_adopted_elsewhere(&self) -> bool {
        let is_taken = self.outbound().given().is_some() || self.why_ended() == Some(EndCause::Moved);
        is_taken && self.kept.get().is_some_and(|kept| !kept.is_given_to_client.load(Ordering::SeqCst))
    }

    pub(super) fn note_moved_seat(&self) {
        self.kept.get().inspect(|kept| kept.has_moved_seat.store(true, Ordering::SeqCst));
    }

    pub(crate) fn note_missed_frames(&self, shard: u16) {
        if let Some(kept) = self.kept.get().filter(|kept| kept.state.locked().header().shards.contains_key(&shard)) {
            kept.has_missed_frames.store(true, Ordering::SeqCst);
        }
    }

    pub(crate) fn has_missed_frames(&self) -> bool {
        self.kept.get().is_some_and(|kept| kept.has_missed_frames.load(Ordering::SeqCst))
    }

    /// Copies a paused session; the journal must stand still. `None` if an edge has passed the session's move, because its position
    /// then covers stanzas that this node never got.
    pub(crate) fn former_copy(&self) -> Option<FormerCopy> {
        let kept = self.kept.get().filter(|kept| !self.is_ended() && !kept.has_moved_seat.load(Ordering::SeqCst))?;
        let snapshot = kept.state.locked().snapshot(&Parts(self, kept), |shard| kept.journal.position(shard))?;
        let (written, _) = self.outbound().with(|backlog| backlog.progress());
        Some(FormerCopy { snapshot, written })
    }

    /// Answers a node that wants this session for a client that has received `has` stanzas. First stops writing to the current
    /// connection, so that the snapshot covers all stanzas sent. Then waits briefly for the answers to pending requests.
    pub(crate) async fn give(&self, has: Option<u32>) -> Given {
        let Some(kept) = self.kept.get() else { return Given::Nothing };
        let has_moved = || self.why_ended() == Some(EndCause::Moved);
        if let Some(refusal) = self.outbound().with(|backlog| Given::refusal(backlog, has, has_moved())) {
            if matches!(refusal, Given::TooHigh(_)) {
                self.end(EndCause::Miscounted);
            }
            return refusal;
        }
        kept.is_given_to_client.store(has.is_some(), Ordering::SeqCst);
        self.outbound().give();
        let _ = timeout(SETTLING_MAX, kept.acks.settles()).await;
        let _still = kept.journal.standstill();
        let locked = kept.state.locked();
        let state = (!self.is_ended()).then_some(locked);
        let snapshot = state.and_then(|state| state.snapshot(&Parts(self, kept), |shard| kept.journal.position(shard)));
        Given::of_holder(snapshot, has_moved())
    }
}

impl SessionParts for Parts<'_> {
    fn backlog<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T {
        self.0.outbound().with(change)
    }

    fn counts<T>(&self, change: impl FnOnce(&mut Counts) -> T) -> T {
        self.1.acks.with(change)
    }

    fn questions<T>(&self, change: impl FnOnce(&mut Questions) -> T) -> T {
        change(&mut self.0.questions())
    }
}
