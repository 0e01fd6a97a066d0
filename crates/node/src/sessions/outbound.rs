//! The bounded queue of a session's outgoing stanzas. Sessions share the encoded bytes of a stanza. The connection sends all
//! ready stanzas in one vectored write.

mod batch;
mod capacity;
mod outflow;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use conclave_xmpp::Timestamp;
use conclave_xmpp::backlog::{Amount, Backlog, Excerpt, Outgoing};
use conclave_xmpp::management::Miscount;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::locks::Locked;
use crate::planted::{self, Bug};
pub use batch::WriteBatch;
pub use outflow::Outflow;

/// How long a client may read nothing while its queue is above the limits. After that, the node ends the session as a slow
/// reader.
///
/// A full queue alone does not prove a slow reader: one room's history or one long list can exceed the limits at once.
const STALL_MAX: Duration = Duration::from_secs(2);

/// While a client keeps reading, its queue may grow to this multiple of the configured stanza and byte limits.
const BURST_FACTOR: usize = 8;

/// The memory that each queued stanza is assumed to need in addition to its own bytes.
const ENTRY_BYTES: usize = 64;

/// Each time a queue has received this many bytes, the node checks the total memory of the account's queues. A check for each
/// stanza would slow delivery.
const STEP_BYTES: usize = 32 * 1024;

/// The producer side of a session's outgoing queue: edges and other tasks push stanzas here. The connection takes them out
/// through an `Outflow`.
#[derive(Debug)]
pub struct Outbound {
    queue: Mutex<Queue>,
    ready: Notify,
    /// Notified when an archive query releases the queue space that it reserved for its results.
    released: Notify,
    /// How many stanzas and bytes may be queued for a session that does not read.
    limits: Amount,
    /// The length of the session's XML-escaped JID, which is inserted into shared stanzas as `to`.
    to_len: usize,
}

#[derive(Debug)]
struct Queue {
    backlog: Backlog,
    /// The size of the batch that is being written.
    under_way: Amount,
    /// When the queue last made progress: a write finished, or a stanza entered the empty queue.
    moved: Instant,
    stage: Stage,
    /// When another node fetched the session snapshot; cleared when the session is resumed here.
    given: Option<Instant>,
    /// The start time of each unanswered archive query, oldest first. Each query reserves queue space for its results.
    reserved: Vec<Instant>,
    /// The bytes queued so far, modulo `STEP_BYTES`. Each wrap-around may trigger a check of the account's queue memory.
    step_bytes: usize,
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
}

/// The queue has overflowed, so the session must be ended as a slow reader.
#[derive(Debug, PartialEq, Eq)]
pub struct Full;

impl Outbound {
    pub fn new(limits: Amount, to_len: usize) -> Outbound {
        let queue = Queue {
            backlog: Backlog::new(to_len),
            under_way: Amount::default(),
            moved: Instant::now(),
            stage: Stage::Open,
            given: None,
            reserved: Vec::new(),
            step_bytes: 0,
        };
        Outbound { queue: Mutex::new(queue), ready: Notify::new(), released: Notify::new(), limits, to_len }
    }

    /// Queues a stanza that was sent at `time`. `shard` is `None` for a stanza from this node. Never blocks.
    pub fn push(&self, shard: Option<u16>, outgoing: Outgoing, time: Timestamp) -> Result<(), Full> {
        self.push_in_steps(shard, outgoing, time).map(drop)
    }

    /// Queues a stanza, like `push`. Returns true if it is time to check the account's queues against their shared memory limit.
    pub(crate) fn push_in_steps(&self, shard: Option<u16>, outgoing: Outgoing, time: Timestamp) -> Result<bool, Full> {
        let mut queue = self.queue();
        let (before, length, was_ready) = (queue.unread(), outgoing.len_with(self.to_len), queue.is_ready());
        if before.stanzas == 0 {
            queue.moved = Instant::now();
        }
        let is_full = self.is_full(Amount { stanzas: before.stanzas + 1, bytes: before.bytes + length }, queue.moved);
        match &mut queue.stage {
            Stage::Closed => return Ok(false),
            _ if is_full => {
                // Drop this stanza and close the queue, so that the client gets no later stanzas after the gap.
                queue.stage = Stage::Closed;
                return Err(Full);
            }
            Stage::Arriving(arrived) => {
                arrived.by_shard.entry(shard).or_default().push((outgoing, time));
                arrived.amount = Amount { stanzas: arrived.amount.stanzas + 1, bytes: arrived.amount.bytes + length };
            }
            Stage::Open => queue.backlog.push(outgoing, time),
        }
        let is_due = queue.completes_step(length);
        self.wake(queue, was_ready);
        Ok(is_due)
    }

