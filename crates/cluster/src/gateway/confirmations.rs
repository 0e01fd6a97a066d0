//! Confirms what the gateway writes to a remote, because a stream can end with bytes unread.
//!
//! The gateway *asks* after it has written. A server with XEP-0198 gets an `<r/>`, and answers with a count of stanzas. Any other
//! remote gets a ping to its domain: any answer shows that it has read all before that ping.

use std::collections::VecDeque;

use conclave_xmpp::management::{Miscount, counted};

pub use super::size_limit::KnownLimit;
use super::size_limit::SizeLimit;
use super::writing::{BatchLimits, Written};

/// The gateway takes no batch while this much is unconfirmed. It bounds the repeats after a break.
const UNCONFIRMED_BYTES_MAX: usize = 1024 * 1024;

/// The gateway asks at the latest after this many bytes, so that a slow remote still confirms every few seconds.
const ASK_EVERY_BYTES: usize = 64 * 1024;

/// The gateway asks again after this time, because an answer can be lost on another stream.
const ASK_AGAIN_MS: u64 = 1000;

/// A stanza that may be too long waits until the earlier ones are confirmed, or this old. A break would repeat them.
const LONG_STANZA_WAIT_MS: u64 = 3000;

/// After this many breaks without a confirmation, one of the stanzas probably causes them.
const BREAKS_MAX: u32 = 3;

/// The most stanzas that the gateway writes one at a time to find that one. Each takes a round trip.
const SUSPECTS_MAX: usize = 512;

/// The unconfirmed batches to one remote, across its successive streams. `S` refers to a session. Times are monotonic
/// milliseconds.
#[derive(Debug)]
pub struct Confirmations<S> {
    batches: VecDeque<Batch<S>>,
    stream: StreamState,
    /// The numbers of the last request, and of the last one that was answered or belongs to an earlier stream.
    asked: u64,
    answered: u64,
    breaks: u32,
    /// How many more stanzas the gateway writes one at a time.
    suspects: usize,
    size_limit: SizeLimit,
}

#[derive(Debug, Default)]
struct StreamState {
    /// The time from a batch to its request.
    delay_ms: u64,
    ask_at: Option<u64>,
    unconfirmed_bytes: usize,
    unasked_bytes: usize,
    /// The counts of XEP-0198.
    sent: u64,
    acknowledged: u64,
}

#[derive(Debug)]
struct Batch<S> {
    session: S,
    written: Written,
    written_at: u64,
    /// The number of the first request after this batch.
    request: u64,
    /// The stream's count of stanzas after this batch.
    sent: u64,
}

/// A session whose stanzas the remote has, up to the number `count`.
#[derive(PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Confirmed<S> {
    pub session: S,
    pub count: u64,
}

/// Why a stream has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BreakCause {
    /// The gateway has closed it.
    Own,
    /// The remote has ended it with `policy-violation`, as it must for a stanza that is too long (RFC 6120 §13.12). Prosody as a
    /// host says `not-well-formed` instead.
    Refusal,
    /// The remote or the network has ended it in another way.
    Other,
}

/// What the end of a stream means for the sessions with unconfirmed stanzas.
#[derive(PartialEq, Eq, Debug)]
pub enum AfterBreak<S> {
    /// They write those stanzas again.
    Rewind(Vec<S>),
    /// The one unconfirmed stanza is this session's. The gateway gives up on it, so that the others get through.
    GiveUp(S),
}

impl<S> Default for Confirmations<S> {
    fn default() -> Confirmations<S> {
        Confirmations {
            batches: VecDeque::new(),
            stream: StreamState::default(),
            asked: 0,
            answered: 0,
            breaks: 0,
            suspects: 0,
            size_limit: SizeLimit::default(),
        }
    }
}

impl<S> Confirmations<S> {
    /// Begins a stream on which the gateway asks `delay_ms` after a batch.
    pub fn begin_stream(&mut self, delay_ms: u64, limit: Option<KnownLimit>) {
        debug_assert!(self.batches.is_empty(), "the former stream has not ended");

        self.stream = StreamState { delay_ms, ..StreamState::default() };
        self.size_limit.begin_stream(limit);
    }

    /// The size of the longest stanza that the gateway writes. A refusal lowers it.
    pub fn stanza_bytes_max(&self, now: u64) -> usize {
        self.size_limit.max(now)
    }

    /// The limits of a batch whose first stanza has `first_bytes`; `None` if that batch must wait for a confirmation.
    pub fn admit(&mut self, first_bytes: usize, now: u64) -> Option<BatchLimits> {
        let stanza_bytes_max = self.size_limit.max(now);
        let safe_bytes = self.size_limit.safe();
        let may_be_refused = safe_bytes < first_bytes && first_bytes <= stanza_bytes_max;

        if may_be_refused && self.oldest().is_some_and(|oldest| now < oldest + LONG_STANZA_WAIT_MS) {
            if self.batches.back().is_some_and(|last| last.request > self.asked) {
                self.stream.ask_at = Some(now);
            }
            return None;
        }

        let is_alone = may_be_refused || self.suspects > 0;
        let further_bytes_max = if is_alone { 0 } else { safe_bytes };
        self.has_capacity().then_some(BatchLimits { stanza_bytes_max, further_bytes_max })
    }

