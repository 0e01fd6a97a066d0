//! How many stanzas of a client are handled (XEP-0198). A stanza is handled when each request that it led to has its answer.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use conclave_cluster::journal::{Handled, numbers};
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::Stanza;
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::Instant;

use super::handle::SessionHandle;
use crate::planted::{self, Bug};

/// Stanzas that a client may be ahead of the keeper. It may send them all again, so a shard has to remember them all, besides some
/// requests of the node.
const UNCONFIRMED_MAX: u64 = UNANSWERED_MAX as u64 - 8;

/// The stanzas of one session.
#[derive(Debug, Default)]
pub struct Tally {
    counts: Mutex<Counts>,
    changed: Notify,
    /// Only if the session is in the journal of this node.
    pub(super) kept: OnceLock<Weak<SessionHandle>>,
}

#[derive(Debug, Default)]
struct Counts {
    begun: u64,
    /// For each stanza that is not handled, how many came before it.
    open: BTreeSet<u64>,
    /// The same for a stanza that never will be.
    given_up: Option<u64>,
    /// The numbers of stanzas that were handled before an earlier one.
    early: BTreeSet<u64>,
    /// How many the keeper knows to be handled; `None` if no keeper has to.
    confirmed: Option<u64>,
}

/// A stanza is not handled for as long as this exists.
#[derive(Debug)]
pub struct Unhandled {
    tally: Arc<Tally>,
    before: u64,
    /// Only if the session is in the journal of this node.
    numbered: Option<Numbered>,
    /// Only for a query to an archive: the session in whose queue it has reserved room, and since when.
    reserved: OnceLock<(Arc<SessionHandle>, Instant)>,
}

/// The number and the floor of a request, if its client may send it again at another node.
#[derive(Clone, Copy, Debug)]
pub struct Numbered {
    pub number: u64,
    pub floor: u64,
}

/// A request holds this until it is answered.
#[derive(Debug, Default)]
pub struct Turn {
    /// A session may leave only so many requests unanswered.
    pub permit: Option<OwnedSemaphorePermit>,
    /// An account may have only so many long replies under way.
    pub reply: Option<OwnedSemaphorePermit>,
    /// The stanza that led to the request, if stanzas are counted.
    pub stanza: Option<Arc<Unhandled>>,
    /// `None`: the request gets the next number of the session.
    pub numbered: Option<Numbered>,
}

impl Tally {
    /// The tally that the session had at another node.
    pub(super) fn of(handled: Handled) -> Tally {
        let counts = Counts { begun: handled.count, early: handled.early.into_iter().collect(), ..Counts::default() };
        Tally { counts: Mutex::new(counts), ..Tally::default() }
    }

    /// Counts the next stanza; `None` stands for a faulty one. Returns nothing if another node has handled the stanza already.
    pub fn begin(self: &Arc<Tally>, stanza: Option<&Stanza>) -> Option<Arc<Unhandled>> {
        let mut counts = self.counts();
        let before = counts.begun;
        let numbered = self.kept.get().map(|_| Numbered {
            number: stanza.map_or(numbers::floor(before), |stanza| numbers::of_stanza(before, stanza)),
            floor: numbers::floor(if planted::is(Bug::FloorAhead) { before } else { counts.acknowledged() }),
        });
        let is_new = numbered.is_none_or(|numbered| !counts.early.contains(&numbered.number));
        counts.begun += 1;
        counts.open.insert(before);
        drop(counts);
        Some(Arc::new(Unhandled { tally: self.clone(), before, numbered, reserved: OnceLock::new() })).filter(|_| is_new)
    }

    /// How many stanzas have come.
    pub fn begun(&self) -> u64 {
        self.counts().begun
    }

    /// How many stanzas come before the first one that is not handled.
    pub fn handled(&self) -> u64 {
        self.counts().handled()
    }

    /// How many of them the client may be told of. Any node that resumes the session says as many.
    pub fn acknowledged(&self) -> u64 {
        let counts = self.counts();
        if planted::is(Bug::AcknowledgedUnkept) { counts.handled() } else { counts.acknowledged() }
    }

    /// Waits until the client may be told of so many. Cancel-safe.
    pub async fn reaches(&self, count: u64) {
        self.until(|| self.acknowledged() >= count).await;
    }

