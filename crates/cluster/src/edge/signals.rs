//! Holds signals (bare chat states, markers and receipts) until the next [beat](crate::beat).
//!
//! A held signal is an unanswered request that the edge has not sent yet. So it is not acknowledged (I17), and its timeout runs
//! (I18). Any other request first releases all that the edge holds, so the home gets the requests in their order (I25).

use super::{Edge, EdgeOutput};
use crate::delivery::request::Request;

/// How many signals of one session can wait for a beat. They count against the session's limit of unanswered requests, and must
/// not use it up: a client sends many receipts at once after an absence.
pub const HELD_PER_SESSION_MAX: u64 = 8;

/// The newest of an edge's unanswered requests, which it has not sent yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Held {
    first_place: u64,
    beat: u64,
}

impl<H: Clone> Edge<H> {
    /// Queues a signal, which the caller must release at `beat` at the latest.
    pub(super) fn hold(&mut self, request: Request, beat: u64, now: u64) {
        let place = self.queue(request, now);

        let held = self.held.get_or_insert(Held { first_place: place, beat });
        held.beat = held.beat.min(beat);
    }

    pub(super) fn next_release_at(&self) -> Option<u64> {
        self.held.map(|held| held.beat)
    }

    /// Sends the held signals. Without a home, they wait for the next subscription like all requests.
    pub(super) fn release(&mut self, out: &mut Vec<EdgeOutput>) {
        if let Some(held) = self.held.take() {
            self.send_from(held.first_place, out);
        }
    }
}

/// The signals of one session that wait for a beat. They are all at one edge, because edges release at different times.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HeldSignals {
    /// The shard of that edge.
    pub shard: u16,
    /// The monotonic time at which the edge sends them at the latest.
    pub beat: u64,
    /// How many they are. They are the session's newest requests.
    pub count: u64,
}

impl HeldSignals {
    /// Adds a signal to `shard`; `None` if the session must first release the earlier ones.
    pub fn with_another(self, shard: u16) -> Option<HeldSignals> {
        let fits = self.shard == shard && self.count < HELD_PER_SESSION_MAX;
        fits.then_some(HeldSignals { count: self.count + 1, ..self })
    }
}
