//! Counts the handled stanzas of a client (XEP-0198). A stanza is handled when all requests that it caused are answered.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock, Weak};

use conclave_cluster::journal::{Handled, numbers};
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::Stanza;
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::Instant;

use super::handle::SessionHandle;
use crate::locks::Locked;
use crate::planted::{self, Bug};

/// The maximum number of a client's stanzas that the standby has not yet confirmed as handled.
///
/// After a resumption the client may resend them all. To detect the duplicates, a shard remembers up to `UNANSWERED_MAX` request
/// numbers per session. The node reserves 8 of those for its own requests.
const UNCONFIRMED_MAX: u64 = UNANSWERED_MAX as u64 - 8;

#[derive(Debug, Default)]
pub struct AckCounter {
    counts: Mutex<Counts>,
    changed: Notify,
    /// The session that this counter belongs to. Set only if the session is in this node's journal.
    pub(super) kept: OnceLock<Weak<SessionHandle>>,
}

#[derive(Debug, Default)]
struct Counts {
    begun: u64,
    /// The positions of the unhandled stanzas in the client's stream, counted from 0.
    open: BTreeSet<u64>,
    /// The stream position of a stanza that will never be handled, because the session ended before routing it.
    given_up: Option<u64>,
    /// The request numbers of stanzas that were handled ahead of an earlier stanza. They cannot be acknowledged yet, so the
    /// client may resend them. Such duplicates are skipped.
    early: BTreeSet<u64>,
    /// The count of handled stanzas that the standby has confirmed; `None` if acknowledgements do not wait for a standby.
    confirmed: Option<u64>,
}

/// A guard for one stanza of the client. The stanza counts as handled when the guard is dropped.
#[derive(Debug)]
pub struct Unhandled {
    acks: Arc<AckCounter>,
    before: u64,
    /// The request number derived from the stanza; `None` unless the session is in this node's journal.
    numbered: Option<Numbered>,
    /// The session in whose queue this stanza has reserved space, and when it did so. Only archive queries reserve space.
    reserved: OnceLock<(Arc<SessionHandle>, Instant)>,
}

/// A request number derived from the stanza's position in the client's stream. A home can thus detect a resent stanza, whichever
/// node it comes through. No request with a number below `floor` will be retried.
#[derive(Clone, Copy, Debug)]
pub struct Numbered {
    pub number: u64,
    pub floor: u64,
}

/// The permits and guards that a request holds until it is answered.
#[derive(Debug, Default)]
pub struct Turn {
    /// One of the session's permits for unanswered requests.
    pub permit: Option<OwnedSemaphorePermit>,
    /// The part of the account's memory budget that is reserved for a long reply, such as the reply to a join.
    pub reply: Option<OwnedSemaphorePermit>,
    /// Keeps the stanza that caused this request from counting as handled (XEP-0198). `None` if the client's stanzas are not
    /// counted.
    pub stanza: Option<Arc<Unhandled>>,
    /// The request number, derived from the stanza's position in the stream. `None` means that the session must take the number
    /// from its own request counter.
    pub numbered: Option<Numbered>,
}

impl AckCounter {
    /// Restores the counter of a session that has moved here from another node.
    pub(super) fn of(handled: Handled) -> AckCounter {
        let counts = Counts { begun: handled.count, early: handled.early.into_iter().collect(), ..Counts::default() };
        AckCounter { counts: Mutex::new(counts), ..AckCounter::default() }
    }

    /// Counts the client's next stanza; `stanza` is `None` if it was malformed. Returns a guard, and dropping the guard marks the
    /// stanza as handled. Returns `None` for a duplicate, which the session's former holder has already handled.
    pub fn begin(self: &Arc<AckCounter>, stanza: Option<&Stanza>) -> Option<Arc<Unhandled>> {
        let mut counts = self.counts.locked();
        let before = counts.begun;
        let numbered = self.kept.get().map(|_| Numbered {
            number: stanza.map_or(numbers::floor(before), |stanza| numbers::of_stanza(before, stanza)),
            floor: numbers::floor(if planted::is(Bug::FloorAhead) { before } else { counts.acknowledged() }),
        });
        let is_new = numbered.is_none_or(|numbered| !counts.early.contains(&numbered.number));
        counts.begun += 1;
        counts.open.insert(before);
        drop(counts);
        Some(Arc::new(Unhandled { acks: self.clone(), before, numbered, reserved: OnceLock::new() })).filter(|_| is_new)
    }

    pub fn begun(&self) -> u64 {
        self.counts.locked().begun
    }

