//! The bounded queue of a session's outgoing stanzas, through the session's arrival from another node and its departure to one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use conclave_xmpp::Timestamp;
use conclave_xmpp::backlog::{Amount, Backlog, Excerpt, Outgoing};
use conclave_xmpp::management::Miscount;

use super::marks::{Marks, Progress};
use crate::planted::{self, Bug};

/// How long a client may read nothing while its queue is above the limits. After that, the node ends the session as a slow
/// reader.
///
/// A full queue alone does not prove a slow reader: one room's history or one long list can exceed the limits at once.
pub const STALL_MAX: Duration = Duration::from_secs(2);

/// While a client keeps reading, its queue may grow to this multiple of the configured stanza and byte limits.
pub const BURST_FACTOR: usize = 8;

/// The memory that each queued stanza is assumed to need in addition to its own bytes.
const ENTRY_BYTES: usize = 64;

/// Each time a queue has received this many bytes, the node checks the total memory of the account's queues. A check for each
/// stanza would slow delivery.
const STEP_BYTES: usize = 32 * 1024;

/// The stanzas to one session.
#[derive(Debug)]
pub struct Queue {
    /// The stanzas that the client may not have received.
    pub backlog: Backlog,
    /// The size of the batch that is being written.
    pub under_way: Amount,
    /// How many stanzas and bytes may be queued for a session that does not read.
    limits: Amount,
    /// The length of the session's XML-escaped JID, which is inserted into shared stanzas as `to`.
    to_len: usize,
    /// When the queue last made progress: a write finished, or a stanza entered the empty queue.
    moved: Duration,
    stage: Stage,
    given: Option<Duration>,
    /// Whether writes wait, because another node may have adopted the session.
    pub is_paused: bool,
    /// The bytes queued so far, modulo `STEP_BYTES`. Each wrap-around may trigger a check of the account's queue memory.
    step_bytes: usize,
    marks: Marks,
}

#[derive(Debug)]
enum Stage {
    /// The session is arriving from another node. New stanzas wait here, by shard, until all shards have replayed the stanzas
    /// that the session missed.
    Arriving(Box<Early>),
    Open,
    /// The queue accepts no more stanzas.
    Closed,
}

#[derive(Debug, Default)]
struct Early {
    by_shard: BTreeMap<Option<u16>, Vec<(Outgoing, Timestamp)>>,
    amount: Amount,
    /// The log index for the mark behind these stanzas, by shard.
    marks: BTreeMap<u16, u64>,
    caught_up: BTreeSet<u16>,
}

/// The queue has overflowed, so the session must be ended as a slow reader.
#[derive(Debug, PartialEq, Eq)]
pub struct Full;

impl Queue {
    /// An empty queue. `to_len` is the length of the session's XML-escaped JID.
    pub fn new(limits: Amount, to_len: usize, now: Duration) -> Queue {
        let backlog = Backlog::new(to_len);
        let under_way = Amount::default();
        Queue {
            backlog,
            under_way,
            limits,
            to_len,
            moved: now,
            stage: Stage::Open,
            given: None,
            is_paused: false,
            step_bytes: 0,
            marks: Marks::default(),
        }
    }

    /// Queues a stanza that was sent at `time`. `shard` is `None` for a stanza from this node. Returns true if it is time to
    /// check the account's queues against their shared memory limit.
    ///
    /// Reading a clock would slow each delivery, so this calls `now` only if the queue is empty or above its limits.
    #[inline]
    pub fn push(
        &mut self,
        shard: Option<u16>,
        outgoing: Outgoing,
        time: Timestamp,
        now: impl Fn() -> Duration,
    ) -> Result<bool, Full> {
        let before = self.unread();
        let added = Amount { stanzas: 1, bytes: outgoing.len_with(self.to_len) };
        if before.stanzas == 0 {
            self.moved = now();
        }

        let is_full = self.is_full(before.plus(added), now);
        match &mut self.stage {
            Stage::Closed => return Ok(false),
            _ if is_full => {
                // Drop this stanza and close the queue, so that the client gets no later stanzas after the gap.
                self.shut();
                return Err(Full);
            }
            Stage::Arriving(arrived) => {
                arrived.by_shard.entry(shard).or_default().push((outgoing, time));
                arrived.amount = arrived.amount.plus(added);
            }
            Stage::Open => self.backlog.push(outgoing, time),
        }
        Ok(self.completes_step(added.bytes))
    }