    /// Call when a batch has been written, or its write has failed. The batch then no longer counts against the limits.
    pub fn written(&self) {
        let mut queue = self.queue();
        (queue.under_way, queue.moved) = (Amount::default(), Instant::now());
    }

    pub fn with<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T {
        let mut queue = self.queue();
        let was_ready = queue.is_ready();
        let result = change(&mut queue.backlog);
        self.wake(queue, was_ready);
        result
    }

    /// Stops writes to the client, because another node is fetching the session snapshot. Writes continue only if the session is
    /// resumed on this node after all.
    pub(crate) fn give(&self) {
        self.queue().given = Some(Instant::now());
        self.ready.notify_one();
    }

    pub fn given(&self) -> Option<Instant> {
        self.queue().given
    }

    /// Resumes the stream for a client that has received `has` stanzas. `domain` is the server's domain.
    pub fn resume(&self, has: u32, domain: &str) -> Result<(), Miscount> {
        let mut queue = self.queue();
        queue.backlog.resume(has, domain).map(|()| queue.given = None)
    }

    /// Prepares the queue for a session that moves here from another node. `backlog` holds the stanzas of the session snapshot.
    /// New stanzas are held back until `end_arrival`.
    pub(crate) fn begin_arrival(&self, backlog: Excerpt) {
        let mut queue = self.queue();
        (queue.backlog, queue.stage) = (Backlog::of(backlog, self.to_len), Stage::Arriving(Box::default()));
    }

    /// Stores the stanzas that a session missed while moving to this node. `missed` is everything that `shard` has sent since the
    /// session snapshot. It includes the stanzas already received from `shard`, so it replaces them.
    pub(crate) fn caught_up(&self, shard: u16, missed: Vec<Outgoing>, time: Timestamp) {
        if let Stage::Arriving(arrived) = &mut self.queue().stage {
            let early = arrived.by_shard.insert(Some(shard), missed.into_iter().map(|stanza| (stanza, time)).collect());
            if planted::is(Bug::NewBeforeOld) {
                arrived.by_shard.entry(None).or_default().extend(early.unwrap_or_default());
            }
        }
    }

    /// Completes a session's move to this node: queues the stanzas held back since `begin_arrival`, and opens the queue. Call
    /// when all shards have replayed what the session missed.
    pub(crate) fn end_arrival(&self) {
        let mut queue = self.queue();
        if let Stage::Arriving(arrived) = &mut queue.stage {
            let arrived = std::mem::take(&mut arrived.by_shard);
            arrived.into_values().flatten().for_each(|(outgoing, time)| queue.backlog.push(outgoing, time));
            (queue.stage, queue.moved) = (Stage::Open, Instant::now());
        }
    }

    /// Refuses further stanzas. Returns those that the client may not have received.
    pub(crate) fn close(&self) -> impl Iterator<Item = Outgoing> + use<> {
        let mut queue = self.queue();
        queue.stage = Stage::Closed;
        queue.backlog.take().into_iter()
    }

    fn is_full(&self, Amount { stanzas, bytes }: Amount, moved: Instant) -> bool {
        let max = self.limits;
        let is_far_above = bytes / BURST_FACTOR > max.bytes || stanzas / BURST_FACTOR > max.stanzas;
        (bytes > max.bytes || stanzas > max.stanzas) && (is_far_above || moved.elapsed() > STALL_MAX)
    }

    fn wake(&self, queue: MutexGuard<'_, Queue>, was_ready: bool) {
        let is_ready = queue.is_ready();
        drop(queue);
        if is_ready && !was_ready {
            self.ready.notify_one();
        }
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.locked()
    }

    /// Returns the queue's memory in bytes, and whether the queue is still open. With stream management the bytes count twice,
    /// because the standby has a copy.
    pub(crate) fn memory(&self) -> (u64, bool) {
        let queue = self.queue();
        let held = queue.unread().plus(queue.backlog.unacknowledged());
        let copies = if queue.backlog.is_counted() { 2 } else { 1 };
        (copies * (held.bytes + held.stanzas * ENTRY_BYTES) as u64, !matches!(queue.stage, Stage::Closed))
    }

    /// Refuses further stanzas, and keeps the queued ones.
    pub(crate) fn shut(&self) {
        self.queue().stage = Stage::Closed;
    }
}

impl Queue {
    fn is_ready(&self) -> bool {
        let (written, released) = self.backlog.progress();
        written < released
    }

