//! A session in the journal of its node: what changes in it, and what the keeper has confirmed.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use conclave_cluster::journal::questions::Questions;
use conclave_cluster::journal::{Cover, Page, Parcel};
use conclave_xmpp::backlog::Backlog;
use tokio::time::timeout;

use super::handle::SessionHandle;
use super::tally::Tally;
use crate::journal::{Journal, Mode};
use crate::planted::{self, Bug};

/// The part of a session that only its journal needs.
#[derive(Debug)]
pub(super) struct Kept {
    journal: Arc<Journal>,
    tally: Arc<Tally>,
    /// Whether the next batch has the session.
    is_touched: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    cover: Cover,
    is_cover_told: bool,
    /// The session has left the journal.
    is_over: bool,
}

/// What a keeper has of a session when it confirms a batch.
#[derive(Debug)]
pub(crate) struct Mark {
    handle: Arc<SessionHandle>,
    stanzas: u64,
    handled: u64,
}

impl SessionHandle {
    /// Puts the session into the journal.
    pub(crate) fn keep(self: &Arc<Self>, journal: &Arc<Journal>, cover: Cover, tally: Arc<Tally>) {
        let _moment = journal.moment();
        let state = Mutex::new(State { cover, is_cover_told: false, is_over: false });
        // A stream enables stream management once.
        let _ = tally.kept.set(Arc::downgrade(self));
        if self.kept.set(Box::new(Kept { journal: journal.clone(), tally, is_touched: AtomicBool::new(false), state })).is_ok() {
            journal.count_session(true);
            self.set_mode(journal.mode());
            self.touch();
        }
    }

    /// How often the session has gone to another node; `None` if it cannot.
    pub fn moves(&self) -> Option<u32> {
        Some(self.kept.get()?.state().cover.moves)
    }

    pub(super) fn cover(&self) -> Option<Cover> {
        Some(self.kept.get()?.state().cover.clone())
    }

    /// Whether the session is in the journal.
    pub fn is_kept(&self) -> bool {
        self.kept.get().is_some_and(|kept| !kept.state().is_over)
    }

    /// Takes the session out of the journal. Returns its cover, if it was in.
    pub(crate) fn unkeep(self: &Arc<Self>) -> Option<Cover> {
        let kept = self.kept.get()?;
        let cover = {
            let mut state = kept.state();
            (!std::mem::replace(&mut state.is_over, true)).then(|| state.cover.clone())?
        };
        self.touch();
        kept.journal.count_session(false);
        Some(cover)
    }

    /// Changes the cover.
    pub(super) fn change_cover(self: &Arc<Self>, change: impl FnOnce(&mut Cover)) {
        if let Some(mut state) = self.kept.get().map(|kept| kept.state()) {
            change(&mut state.cover);
            state.is_cover_told = false;
        }
        self.touch();
    }

    /// Changes the open questions.
    pub(super) fn change_questions<T>(self: &Arc<Self>, change: impl FnOnce(&mut Questions) -> T) -> T {
        let changed = change(&mut self.questions());
        self.touch_lightly();
        changed
    }

    /// Something has changed, and the client waits until the keeper has it.
    pub fn touch(self: &Arc<Self>) {
        self.touch_lightly();
        self.kept.get().inspect(|kept| kept.journal.hurry());
    }

    /// Something has changed that can wait for the next batch.
    pub fn touch_lightly(self: &Arc<Self>) {
        let Some(kept) = self.kept.get().filter(|kept| kept.journal.mode() != Mode::Alone) else { return };
        if !kept.is_touched.swap(true, Ordering::SeqCst) {
            kept.journal.note(self.clone());
        }
    }

    /// Whether stanzas and acknowledgements wait for the keeper from now on.
    pub(crate) fn set_mode(&self, mode: Mode) {
        let Some(kept) = self.kept.get() else { return };
        match mode {
            Mode::Withholding if !planted::is(Bug::WrittenUnkept) => self.outbound().with(Backlog::withhold),
            _ => self.outbound().with(|backlog| backlog.release(u64::MAX)),
        }
        kept.tally.await_keeper(mode != Mode::Alone);
    }

    /// The changes since the last page, or the whole session; nothing if it has left the journal.
    pub(crate) fn page(self: &Arc<Self>, is_whole: bool) -> Option<(Page, Mark)> {
        let kept = self.kept.get()?;
        // A session that is over stays touched. A second page would end the same session after it has come back to this node.
        let mut state = Some(kept.state()).filter(|state| !state.is_over)?;
        kept.is_touched.store(false, Ordering::SeqCst);
        let is_cover_told = std::mem::replace(&mut state.is_cover_told, true);
        let cover = (is_whole || !is_cover_told).then(|| state.cover.clone());
        // A stanza is answered before it counts as handled, so the backlog has the answers to all that the count covers.
        let handled = kept.tally.page();
        let mut backlog = self.outbound().with(|backlog| backlog.excerpt(is_whole));
        if planted::is(Bug::HeldUnkept) {
            backlog.held.clear();
        }
        let mark = Mark { handle: self.clone(), stanzas: backlog.end, handled: handled.count };
        Some((Page { cover, handled, backlog, questions: self.questions().news(is_whole) }, mark))
    }

    /// The session for another node, whose client `has` so many stanzas. The present connection writes nothing any more, because
    /// its client must not get ahead of the parcel. Answers that are under way get `settling_max`.
    pub(crate) async fn give(&self, has: Option<u32>, settling_max: Duration) -> Option<Parcel> {
        let kept = self.kept.get()?;
        if has.is_some_and(|has| !self.outbound().with(|backlog| backlog.fits(has))) {
            return None;
        }
        self.outbound().give();
        let _ = timeout(settling_max, kept.tally.settles()).await;
        let _still = kept.journal.standstill();
        let cover = Some(kept.state()).filter(|state| !state.is_over && !self.is_ended())?.cover.clone();
        let questions = self.questions().clone();
        let backlog = self.outbound().with(|backlog| backlog.whole());
        let parcel = Parcel { cover, handled: kept.tally.page(), backlog, questions };
        Some(parcel.at(|shard| kept.journal.position(shard)))
    }
}

impl Kept {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Mark {
    /// The keeper has the batch. An acknowledgement follows the stanzas that were released before it.
    pub fn confirm(self) {
        self.handle.outbound().with(|backlog| backlog.release(self.stanzas));
        self.handle.kept.get().inspect(|kept| kept.tally.confirm(self.handled));
    }
}