    /// Before the last permitted break, the gateway writes one stanza at a time, so that no other shares the blame.
    fn has_capacity(&self) -> bool {
        self.stream.unconfirmed_bytes < UNCONFIRMED_BYTES_MAX && (self.suspects == 0 || self.batches.is_empty())
    }

    /// Records a batch of `session`.
    pub fn wrote(&mut self, session: S, written: Written, now: u64) {
        self.stream.sent += written.stanzas as u64;
        self.stream.unconfirmed_bytes += written.bytes;
        self.stream.unasked_bytes += written.bytes;
        self.batches.push_back(Batch { session, written, written_at: now, request: self.asked + 1, sent: self.stream.sent });

        let is_urgent = self.stream.unasked_bytes >= ASK_EVERY_BYTES || !self.has_capacity();
        let at = if is_urgent { now } else { now + self.stream.delay_ms };
        self.stream.ask_at = Some(self.stream.ask_at.map_or(at, |planned| planned.min(at)));
    }

    /// Records stanzas that belong to no session. The remote counts them too.
    pub fn wrote_others(&mut self, stanzas: usize) {
        self.stream.sent += stanzas as u64;
    }

    /// When the next request is due.
    pub fn ask_at(&self) -> Option<u64> {
        self.stream.ask_at
    }

    /// Returns the number for a request that the caller writes now.
    pub fn ask(&mut self, now: u64) -> u64 {
        self.stream.unasked_bytes = 0;
        self.stream.ask_at = (!self.batches.is_empty()).then_some(now + ASK_AGAIN_MS);

        self.asked += 1;
        self.asked
    }

    /// Whether the answer to the ping `number` has overtaken another. A host then sends a part of its stanzas to a second stream.
    pub fn is_out_of_turn(&self, number: u64) -> bool {
        (self.answered + 2..=self.asked).contains(&number)
    }

    /// Handles the answer to the ping `number`.
    pub fn answered(&mut self, number: u64) -> Vec<Confirmed<S>> {
        if !(self.answered + 1..=self.asked).contains(&number) {
            return Vec::new();
        }

        self.answered = number;
        self.confirm_oldest(self.batches.partition_point(|batch| batch.request <= number))
    }

    /// Handles an `<a/>`. A count that goes back or is too high confirms nothing.
    pub fn acknowledged(&mut self, h: u32) -> Result<Vec<Confirmed<S>>, Miscount> {
        let count = counted(h, self.stream.acknowledged, self.stream.sent)?;

        self.stream.acknowledged = count;
        Ok(self.confirm_oldest(self.batches.partition_point(|batch| batch.sent <= count)))
    }

    fn confirm_oldest(&mut self, batches: usize) -> Vec<Confirmed<S>> {
        let mut confirmed = Vec::new();
        for Batch { session, written, .. } in self.batches.drain(..batches) {
            self.stream.unconfirmed_bytes -= written.bytes;
            self.size_limit.note_confirmed(written.longest_bytes);
            confirmed.push(Confirmed { session, count: written.count });
        }
        self.stream.ask_at.take_if(|_| self.batches.is_empty());

        self.suspects = self.suspects.saturating_sub(batches);
        if batches > 0 && self.suspects == 0 {
            self.breaks = 0;
        }
        confirmed
    }

    /// When the oldest unconfirmed batch was written.
    pub fn oldest(&self) -> Option<u64> {
        self.batches.front().map(|batch| batch.written_at)
    }

    /// Handles the end of the stream.
    pub fn broke(&mut self, cause: BreakCause, now: u64) -> AfterBreak<S> {
        let longest = self.batches.iter().map(|batch| batch.written.longest_bytes).max();
        match (cause, longest) {
            (BreakCause::Own, _) | (_, None) => {}
            (BreakCause::Refusal, Some(bytes)) if bytes > self.size_limit.safe() => {
                self.size_limit.note_refused(bytes, now);
            }
            _ => self.breaks += 1,
        }

        let stanzas: usize = self.batches.iter().map(|batch| batch.written.stanzas).sum();
        self.suspects = if self.breaks == BREAKS_MAX - 1 { self.suspects.max(stanzas).clamp(1, SUSPECTS_MAX) } else { 0 };
        self.stream = StreamState::default();
        self.answered = self.asked;

        let mut sessions: Vec<S> = self.batches.drain(..).map(|batch| batch.session).collect();
        if self.breaks < BREAKS_MAX {
            return AfterBreak::Rewind(sessions);
        }

        debug_assert!(sessions.len() == 1 && stanzas <= 1, "{stanzas} stanzas share the blame");
        self.breaks = 0;
        sessions.pop_if(|_| stanzas == 1).map_or(AfterBreak::Rewind(sessions), AfterBreak::GiveUp)
    }
}