    /// Marks the end of the queue with a log index of the account's shard. A closed queue has missed stanzas, and gets no mark.
    pub fn mark(&mut self, shard: u16, index: u64) {
        match &mut self.stage {
            Stage::Open => self.marks.add(self.backlog.positions().end, index),
            Stage::Arriving(arrived) => _ = arrived.marks.insert(shard, index),
            Stage::Closed => {}
        }
    }

    /// Which marks the client has passed. Without stream management, a written stanza counts as taken.
    pub fn progress(&mut self) -> Progress {
        let progress = self.marks.advance(self.backlog.positions().start);
        Progress { has_more: progress.has_more || matches!(self.stage, Stage::Arriving(_)), ..progress }
    }

    /// Ends stream management, because the client has closed its stream. An app that quits reads no more, so what it has not
    /// acknowledged stays pending.
    pub fn end_counting(&mut self) {
        if self.backlog.is_counted() {
            self.marks.end_at(self.backlog.positions().start);
        }
        self.backlog.end_counting();
    }

    /// Notes that the batch `under_way` has been written, or that its write has failed.
    pub fn written(&mut self, now: Duration) {
        self.under_way = Amount::default();
        self.moved = now;
    }

    /// Stops writes to the client, because another node is fetching the session snapshot. Writes continue only if the session is
    /// resumed on this node after all.
    pub fn give(&mut self, now: Duration) {
        self.given = Some(now);
    }

    /// When another node fetched the session snapshot. Nothing may be written to the client while this is `Some`.
    #[inline]
    pub fn given(&self) -> Option<Duration> {
        self.given
    }

    /// Whether anything may be written to the client.
    #[inline]
    pub fn is_writable(&self) -> bool {
        self.given.is_none() && !self.is_paused
    }

    /// Resumes the stream for a client that has received `has` stanzas. `domain` is the server's domain.
    pub fn resume(&mut self, has: u32, domain: &str) -> Result<(), Miscount> {
        self.backlog.resume(has, domain).map(|()| self.given = None)
    }

    /// Prepares the queue for a session that moves here from another node. `backlog` holds the stanzas of the session snapshot.
    /// New stanzas are held back until `end_arrival`.
    pub fn begin_arrival(&mut self, backlog: Excerpt) {
        self.backlog = Backlog::of(backlog, self.to_len);
        self.stage = Stage::Arriving(Box::default());
    }

    /// Stores the stanzas that a session missed while moving to this node. `missed` is everything that `shard` has sent since the
    /// session snapshot. It includes the stanzas already received from `shard`, so it replaces them.
    pub fn caught_up(&mut self, shard: u16, missed: Vec<Outgoing>, time: Timestamp) {
        if let Stage::Arriving(arrived) = &mut self.stage {
            arrived.caught_up.insert(shard);
            let early = arrived.by_shard.insert(Some(shard), missed.into_iter().map(|stanza| (stanza, time)).collect());
            if planted::is(Bug::NewBeforeOld) {
                arrived.by_shard.entry(None).or_default().extend(early.unwrap_or_default());
            }
        }
    }

    /// Completes a session's move to this node: queues the stanzas held back since `begin_arrival`, and opens the queue. Call
    /// when all shards have replayed what the session missed.
    pub fn end_arrival(&mut self, now: Duration) {
        if let Stage::Arriving(arrived) = &mut self.stage {
            let Early { by_shard, marks, caught_up, .. } = std::mem::take(&mut **arrived);
            by_shard.into_values().flatten().for_each(|(outgoing, time)| self.backlog.push(outgoing, time));
            self.stage = Stage::Open;
            self.moved = now;

            // After a failed arrival, the queue may lack the stanzas that a mark stands for.
            for (shard, index) in marks.into_iter().filter(|(shard, _)| caught_up.contains(shard)) {
                self.mark(shard, index);
            }
        }
    }

    /// Refuses further stanzas, and keeps the queued ones.
    pub fn shut(&mut self) {
        self.stage = Stage::Closed;
    }

    /// Refuses further stanzas. Returns those that the client may not have received.
    pub fn close(&mut self) -> VecDeque<Outgoing> {
        self.shut();
        self.marks.end_at(self.backlog.positions().start);
        self.backlog.take()
    }

