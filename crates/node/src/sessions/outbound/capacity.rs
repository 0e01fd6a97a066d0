//! Admission to a session's queue (invariant I24 in `docs/reference/guarantees.md`). The fuller the queue is, the fewer kinds of
//! stanzas it accepts:
//!
//! | Share of the limits | Accepted up to that share |
//! |---|---|
//! | a half | stanzas from other users, and the client's next IQ; an archive query waits until its page fits in this half |
//! | three quarters | long replies, and stanzas that cannot bounce |
//! | all | short replies, and the traffic of rooms |

use std::time::Duration;

use conclave_cluster::journal::queue::Queue;
use conclave_xmpp::backlog::Amount;
use tokio::time::Instant;

use super::Outbound;
use crate::locks::Locked;
use crate::planted::{self, Bug};

/// The queue space reserved for one page of archive results. A page has up to 250 messages, which total 256 KiB. The rest is for
/// the IQ result and a margin.
const PAGE: Amount = Amount { stanzas: 251, bytes: 448 * 1024 };

/// How long an archive query may reserve queue space for its page of results. If the shard has no home, the query hangs until the
/// edge times out. Without this limit, the reservation would delay the client's other stanzas all that time.
const RESERVED_MAX: Duration = Duration::from_millis(1500);

/// The queue always accepts a reply of at most this many bytes. Replacing such a reply with an error might save no space: the
/// error must repeat the request's id, which can be long.
const SHORT_BYTES_MAX: usize = 4096;

impl Outbound {
    /// Whether the session's outbound queue is over half full. A crowded queue refuses stanzas that can bounce to their sender.
    pub fn is_crowded(&self) -> bool {
        self.finds_crowded(&self.queue())
    }

    /// The same for a caller that has the queue's lock.
    pub(crate) fn finds_crowded(&self, queue: &Queue) -> bool {
        !queue.unread().is_within(self.share(1, 2))
    }

    /// Whether the queue has space for a stanza of length `bytes` that cannot be returned to its sender. Such stanzas may fill
    /// three quarters of the queue.
    pub fn has_reserve_for(&self, bytes: usize) -> bool {
        self.queue().unread().plus(Amount { stanzas: 1, bytes }).is_within(self.share(3, 4))
    }

    /// Whether the queue accepts a reply to a request of its client. It accepts any short reply. It accepts a long one if the
    /// queue is at most half full now, or at most three quarters full with the reply.
    pub(crate) fn takes_reply(&self, reply: Amount) -> bool {
        let unread = self.queue().unread();
        reply.bytes <= SHORT_BYTES_MAX || unread.plus(reply).is_within(self.share(3, 4)) || unread.is_within(self.share(1, 2))
    }

    /// Like `takes_reply`, for the queue of a whole domain. The avatars that one user fetches must leave space for the messages to
    /// all others.
    pub(crate) fn takes_shared_reply(&self, reply: Amount) -> bool {
        reply.bytes <= SHORT_BYTES_MAX || self.has_room_for_queries()
    }

    /// Whether the queue of a whole domain takes the reply to another query.
    pub fn has_room_for_queries(&self) -> bool {
        self.queue().unread().is_within(self.share(1, 4))
    }

    /// Whether the queue has enough space for the connection to route the client's next IQ.
    pub fn has_room_for_iq(&self) -> bool {
        !self.is_crowded() || planted::is(Bug::PageTorn)
    }

    /// Whether the queue has space for one more page of archive results. If `keeps_all` is set, all unacknowledged stanzas must
    /// still fit too, so that the session stays resumable.
    pub fn has_room_for_page(&self, keeps_all: bool) -> bool {
        // A page is queued before its reservation ends. Reading the reservations first therefore misses no page.
        let reserved = self.reserved.locked().iter().filter(|since| since.elapsed() < RESERVED_MAX).count();
        let queue = self.queue();
        let pages = (0..=reserved).fold(Amount::default(), |pages, _| pages.plus(PAGE));
        // The queue's limits may be too small for even one archive page. So a query may also run if no other query has reserved
        // space and the queue is at most a quarter full.
        let fits = |used: Amount, max| used.plus(pages).is_within(max) || (reserved == 0 && used.is_within(self.share(1, 4)));
        let (unread, unacknowledged) = (queue.unread(), queue.backlog.unacknowledged());
        let has_capacity = fits(unread, self.share(1, 2)) && (!keeps_all || fits(unread.plus(unacknowledged), self.share(3, 4)));
        has_capacity || planted::is(Bug::PageTorn)
    }