    fn unread(&self) -> Amount {
        let arrived = if let Stage::Arriving(arrived) = &self.stage { arrived.amount } else { Amount::default() };
        self.backlog.waiting().plus(self.under_way).plus(arrived)
    }

    /// Counts the bytes of a new stanza. Returns true if it is time to check the account's queues against their shared memory
    /// limit.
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
    use conclave_xmpp::web_socket::Framing;
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;

    const LIMITS: Amount = Amount { bytes: 200, stanzas: 3 };
    const TIME: Timestamp = Timestamp(7);

    fn whole(text: &str) -> Outgoing {
        Outgoing::Whole(text.to_owned().into())
    }

    async fn written(outbound: &Outbound, outflow: &mut Outflow) -> String {
        let mut out = Vec::new();
        outflow.batch(outbound, &"a@b".into(), Framing::Stream).write(&mut out).await.unwrap();
        outbound.written();
        String::from_utf8(out).unwrap()
    }

    #[tokio::test]
    async fn everything_ready_goes_out_in_order_with_the_receiver_spliced_in() {
        let (outbound, mut outflow) = (Outbound::new(LIMITS, 3), Outflow::default());
        let stanza = StanzaWriter::new(StanzaName::Message).attribute("id", "1").finish();
        outbound.push(None, Outgoing::Stanza(stanza), TIME).unwrap();
        outflow.push(&outbound, "<a/>".into());
        outbound.push(None, whole("<iq/>"), TIME).unwrap();
        outflow.ready(&outbound).await;
        assert_eq!(written(&outbound, &mut outflow).await, "<message to='a@b' id='1'/><a/><iq/>");
        assert_eq!(outbound.queue().unread(), Amount::default());
    }

    #[tokio::test]
    async fn a_session_that_arrives_gets_the_old_stanzas_before_the_new_ones_and_each_once() {
        let outbound = Outbound::new(Amount { stanzas: 10, ..LIMITS }, 3);
        outbound.begin_arrival(Excerpt { before: 7, end: 8, stanzas: [whole("1")].into(), ..Excerpt::default() });
        outbound.push(Some(5), whole("3"), TIME).unwrap();
        outbound.caught_up(5, vec![whole("2"), whole("3")], TIME);
        outbound.push(Some(5), whole("4"), TIME).unwrap();
        outbound.end_arrival();
        assert_eq!(outbound.resume(7, "b"), Ok(()));
        outbound.with(Backlog::prove);
        assert!(written(&outbound, &mut Outflow::default()).await.starts_with("1234<r "));
    }

    #[tokio::test]
    async fn nothing_is_written_after_another_node_has_the_snapshot() {
        let (outbound, mut outflow) = (Outbound::new(LIMITS, 3), Outflow::default());
        outbound.push(None, whole("<iq/>"), TIME).unwrap();
        outflow.push(&outbound, "<a/>".into());
        outbound.give();
        assert_eq!(written(&outbound, &mut outflow).await, "");
        assert_eq!(outbound.resume(0, "b"), Ok(()));
        assert_eq!(written(&outbound, &mut outflow).await, "<iq/><a/>");
    }

    #[tokio::test(start_paused = true)]
    async fn a_queue_is_full_when_nothing_moves_or_when_it_is_far_too_much() {
        let push = |outbound: &Outbound, bytes| outbound.push(None, whole(&" ".repeat(bytes)), TIME);
        let [stalled, reading] = [(); 2].map(|()| Outbound::new(LIMITS, 3));
        tokio::time::advance(Duration::from_secs(60)).await;
        for outbound in [&stalled, &reading] {
            assert_eq!((push(outbound, 150), push(outbound, 51)), (Ok(()), Ok(())), "a burst may pass the limit");
            assert!(outbound.is_crowded());
        }
        tokio::time::advance(STALL_MAX + Duration::from_millis(1)).await;
        assert_eq!(push(&stalled, 1), Err(Full), "but must be read");
        written(&reading, &mut Outflow::default()).await;
        assert_eq!(push(&reading, 250), Ok(()), "a session that reads is let off");
        assert_eq!(push(&reading, BURST_FACTOR * 200), Err(Full), "to a point");
        let outbound = Outbound::new(LIMITS, 3);
        let accepted = (0..100).take_while(|_| push(&outbound, 1).is_ok()).count();
        assert_eq!(accepted, LIMITS.stanzas * BURST_FACTOR + BURST_FACTOR - 1, "stanzas have their limit, too");
    }
}