    /// Like `close`, but the queue starts again, empty and without stream management. That is for an ended session that keeps its
    /// seats, and so still gets stanzas that must bounce.
    pub fn restart(&mut self, now: Duration) -> VecDeque<Outgoing> {
        self.end_arrival(now);
        let unread = self.close();
        *self = Queue { marks: std::mem::take(&mut self.marks), ..Queue::new(self.limits, self.to_len, now) };
        unread
    }

    /// Returns the queue's memory in bytes, and whether the queue is still open. With stream management the bytes count twice,
    /// because the standby has a copy.
    pub fn memory(&self) -> (u64, bool) {
        let held = self.unread().plus(self.backlog.unacknowledged());
        let copies = if self.backlog.is_counted() { 2 } else { 1 };
        (copies * (held.bytes + held.stanzas * ENTRY_BYTES) as u64, !matches!(self.stage, Stage::Closed))
    }

    /// Whether a stanza is released and not yet written.
    #[inline]
    pub fn is_ready(&self) -> bool {
        let (written, released) = self.backlog.progress();
        written < released
    }

    /// The stanzas that count against the limits.
    #[inline]
    pub fn unread(&self) -> Amount {
        let arrived = if let Stage::Arriving(arrived) = &self.stage { arrived.amount } else { Amount::default() };
        self.backlog.waiting().plus(self.under_way).plus(arrived)
    }

    #[inline]
    fn is_full(&self, Amount { stanzas, bytes }: Amount, now: impl Fn() -> Duration) -> bool {
        let max = self.limits;
        let is_far_above = bytes / BURST_FACTOR > max.bytes || stanzas / BURST_FACTOR > max.stanzas;
        (bytes > max.bytes || stanzas > max.stanzas) && (is_far_above || now() > self.moved + STALL_MAX)
    }

    /// Counts the bytes of a new stanza. Returns true if it is time to check the account's queues against their shared memory
    /// limit.
    #[inline]
    fn completes_step(&mut self, length: usize) -> bool {
        self.step_bytes += length + ENTRY_BYTES;
        let is_complete = self.step_bytes >= STEP_BYTES;
        self.step_bytes %= STEP_BYTES;
        // Check the account's memory use only if this queue is long. That saves most checks, even under heavy traffic.
        is_complete && self.unread().plus(self.backlog.unacknowledged()).bytes >= STEP_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Amount = Amount { stanzas: 10, bytes: 1000 };

    fn push_marked(queue: &mut Queue, index: u64) {
        queue.push(Some(0), Outgoing::Copy("<message/>".into()), Timestamp(0), || Duration::ZERO).unwrap();
        queue.mark(0, index);
    }

    #[test]
    fn a_stanza_is_taken_when_it_is_written_or_with_stream_management_when_it_is_acknowledged() {
        let mut queue = Queue::new(LIMITS, 3, Duration::ZERO);
        [10, 20, 30].into_iter().for_each(|index| push_marked(&mut queue, index));
        queue.backlog.write_next(LIMITS);
        queue.backlog.begin_counting();
        while queue.backlog.write_next(LIMITS).is_some() {}
        assert_eq!(queue.progress(), Progress { taken: 10, has_more: true });

        queue.backlog.acknowledge(1).unwrap();
        queue.end_counting();
        push_marked(&mut queue, 40);
        queue.backlog.write_next(LIMITS);
        assert_eq!(queue.progress(), Progress { taken: 20, has_more: false });
    }

    #[test]
    fn an_arrival_keeps_its_mark_only_if_the_shard_has_replayed_the_missed_stanzas() {
        for (is_caught_up, taken) in [(false, 0), (true, 10)] {
            let mut queue = Queue::new(LIMITS, 3, Duration::ZERO);
            queue.begin_arrival(Excerpt::default());
            queue.mark(0, 10);
            if is_caught_up {
                queue.caught_up(0, Vec::new(), Timestamp(0));
            }
            queue.end_arrival(Duration::ZERO);
            assert_eq!(queue.progress().taken, taken);
        }
    }

    #[test]
    fn a_push_reads_the_clock_only_if_the_queue_is_empty_or_above_its_limits() {
        let mut queue = Queue::new(Amount { stanzas: 3, bytes: 100 }, 3, Duration::ZERO);
        let reads = [(); 4].map(|()| {
            let reads = std::cell::Cell::new(0);
            let now = || Duration::from_millis(reads.replace(reads.get() + 1));
            queue.push(None, Outgoing::Whole("<iq/>".into()), Timestamp(0), now).unwrap();
            reads.get()
        });
        assert_eq!(reads, [1, 0, 0, 1]);
    }
}
