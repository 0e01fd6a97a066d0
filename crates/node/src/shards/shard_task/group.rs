//! The calls that a shard's task makes to its Raft group, such as proposals and barriers.

use std::collections::VecDeque;
use std::future::{Future, pending};
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use conclave_cluster::replica::batch_delay::BatchDelay;
use conclave_raft::{Group, GroupRefusal, Leadership, NotCommitted, Proposed};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Sleep, sleep_until};
use tracing::debug;

use crate::telemetry::metrics::Counter;
use crate::ticks;

/// The pause before a failed barrier is reported, so that the `ReplicaDriver` does not retry in a busy loop.
const BARRIER_PAUSE: Duration = Duration::from_millis(50);

/// The proposals that wait for a shard's log, in order. The shard's task submits them itself, to avoid waking a second task for
/// each message.
pub(super) struct Proposals {
    group: Group,
    waiting: VecDeque<(Leadership, Bytes)>,
    /// How many entries of `waiting` may be submitted now. The rest are held back to form a batch. The timer `alarm` limits that
    /// delay.
    released: usize,
    batch_delay: BatchDelay,
    alarm: Pin<Box<Sleep>>,
    /// The batch that is being submitted and that the log has not accepted yet.
    submitting: Option<Submitting>,
    under_way: FuturesUnordered<Outcome>,
    rounds: Counter,
}

type Submitting = Pin<Box<dyn Future<Output = (Leadership, Result<Proposed, GroupRefusal>)> + Send>>;
type Outcome = Pin<Box<dyn Future<Output = (Leadership, Result<u64, NotCommitted>)> + Send>>;

impl Proposals {
    pub fn of(group: Group, rounds: Counter) -> Proposals {
        let (batch_delay, alarm) = (BatchDelay::default(), Box::pin(sleep_until(ticks::at(0))));
        Proposals {
            group,
            waiting: VecDeque::new(),
            released: 0,
            batch_delay,
            alarm,
            submitting: None,
            under_way: FuturesUnordered::new(),
            rounds,
        }
    }

    /// Queues an entry. `in_flight` is how many entries the home has in flight. The home caps that number, which bounds this
    /// queue.
    pub fn push(&mut self, leadership: Leadership, entry: Bytes, in_flight: usize) {
        self.batch_delay.add(in_flight, ticks::now());
        self.waiting.push_back((leadership, entry));
    }

    /// Submits the queued proposals while this future is polled. When the log refuses a proposal, returns that proposal's
    /// `Leadership`. Cancel-safe.
    ///
    /// The later proposals build on the refused one, so a refusal ends the activation. The node may still be the Raft leader. A
    /// leader refuses proposals when it cannot reach a majority, or is about to transfer leadership.
    pub async fn submit_until_refused(&mut self) -> Leadership {
        loop {
            if self.batch_delay.due().is_some() {
                self.released += self.batch_delay.release(ticks::now());
            }
            let due = self.batch_delay.due().map(ticks::at);
            if let Some(due) = due.filter(|due| *due != self.alarm.deadline()) {
                self.alarm.as_mut().reset(due);
            }
            if self.submitting.is_none() && self.released > 0 {
                self.submitting = self.next_batch();
            }
            let (leadership, why) = tokio::select! {
                biased;
                (leadership, submitted) = submitted(&mut self.submitting) => match submitted {
                    Ok(proposed) => {
                        self.under_way.push(Box::pin(async move { (leadership, proposed.settled().await) }));
                        continue;
                    }
                    Err(refusal) => (leadership, refusal.into()),
                },
                Some((leadership, outcome)) = self.under_way.next() => match outcome {
                    Ok(_) => continue,
                    Err(why) => (leadership, why),
                },
                () = &mut self.alarm, if due.is_some() => continue,
            };
            debug!(group = %self.group.id().0, %why, "the Raft log rejected a proposal");
            return leadership;
        }
    }

    /// Takes the released entries of one leadership. If the log refuses any but the last, the gap in their numbers ends the activation.
    fn next_batch(&mut self) -> Option<Submitting> {
        let (leadership, group) = (self.waiting.front()?.0, self.group.clone());
        let count = self.waiting.iter().take(self.released).take_while(|(of, _)| *of == leadership).count();
        self.released -= count;
        let mut earlier: Vec<Bytes> = self.waiting.drain(..count).map(|(_, entry)| entry).collect();
        let last = earlier.pop()?;

        self.rounds.inc();
        Some(Box::pin(async move { (leadership, group.submit_batch(leadership, earlier, last).await) }))
    }
}

async fn submitted(submitting: &mut Option<Submitting>) -> (Leadership, Result<Proposed, GroupRefusal>) {
    let Some(under_way) = submitting else { return pending().await };
    let submitted = under_way.await;
    *submitting = None;
    submitted
}

/// Runs Raft's ReadIndex. Returns true if a majority confirms this node's leadership after this call began.
pub(super) async fn barrier(group: Group) -> bool {
    // Unlike a normal ReadIndex, this does not wait until the returned index is applied. The home already knows every entry: it
    // applied those up to its `Activate` entry, and proposed the rest itself.
    let passed = group.read_barrier().await.is_ok();
    if !passed {
        tokio::time::sleep(BARRIER_PAUSE).await;
    }
    passed
}
