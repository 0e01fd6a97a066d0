//! Read barriers (ReadIndex). All callers that are waiting share one round of heartbeats.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::errors::{LinearizableReadError, RaftError};
use openraft::{LinearizerOption, ReadPolicy};
use tokio::sync::{mpsc, oneshot};

use super::lazy::LazyFollowers;
use super::leases::Leases;
use super::types::{Raft, Types};
use crate::node::held;
use crate::tasks;
use crate::{GroupRefusal, NodeId, Timing};

/// The maximum number of queued barriers; further callers wait for a free slot.
const WAITING_MAX: usize = 4096;

/// The timeout for a majority to confirm a barrier. After it, the barrier fails.
const ROUND_MAX: Duration = Duration::from_secs(5);

type Asked = oneshot::Sender<Result<u64, GroupRefusal>>;

/// A handle to the task that confirms barriers by sending rounds of heartbeats.
pub(crate) struct Barrier(mpsc::Sender<Asked>);

impl Barrier {
    /// Spawns the task that confirms barriers. The task ends when the returned `Barrier` is dropped.
    pub fn start(raft: Raft, leases: Arc<Mutex<Leases>>, lazy: Arc<LazyFollowers>, timing: Timing) -> Self {
        let (asked, mut waiting) = mpsc::channel::<Asked>(WAITING_MAX);
        tasks::spawn(async move {
            let mut batch = Vec::new();
            // A round of heartbeats confirms only the barriers that were requested before the round began.
            while waiting.recv_many(&mut batch, WAITING_MAX).await > 0 {
                held(&leases).is_proving = true;
                let outcome = round(&raft, timing).await;
                held(&leases).is_proving = false;
                lazy.barrier_ended.notify_waiters();
                for asked in batch.drain(..) {
                    let _ = asked.send(outcome.clone());
                }
            }
        });
        Self(asked)
    }

    /// Waits until a majority confirms a round of heartbeats that began after this call. Returns the read index; this replica has
    /// applied the log up to it.
    pub async fn pass(&self) -> Result<u64, GroupRefusal> {
        let (asked, outcome) = oneshot::channel();
        self.0.send(asked).await.map_err(|_| GroupRefusal::stopped())?;
        outcome.await.map_err(|_| GroupRefusal::stopped())?
    }
}

async fn round(raft: &Raft, timing: Timing) -> Result<u64, GroupRefusal> {
    // Allow time for two heartbeats. A follower gets one at a time, so this barrier's heartbeat may wait behind an earlier one.
    let read_index = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(2 * timing.election_min);
    match tokio::time::timeout(ROUND_MAX, raft.ensure_linearizable(read_index)).await {
        Ok(Ok(read)) => Ok(read.index()),
        Ok(Err(error)) => Err(refusal(error)),
        Err(_) => Err(GroupRefusal::NoMajority),
    }
}

fn refusal(error: RaftError<Types, LinearizableReadError<Types>>) -> GroupRefusal {
    match error {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(to)) => {
            GroupRefusal::NotLeader { leader: to.leader_id.map(NodeId) }
        }
        RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => GroupRefusal::NoMajority,
        RaftError::Fatal(fatal) => GroupRefusal::Stopped(fatal.to_string()),
    }
}
