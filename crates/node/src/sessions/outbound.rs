//! A session's [`Queue`], shared between the tasks that fill it and the connection. Sessions share the encoded bytes of a stanza.
//! The connection sends all ready stanzas in one vectored write.

mod batch;
mod capacity;
mod outflow;
mod use_signal;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Mutex, MutexGuard};

use conclave_cluster::journal::marks::Progress;
pub use conclave_cluster::journal::queue::Full;
use conclave_cluster::journal::queue::Queue;
use conclave_xmpp::Timestamp;
use conclave_xmpp::backlog::{Amount, Backlog, Excerpt, Outgoing};
use conclave_xmpp::management::Miscount;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::locks::Locked;
use crate::ticks;
pub use batch::WriteBatch;
pub use outflow::Outflow;
use use_signal::UseSignal;

/// The producer side of a session's outgoing queue: edges and other tasks push stanzas here. The connection takes them out
/// through an `Outflow`.
#[derive(Debug)]
pub struct Outbound {
    queue: Mutex<Queue>,
    ready: Notify,
    /// The start time of each unanswered archive query, oldest first. Each query reserves queue space for its results.
    reserved: Mutex<Vec<Instant>>,
    /// Notified when an archive query releases the queue space that it reserved for its results.
    released: Notify,
    has_push: AtomicBool,
    use_signal: UseSignal,
    /// How many stanzas and bytes may be queued for a session that does not read.
    limits: Amount,
}

impl Outbound {
    pub fn new(limits: Amount, to_len: usize) -> Outbound {
        let queue = Mutex::new(Queue::new(limits, to_len, ticks::elapsed()));
        Outbound {
            queue,
            ready: Notify::new(),
            reserved: Mutex::default(),
            released: Notify::new(),
            has_push: AtomicBool::new(false),
            use_signal: UseSignal::default(),
            limits,
        }
    }

    /// Queues a stanza that was sent at `time`. `shard` is `None` for a stanza from this node. Never blocks.
    /// Returns true if it is time to check the account's queues against their shared memory limit.
    pub fn push(&self, shard: Option<u16>, outgoing: Outgoing, time: Timestamp) -> Result<bool, Full> {
        self.change(|queue| queue.push(shard, outgoing, time, ticks::elapsed))
    }

    /// Call when a batch has been written, or its write has failed. The batch then no longer counts against the limits.
    pub fn written(&self) {
        self.queue().written(ticks::elapsed());
    }

    pub fn with<T>(&self, change: impl FnOnce(&mut Backlog) -> T) -> T {
        self.change(|queue| change(&mut queue.backlog))
    }

    /// Stops writes to the client, and wakes the connection so that it closes.
    pub(crate) fn give(&self) {
        self.queue().give(ticks::elapsed());
        self.ready.notify_one();
    }

    /// Holds back all writes to the client, or lets them go on.
    pub(crate) fn set_paused(&self, is_paused: bool) {
        self.queue().is_paused = is_paused;
        self.ready.notify_one();
    }

    /// Whether the session has enabled push (XEP-0357).
    pub fn has_push(&self) -> bool {
        self.has_push.load(Ordering::SeqCst)
    }

    /// Returns whether this changes anything.
    pub(crate) fn set_push(&self, has_push: bool) -> bool {
        self.has_push.swap(has_push, Ordering::SeqCst) != has_push
    }

    pub fn given(&self) -> Option<Instant> {
        self.queue().given().map(ticks::instant)
    }

    /// Resumes the stream for a client that has received `has` stanzas. `domain` is the server's domain.
    pub fn resume(&self, has: u32, domain: &str) -> Result<(), Miscount> {
        self.queue().resume(has, domain)
    }

    pub(crate) fn end_counting(&self) {
        self.change(Queue::end_counting);
    }

    pub(crate) fn mark(&self, shard: u16, index: u64) {
        self.queue().mark(shard, index);
    }

    /// The edge asks this of quiet sessions too, so it does not count as a use.
    pub(crate) fn progress(&self) -> Progress {
        self.queue.locked().progress()
    }

    pub(crate) fn begin_arrival(&self, backlog: Excerpt) {
        self.queue().begin_arrival(backlog);
    }

    pub(crate) fn caught_up(&self, shard: u16, missed: Vec<Outgoing>, time: Timestamp) {
        self.queue().caught_up(shard, missed, time);
    }

    pub(crate) fn end_arrival(&self) {
        self.queue().end_arrival(ticks::elapsed());
    }

    /// Refuses further stanzas. Returns those that the client may not have received.
    pub(crate) fn close(&self) -> impl Iterator<Item = Outgoing> + use<> {
        self.queue().close().into_iter()
    }

    /// Like `close`, but the queue accepts further stanzas.
    pub(crate) fn restart(&self) -> Vec<Outgoing> {
        self.queue().restart(ticks::elapsed()).into()
    }

    /// Returns the queue's memory in bytes, and whether the queue is still open.
    pub(crate) fn memory(&self) -> (u64, bool) {
        self.queue().memory()
    }

    /// Refuses further stanzas, and keeps the queued ones.
    pub(crate) fn shut(&self) {
        self.queue().shut();
    }

    /// Changes the queue, and wakes the connection if that has given it something to write.
    fn change<T>(&self, change: impl FnOnce(&mut Queue) -> T) -> T {
        let mut queue = self.queue();
        let was_ready = queue.is_ready();
        let result = change(&mut queue);
        let is_ready = queue.is_ready();
        drop(queue);
        if is_ready && !was_ready {
            self.ready.notify_one();
        }
        result
    }

    /// Reads the queue for a watcher. `changed` gets `session` once, when anybody else next uses the queue or drops it.
    pub(crate) fn watch<T>(&self, session: u64, changed: &Sender<u64>, read: impl FnOnce(&Queue) -> T) -> T {
        let queue = self.queue.locked();
        self.use_signal.request(session, changed);
        read(&queue)
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        let queue = self.queue.locked();
        self.use_signal.send();
        queue
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use conclave_cluster::journal::queue::{BURST_FACTOR, STALL_MAX};
    use conclave_xmpp::web_socket::Framing;
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;

    const LIMITS: Amount = Amount { bytes: 200, stanzas: 3 };
    const TIME: Timestamp = Timestamp(7);

    #[test]
    fn a_watcher_hears_once_of_a_change_and_of_the_end() {
        let (outbound, (changed, changes)) = (Outbound::new(LIMITS, 3), std::sync::mpsc::channel());
        let heard = || Vec::from_iter(changes.try_iter());

        (0..2).for_each(|_| outbound.watch(7, &changed, |_| ()));
        assert_eq!(heard(), [0; 0]);

        (0..2).for_each(|_| assert!(outbound.push(None, whole("<iq/>"), TIME).is_ok()));
        assert_eq!(heard(), [7]);

        outbound.watch(7, &changed, |_| ());
        drop(outbound);
        assert_eq!(heard(), [7]);
    }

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
        assert!(written(&outbound, &mut Outflow::default()).await.starts_with("1234<r "), "the stanzas are out of order");
    }

    #[test]
    #[cfg(debug_assertions)]
    fn bugs_of_the_journal_are_found() {
        crate::planted::assert_found(&[crate::planted::Proof {
            bug: "new-before-old",
            test: a_session_that_arrives_gets_the_old_stanzas_before_the_new_ones_and_each_once,
            message: "out of order",
        }]);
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
        let push = |outbound: &Outbound, bytes| outbound.push(None, whole(&" ".repeat(bytes)), TIME).map(drop);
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
