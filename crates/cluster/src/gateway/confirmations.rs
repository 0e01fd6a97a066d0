//! Confirms what the gateway writes to a remote. A stream can end with bytes unread, and remotes do not acknowledge stanzas. So
//! the gateway pings the remote's domain: any answer shows that the remote has read all before that ping.

use std::collections::VecDeque;

/// The gateway takes no batch while this much is unconfirmed. It bounds the repeats after a break.
const UNCONFIRMED_BYTES_MAX: usize = 1024 * 1024;

/// A ping follows at the latest after this many bytes, so that a slow remote still confirms every few seconds.
const PING_EVERY_BYTES: usize = 64 * 1024;

/// The gateway pings again after this time, because an answer can be lost on another stream.
const PING_AGAIN_MS: u64 = 1000;

/// After this many breaks without a confirmation, one of the stanzas probably causes them.
const BREAKS_MAX: u32 = 3;

/// The unconfirmed batches to one remote, across its successive streams. `S` refers to a session. Times are monotonic
/// milliseconds.
#[derive(Debug)]
pub struct Confirmations<S> {
    /// The time from a batch to its ping.
    delay_ms: u64,
    batches: VecDeque<Batch<S>>,
    bytes: usize,
    unpinged_bytes: usize,
    /// The numbers of the last ping, and of the last one that was answered or belongs to an earlier stream.
    pinged: u64,
    answered: u64,
    ping_at: Option<u64>,
    breaks: u32,
    /// How many more batches the gateway writes one at a time.
    suspects: usize,
}

#[derive(Debug)]
struct Batch<S> {
    session: S,
    count: u64,
    bytes: usize,
    written_at: u64,
    /// The number of the first ping after this batch.
    ping: u64,
}

/// What the end of a stream means for the sessions with unconfirmed stanzas.
#[derive(PartialEq, Eq, Debug)]
pub enum AfterBreak<S> {
    /// They write those stanzas again.
    Rewind(Vec<S>),
    /// They end, so that the other sessions get through.
    End(Vec<S>),
}

impl<S> Confirmations<S> {
    /// Pings `delay_ms` after a batch.
    pub fn new(delay_ms: u64) -> Confirmations<S> {
        Confirmations {
            delay_ms,
            batches: VecDeque::new(),
            bytes: 0,
            unpinged_bytes: 0,
            pinged: 0,
            answered: 0,
            ping_at: None,
            breaks: 0,
            suspects: 0,
        }
    }

    /// Whether the gateway may write another batch. Before the last permitted break it writes one at a time, so that no other
    /// session shares the blame.
    pub fn has_capacity(&self) -> bool {
        self.bytes < UNCONFIRMED_BYTES_MAX && (self.suspects == 0 || self.batches.is_empty())
    }

    /// Records a batch that ends with the stanza number `count` of `session`.
    pub fn wrote(&mut self, session: S, count: u64, bytes: usize, now: u64) {
        self.batches.push_back(Batch { session, count, bytes, written_at: now, ping: self.pinged + 1 });
        self.bytes += bytes;
        self.unpinged_bytes += bytes;
        let at = if self.unpinged_bytes >= PING_EVERY_BYTES || !self.has_capacity() { now } else { now + self.delay_ms };
        self.ping_at = Some(self.ping_at.map_or(at, |planned| planned.min(at)));
    }

    /// When the next ping is due.
    pub fn ping_at(&self) -> Option<u64> {
        self.ping_at
    }

    /// Returns the number for a ping that the caller writes now.
    pub fn ping(&mut self, now: u64) -> u64 {
        (self.pinged, self.unpinged_bytes) = (self.pinged + 1, 0);
        self.ping_at = (!self.batches.is_empty()).then_some(now + PING_AGAIN_MS);
        self.pinged
    }

    /// Whether the answer to the ping `number` has overtaken another. A host then sends a part of its stanzas to a second stream.
    pub fn is_out_of_turn(&self, number: u64) -> bool {
        (self.answered + 2..=self.pinged).contains(&number)
    }

    /// Handles the answer to a ping. Returns each confirmed batch's session and count.
    pub fn answered(&mut self, number: u64) -> Vec<(S, u64)> {
        if !(self.answered + 1..=self.pinged).contains(&number) {
            return Vec::new();
        }
        self.answered = number;
        let confirmed: Vec<_> = self.batches.drain(..self.batches.partition_point(|batch| batch.ping <= number)).collect();
        self.bytes -= confirmed.iter().map(|batch| batch.bytes).sum::<usize>();
        self.ping_at.take_if(|_| self.batches.is_empty());
        self.suspects = self.suspects.saturating_sub(confirmed.len());
        if !confirmed.is_empty() && self.suspects == 0 {
            self.breaks = 0;
        }
        confirmed.into_iter().map(|batch| (batch.session, batch.count)).collect()
    }

    /// When the oldest unconfirmed batch was written.
    pub fn oldest(&self) -> Option<u64> {
        self.batches.front().map(|batch| batch.written_at)
    }

    /// Handles the end of the stream. `is_own` means that the gateway has closed it.
    pub fn broke(&mut self, is_own: bool) -> AfterBreak<S> {
        self.breaks += u32::from(!is_own && !self.batches.is_empty());
        (self.bytes, self.unpinged_bytes, self.answered, self.ping_at) = (0, 0, self.pinged, None);
        self.suspects = if self.breaks == BREAKS_MAX - 1 { self.suspects.max(self.batches.len()) } else { 0 };
        let sessions = self.batches.drain(..).map(|batch| batch.session).collect();
        if self.breaks < BREAKS_MAX {
            return AfterBreak::Rewind(sessions);
        }
        self.breaks = 0;
        AfterBreak::End(sessions)
    }
}
