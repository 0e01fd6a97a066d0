//! The requests of a shard's task to its Raft group.

use std::collections::VecDeque;
use std::future::{Future, pending};
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use conclave_cluster::replica::gathering::Gathering;
use conclave_raft::{Group, Leadership, NotCommitted, Proposed, Refusal};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Sleep, sleep_until};
use tracing::debug;

use crate::ticks;

/// The pause after a barrier that was not passed.
const BARRIER_PAUSE: Duration = Duration::from_millis(50);

/// The way into a shard's log. Proposals go there in the order in which they are made. The shard's own task carries them, because
/// another task would have to be woken for each message.
pub(super) struct Proposals {
    group: Group,
    waiting: VecDeque<(Leadership, Bytes)>,
    /// So many of them may go. The others are being gathered, until the alarm at most.
    released: usize,
    gathering: Gathering,
    alarm: Pin<Box<Sleep>>,
    /// The proposal that the log is about to take.
    submitting: Option<Submitting>,
    under_way: FuturesUnordered<Outcome>,
}

type Submitting = Pin<Box<dyn Future<Output = (Leadership, Result<Proposed, Refusal>)> + Send>>;
type Outcome = Pin<Box<dyn Future<Output = (Leadership, Result<u64, NotCommitted>)> + Send>>;

impl Proposals {
    pub fn of(group: Group) -> Proposals {
        let (gathering, alarm) = (Gathering::default(), Box::pin(sleep_until(ticks::at(0))));
        Proposals {
            group,
            waiting: VecDeque::new(),
            released: 0,
            gathering,
            alarm,
            submitting: None,
            under_way: FuturesUnordered::new(),
        }
    }

    /// Adds an entry at the end. The queue needs no bound, because a home limits its entries `in_flight`.
    pub fn push(&mut self, leadership: Leadership, entry: Bytes, in_flight: usize) {
        self.gathering.add(in_flight, ticks::now());
        self.waiting.push_back((leadership, entry));
    }

    /// Carries the proposals while it is polled. If the log refuses one, it returns the office of that proposal. The refusal ends
    /// the office, because the later entries were decided as if the refused one were there. The same node may still lead: a
    /// leader also refuses when it has not heard from a majority for a while, or is about to hand over. Dropping the future
    /// before it returns loses nothing.
    pub async fn submit_until_refused(&mut self) -> Leadership {
        loop {
            if self.gathering.due().is_some() {
                self.released += self.gathering.release(ticks::now());
            }
            let due = self.gathering.due().map(ticks::at);
            if let Some(due) = due.filter(|due| *due != self.alarm.deadline()) {
                self.alarm.as_mut().reset(due);
            }
            if self.submitting.is_none() && self.released > 0 {
                self.released -= 1;
                self.submitting =
                    self.waiting.pop_front().map(|(leadership, entry)| submit(self.group.clone(), leadership, entry));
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
}

fn submit(group: Group, leadership: Leadership, entry: Bytes) -> Submitting {
    Box::pin(async move { (leadership, group.submit(leadership, entry).await) })
}

async fn submitted(submitting: &mut Option<Submitting>) -> (Leadership, Result<Proposed, Refusal>) {
    let Some(under_way) = submitting else { return pending().await };
    let submitted = under_way.await;
    *submitting = None;
    submitted
}

/// Whether this node is proven to have been the home at some moment after the call.
pub(super) async fn barrier(group: Group) -> bool {
    // The returned index does not matter: a home has applied its own `Activate`, and counts itself what it has proposed since.
    let passed = group.read_barrier().await.is_ok();
    if !passed {
        tokio::time::sleep(BARRIER_PAUSE).await;
    }
    passed
}