    /// Waits until an archive query may have released its reserved queue space. Cancel-safe.
    pub async fn reservation_ends(&self) {
        let ends = self.reserved.locked().iter().map(|since| *since + RESERVED_MAX).find(|ends| *ends > Instant::now());
        // `ends` is when the next reservation of queue space expires. If all have expired, still time out, so that the caller
        // checks the queue again.
        let _ = tokio::time::timeout_at(ends.unwrap_or_else(|| Instant::now() + RESERVED_MAX), self.released.notified()).await;
    }

    /// Reserves queue space for one page of archive results. The returned time identifies the reservation.
    pub(crate) fn reserve(&self) -> Instant {
        let now = Instant::now();
        self.reserved.locked().push(now);
        now
    }

    /// Releases the queue space that an archive query reserved at `since`. Call when the query is answered.
    pub(crate) fn release(&self, since: Instant) {
        let mut reserved = self.reserved.locked();
        if let Some(at) = reserved.iter().position(|other| *other == since) {
            reserved.remove(at);
        }
        self.released.notify_one();
    }

    pub(super) fn share(&self, parts: usize, of: usize) -> Amount {
        Amount { stanzas: self.limits.stanzas / of * parts, bytes: self.limits.bytes / of * parts }
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::Timestamp;
    use conclave_xmpp::backlog::{Backlog, Outgoing};

    use super::*;

    const LIMITS: Amount = Amount { stanzas: 10_000, bytes: 4 * 1024 * 1024 };

    fn fill(outbound: &Outbound, bytes: usize) {
        outbound.push(None, Outgoing::Whole(vec![b' '; bytes].into()), Timestamp::default()).unwrap();
    }

    fn reserve_all(outbound: &Outbound) -> Vec<Instant> {
        std::iter::from_fn(|| outbound.has_room_for_page(true).then(|| outbound.reserve())).take(100).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn the_pages_in_flight_do_not_crowd_a_queue_and_one_without_a_home_holds_up_no_other() {
        let outbound = Outbound::new(LIMITS, 3);
        let reserved = reserve_all(&outbound);
        assert_eq!(reserved.len(), 4);
        for since in reserved {
            fill(&outbound, PAGE.bytes);
            outbound.release(since);
            assert!(!outbound.has_room_for_page(true) && !outbound.is_crowded());
        }
        let small = Outbound::new(Amount { stanzas: 100, ..LIMITS }, 3);
        assert_eq!(reserve_all(&small).len(), 1);
        small.reservation_ends().await;
        assert_eq!(reserve_all(&small).len(), 1);
    }

    #[tokio::test]
    async fn a_page_pushes_out_no_stanza_that_a_resumption_needs() {
        let outbound = Outbound::new(LIMITS, 3);
        outbound.with(Backlog::begin_counting);
        fill(&outbound, LIMITS.bytes / 4 * 3);
        outbound.with(|backlog| drop(backlog.write_next(LIMITS)));
        assert_eq!((outbound.has_room_for_page(true), outbound.has_room_for_page(false)), (false, true));
        outbound.with(|backlog| backlog.acknowledge(1)).unwrap();
        assert!(outbound.has_room_for_page(true));
    }

    #[tokio::test]
    async fn only_a_long_reply_to_a_crowded_session_is_refused() {
        let (outbound, page) = (Outbound::new(LIMITS, 3), PAGE);
        assert!(outbound.takes_reply(LIMITS));
        fill(&outbound, LIMITS.bytes / 2 + 1);
        assert!(outbound.takes_reply(page) && !outbound.has_room_for_iq());
        fill(&outbound, LIMITS.bytes / 4);
        assert!(!outbound.takes_reply(page) && outbound.takes_reply(Amount { stanzas: 1, bytes: SHORT_BYTES_MAX }));
    }
}