    /// Waits until the next stanza may begin. Cancel-safe.
    pub async fn has_room(&self) {
        let has_room = |counts: &Counts| counts.confirmed.is_none_or(|confirmed| counts.begun - confirmed < UNCONFIRMED_MAX);
        self.until(|| has_room(&self.counts())).await;
    }

    /// Waits until all stanzas so far are handled.
    pub(crate) async fn settles(&self) {
        let begun = self.begun();
        self.until(|| self.handled() >= begun).await;
    }

    /// The tally for a journal.
    pub(super) fn page(&self) -> Handled {
        let counts = self.counts();
        Handled { count: counts.handled(), early: counts.early.iter().copied().collect() }
    }

    /// Whether the client is told only of stanzas that the keeper has confirmed.
    pub(super) fn await_keeper(&self, awaits: bool) {
        let mut counts = self.counts();
        counts.confirmed = awaits.then(|| counts.acknowledged());
        self.changed.notify_waiters();
    }

    /// The keeper knows that so many are handled.
    pub(super) fn confirm(&self, count: u64) {
        let mut counts = self.counts();
        if counts.confirmed.is_some_and(|confirmed| confirmed < count) {
            counts.confirmed = Some(count);
            self.changed.notify_waiters();
        }
    }

    async fn until(&self, holds: impl Fn() -> bool) {
        loop {
            let changed = self.changed.notified();
            if holds() {
                return;
            }
            changed.await;
        }
    }

    fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Counts {
    fn handled(&self) -> u64 {
        self.open.first().copied().or(self.given_up).unwrap_or(self.begun)
    }

    fn acknowledged(&self) -> u64 {
        self.confirmed.unwrap_or_else(|| self.handled())
    }
}

impl Unhandled {
    /// The number and the floor of the stanza's request, if they are not the session's next.
    pub fn numbered(&self) -> Option<Numbered> {
        self.numbered
    }

    /// Reserves room for a page of an archive in the session's queue, until the stanza is handled.
    pub fn reserve_page(&self, handle: &Arc<SessionHandle>) {
        self.reserved.get_or_init(|| (handle.clone(), handle.outbound().reserve()));
    }

    /// The session ends before its last stanza is on its way. The client must not be told that it is handled.
    pub fn give_up(&self) {
        self.tally.counts().given_up = Some(self.before);
    }
}

impl Drop for Unhandled {
    fn drop(&mut self) {
        self.reserved.get().inspect(|(handle, since)| handle.outbound().release(*since));
        let mut counts = self.tally.counts();
        counts.open.remove(&self.before);
        let handled = counts.handled();
        if handled < self.before {
            counts.early.extend(self.numbered.map(|numbered| numbered.number));
        }
        counts.early.retain(|number| *number >= numbers::floor(handled));
        drop(counts);
        self.tally.changed.notify_waiters();
        self.tally.kept.get().and_then(Weak::upgrade).inspect(|handle| handle.touch());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(tally: Tally) -> Arc<Tally> {
        tally.kept.set(Weak::new()).unwrap();
        tally.await_keeper(true);
        Arc::new(tally)
    }

    fn message(id: u8) -> Stanza {
        Stanza::from_text(format!("<message xmlns='jabber:client' id='{id}'/>").as_bytes()).unwrap()
    }

    #[test]
    fn the_next_node_judges_only_the_stanzas_that_had_no_answer() {
        let tally = kept(Tally::default());
        let [first, open, early] = [0, 1, 2].map(|id| tally.begin(Some(&message(id))).unwrap());
        let number = open.numbered().unwrap().number;
        drop((first, early));
        assert_eq!((tally.handled(), tally.acknowledged()), (1, 0));
        let next = kept(Tally::of(tally.page()));
        let again = [1, 2, 3].map(|id| next.begin(Some(&message(id))));
        assert_eq!(again.each_ref().map(Option::is_some), [true, false, true]);
        let numbered = again[0].as_ref().unwrap().numbered().unwrap();
        assert_eq!((numbered.number, numbered.floor), (number, numbers::floor(1)));
        drop(again);
        assert_eq!(next.page(), Handled { count: 4, early: Vec::new() });
    }
}
