//! A commit needs only a majority. So a leader serves its *prompt* followers at once, and its *lazy* followers at the next pulse.
//! A lazy follower thus gets the entries of all groups together, and they share its packets and syncs.
//!
//! Raft sees only a slow link, so safety does not depend on the choice. Nor does progress: if a commit or a barrier is late, for
//! whatever reason, the leader serves all followers at once until the next pulse.

mod choice;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::stream::{self, BoxStream, FusedStream, Stream, StreamExt as _};
use openraft::RaftMetrics;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep_until, timeout};

use super::leases::Leases;
use super::replica::Replica;
use super::types::{LogId, Payload, Types};
use crate::NodeId;
use crate::node::held;

pub(crate) use choice::AnswerTimes;

/// How long a commit or a barrier may take without the lazy followers. It is well above a round trip with a sync in a data
/// centre, and no longer than a failover.
const LATE_AFTER: Duration = Duration::from_millis(20);

/// This many entries do not wait for the pulse. A lazy follower thus counts as caught up, and can take over quickly.
const HELD_ENTRIES_MAX: usize = 32;

/// This many bytes of entries do not wait for the pulse, so that the append still fits on the stream to the peer.
const HELD_BYTES_MAX: usize = 32 * 1024;

type Append = AppendEntriesRequest<Types>;

/// The lazy followers of one group. There are none unless this node leads it.
#[derive(Default)]
pub(crate) struct LazyFollowers {
    /// Each notification releases the held entries, even if the set stays the same.
    nodes: watch::Sender<BTreeSet<NodeId>>,
    /// What was committed at the last pulse. A sound follower has it by the next one.
    due: Mutex<Option<LogId>>,
    pub barrier_ended: Notify,
}

impl LazyFollowers {
    /// Serves all followers at once until the next pulse.
    pub fn hurry(&self) {
        self.nodes.send_replace(BTreeSet::new());
    }

    /// Passes on the consecutive appends of `input`. While `follower` is lazy, merges them into one for each pulse.
    pub fn pace<S>(self: Arc<Self>, follower: NodeId, input: S) -> BoxStream<'static, Append>
    where
        S: Stream<Item = Append> + Send + Unpin + 'static,
    {
        let paced = stream::unfold((self, input.fuse()), move |(lazy, mut input)| async move {
            let mut append = input.next().await?;
            lazy.hold(follower, &mut append, &mut input).await;
            Some((append, (lazy, input)))
        });
        paced.boxed()
    }

    /// Extends `append` from `input` until it is due. openraft's appends also tell how far the other replicas have committed.
    async fn hold(&self, follower: NodeId, append: &mut Append, input: &mut (impl FusedStream<Item = Append> + Unpin)) {
        let mut nodes = self.nodes.subscribe();
        if !nodes.borrow_and_update().contains(&follower) {
            return;
        }

        let mut awaited = None;
        let mut late_at = Instant::now();
        while may_wait(append) {
            if append.leader_commit >= awaited {
                awaited = last_id(append);
                late_at = Instant::now() + LATE_AFTER;
            }

            let next = tokio::select! {
                biased;
                next = input.next() => next,
                _ = nodes.changed() => return,
                () = sleep_until(late_at), if append.leader_commit < awaited => {
                    self.hurry();
                    return;
                }
            };
            let Some(next) = next else { return };

            debug_assert_eq!((next.vote, next.prev_log_id), (append.vote, last_id(append)));
            append.entries.extend(next.entries);
            append.leader_commit = next.leader_commit;
        }
    }

    /// Delays a heartbeat to a lazy follower while the prompt ones confirm a barrier. Afterwards its lease excuses it.
    pub async fn await_barrier(&self, follower: NodeId, leases: &Mutex<Leases>) {
        let mut nodes = self.nodes.subscribe();
        let waiting = async {
            loop {
                // Register before checking, so that no notification is missed.
                let ended = self.barrier_ended.notified();
                let is_lazy = nodes.borrow_and_update().contains(&follower);
                if !is_lazy || !held(leases).is_proving {
                    return;
                }

                tokio::select! {
                    () = ended => {}
                    _ = nodes.changed() => {}
                }
            }
        };

        if timeout(LATE_AFTER, waiting).await.is_err() {
            self.hurry();
        }
    }
}

fn last_id(append: &Append) -> Option<LogId> {
    append.entries.last().map(|entry| entry.log_id)
}

/// Only proposals wait. Raft's own entries begin a term, test the voters or change them.
fn may_wait(append: &Append) -> bool {
    let sizes = append.entries.iter().map(|entry| match &entry.payload {
        Payload::Normal(proposal) => Some(proposal.0.len()),
        Payload::Blank | Payload::Membership(_) => None,
    });
    (1..HELD_ENTRIES_MAX).contains(&append.entries.len()) && sizes.sum::<Option<usize>>().is_some_and(|sum| sum < HELD_BYTES_MAX)
}

/// Releases the held entries, and chooses the lazy followers until the next pulse.
pub(super) fn on_pulse(replica: &Replica, times: &AnswerTimes, now: Instant) {
    // Choose under the lock, so that an outdated choice cannot undo a `hurry`.
    replica.lazy.nodes.send_if_modified(|nodes| {
        let former = std::mem::replace(nodes, choice::choose(replica, times, now));
        !former.is_empty()
    });
}

/// Gives the connected followers of a stopping node one pulse's time to store what is committed.
pub(crate) async fn flush(replica: Arc<Replica>) {
    replica.lazy.hurry();

    // A follower that was lazy until a moment ago may lack entries too.
    let members: Vec<u64> = replica.metrics.borrow_watched().replication.iter().flatten().map(|(node, _)| *node).collect();
    let followers: BTreeSet<NodeId> =
        members.into_iter().map(NodeId).filter(|node| replica.transport.is_connected(*node)).collect();

    // The metrics can report a commit later than its proposer learns of it, so wait for the whole log.
    let last = replica.last();
    let is_stored = |metrics: &RaftMetrics<Types>| {
        let mut matched = metrics.replication.iter().flatten();
        matched.all(|(node, matched)| *matched >= last || !followers.contains(&NodeId(*node)))
    };

    // A majority has the committed entries, so the next leader makes up for a failure.
    let _ = timeout(replica.timing.pulse(), replica.raft.metrics().wait_until(is_stored)).await;
}
