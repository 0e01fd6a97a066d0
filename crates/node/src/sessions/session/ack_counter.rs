//! A session's [`Counts`], shared between its connection and the requests that its client's stanzas cause (XEP-0198).

use std::sync::{Arc, Mutex, OnceLock, Weak};

use conclave_cluster::journal::Handled;
pub use conclave_cluster::journal::counts::Numbered;
use conclave_cluster::journal::counts::{Begun, Counts};
use conclave_xmpp::Stanza;
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::Instant;

use super::handle::SessionHandle;
use crate::locks::Locked;

#[derive(Debug, Default)]
pub struct AckCounter {
    counts: Mutex<Counts>,
    changed: Notify,
    /// The session that this counter belongs to. Set only if the session is in this node's journal.
    pub(super) kept: OnceLock<Weak<SessionHandle>>,
}

/// A guard for one stanza of the client. The stanza counts as handled when the guard is dropped.
#[derive(Debug)]
pub struct Unhandled {
    acks: Arc<AckCounter>,
    begun: Begun,
    /// The session in whose queue this stanza has reserved space, and when it did so. Only archive queries reserve space.
    reserved: OnceLock<(Arc<SessionHandle>, Instant)>,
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
    /// The beat until which the edge may hold the request; `None` if the edge must send it at once.
    pub beat: Option<u64>,
    /// See [`conclave_muc::RoomRequest::stream`].
    pub stream: Option<u64>,
}

impl AckCounter {
    /// Restores the counter of a session that has moved here from another node.
    pub(super) fn of(handled: Handled) -> AckCounter {
        AckCounter { counts: Mutex::new(Counts::of(handled)), ..AckCounter::default() }
    }

    /// Counts the client's next stanza; `stanza` is `None` if it was malformed. Returns a guard, and dropping the guard marks the
    /// stanza as handled. Returns `None` for a duplicate, which the session's former holder has already handled.
    pub fn begin(self: &Arc<AckCounter>, stanza: Option<&Stanza>) -> Option<Arc<Unhandled>> {
        let begun = self.counts.locked().begin(stanza, self.kept.get().is_some());

        // The guard of a duplicate is dropped at once, which counts it as handled.
        let unhandled = Arc::new(Unhandled { acks: self.clone(), begun, reserved: OnceLock::new() });
        (!begun.is_duplicate).then_some(unhandled)
    }

    pub fn begun(&self) -> u64 {
        self.counts.locked().begun()
    }

    pub fn handled(&self) -> u64 {
        self.counts.locked().handled()
    }

    pub fn acknowledged(&self) -> u64 {
        self.counts.locked().acknowledged()
    }

    /// Waits until the server may acknowledge `count` stanzas to the client. Cancel-safe.
    pub async fn reaches(&self, count: u64) {
        self.until(|| self.acknowledged() >= count).await;
    }

    /// Waits until the client is not too far ahead of the standby. Cancel-safe.
    pub async fn has_capacity(&self) {
        self.until(|| self.counts.locked().has_capacity()).await;
    }

    /// Waits until all stanzas so far are handled.
    pub(crate) async fn settles(&self) {
        let begun = self.begun();
        self.until(|| self.handled() >= begun).await;
    }

    /// Gives the journal access to the counts. Wakes the waiting tasks if the standby's count changes.
    pub(super) fn with<T>(&self, change: impl FnOnce(&mut Counts) -> T) -> T {
        let mut counts = self.counts.locked();
        let before = counts.confirmed();
        let result = change(&mut counts);
        if counts.confirmed() != before {
            self.changed.notify_waiters();
        }
        result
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

impl Unhandled {
    /// The request number, derived from this stanza's position in the stream. `None` means that the session must take the number
    /// from its own request counter.
    pub fn numbered(&self) -> Option<Numbered> {
        self.begun.numbered
    }

    /// Reserves space for an archive page in the session's queue, until the stanza is handled.
    pub fn reserve_page(&self, handle: &Arc<SessionHandle>) {
        self.reserved.get_or_init(|| (handle.clone(), handle.outbound().reserve()));
    }

    /// Prevents this stanza from ever being acknowledged. Call it if the session ends before the stanza is routed.
    pub fn give_up(&self) {
        self.acks.counts.locked().give_up(self.begun);
    }
}

impl Drop for Unhandled {
    fn drop(&mut self) {
        self.reserved.get().inspect(|(handle, since)| handle.outbound().release(*since));
        self.acks.counts.locked().finish(self.begun);
        self.acks.changed.notify_waiters();
        self.acks.kept.get().and_then(Weak::upgrade).inspect(|handle| handle.touch());
    }
}

#[cfg(test)]
mod tests {
    use conclave_cluster::journal::numbers;

    use super::*;

    fn kept(acks: AckCounter) -> Arc<AckCounter> {
        acks.kept.set(Weak::new()).unwrap();
        acks.with(|counts| counts.await_standby(true));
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
        let next = kept(AckCounter::of(acks.with(|counts| counts.snapshot())));
        let again = [1, 2, 3].map(|id| next.begin(Some(&message(id))));
        assert_eq!(again.each_ref().map(Option::is_some), [true, false, true]);
        let numbered = again[0].as_ref().unwrap().numbered().unwrap();
        assert_eq!((numbered.number, numbered.floor), (number, numbers::floor(1)));
        drop(again);
        assert_eq!(next.with(|counts| counts.snapshot()), Handled { count: 4, early: Vec::new() });
    }
}