    /// The handled count of XEP-0198: how many of the client's stanzas precede its first unhandled one.
    pub fn handled(&self) -> u64 {
        self.counts.locked().handled()
    }

    /// The count of handled stanzas that is safe to acknowledge to the client. If the session resumes on another node, its count
    /// there is at least as high.
    pub fn acknowledged(&self) -> u64 {
        let counts = self.counts.locked();
        if planted::is(Bug::AcknowledgedUnkept) { counts.handled() } else { counts.acknowledged() }
    }

    /// Waits until the server may acknowledge `count` stanzas to the client. Cancel-safe.
    pub async fn reaches(&self, count: u64) {
        self.until(|| self.acknowledged() >= count).await;
    }

    /// Waits until the client is fewer than `UNCONFIRMED_MAX` stanzas ahead of the standby. Cancel-safe.
    pub async fn has_capacity(&self) {
        let has_capacity = |counts: &Counts| counts.confirmed.is_none_or(|confirmed| counts.begun - confirmed < UNCONFIRMED_MAX);
        self.until(|| has_capacity(&self.counts.locked())).await;
    }

    /// Waits until all stanzas so far are handled.
    pub(crate) async fn settles(&self) {
        let begun = self.begun();
        self.until(|| self.handled() >= begun).await;
    }

    /// The counter as the journal records it.
    pub(super) fn snapshot(&self) -> Handled {
        let counts = self.counts.locked();
        Handled { count: counts.handled(), early: counts.early.iter().copied().collect() }
    }

    /// Sets whether acknowledgements wait for the standby's confirmation.
    pub(super) fn await_standby(&self, awaits: bool) {
        let mut counts = self.counts.locked();
        counts.confirmed = awaits.then(|| counts.acknowledged());
        self.changed.notify_waiters();
    }

    /// Records that the standby has stored `count` as the number of handled stanzas.
    pub(super) fn confirm(&self, count: u64) {
        let mut counts = self.counts.locked();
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
    /// The request number, derived from this stanza's position in the stream. `None` means that the session must take the number
    /// from its own request counter.
    pub fn numbered(&self) -> Option<Numbered> {
        self.numbered
    }

    /// Reserves space for an archive page in the session's queue, until the stanza is handled.
    pub fn reserve_page(&self, handle: &Arc<SessionHandle>) {
        self.reserved.get_or_init(|| (handle.clone(), handle.outbound().reserve()));
    }

    /// Prevents this stanza from ever being acknowledged. Call it if the session ends before the stanza is routed.
    pub fn give_up(&self) {
        self.acks.counts.locked().given_up = Some(self.before);
    }
}

impl Drop for Unhandled {
    fn drop(&mut self) {
        self.reserved.get().inspect(|(handle, since)| handle.outbound().release(*since));
        let mut counts = self.acks.counts.locked();
        counts.open.remove(&self.before);
        let handled = counts.handled();
        if handled < self.before {
            counts.early.extend(self.numbered.map(|numbered| numbered.number));
        }
        counts.early.retain(|number| *number >= numbers::floor(handled));
        drop(counts);
        self.acks.changed.notify_waiters();
        self.acks.kept.get().and_then(Weak::upgrade).inspect(|handle| handle.touch());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(acks: AckCounter) -> Arc<AckCounter> {
        acks.kept.set(Weak::new()).unwrap();
        acks.await_standby(true);
        Arc::new(acks)
    }

    fn message(id: u8) -> Stanza {
        Stanza::from_text(format!("<message xmlns='jabber:client' id='{id}'/>").as_bytes()).unwrap()
    }

    #[test]
    fn the_next_node_judges_only_the_stanzas_that_had_no_answer() {
        let acks = kept(AckCounter::default());
        let [first, open, early] = [0, 1, 2].map(|id| acks.begin(Some(&message(id))).unwrap());
        let number = open.numbered().unwrap().number;
        drop((first, early));
        assert_eq!((acks.handled(), acks.acknowledged()), (1, 0));
        let next = kept(AckCounter::of(acks.snapshot()));
        let again = [1, 2, 3].map(|id| next.begin(Some(&message(id))));
        assert_eq!(again.each_ref().map(Option::is_some), [true, false, true]);
        let numbered = again[0].as_ref().unwrap().numbered().unwrap();
        assert_eq!((numbered.number, numbered.floor), (number, numbers::floor(1)));
        drop(again);
        assert_eq!(next.snapshot(), Handled { count: 4, early: Vec::new() });
    }
}
