//! Queues proposals in the order in which they are submitted, and reports their outcomes.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::errors::{ClientWriteError, Fatal};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use tokio::sync::OwnedSemaphorePermit;

use super::pulse;
use super::replica::Replica;
use super::types::{LeaderId, Proposal, Types};
use crate::{GroupRefusal, Leadership, NodeId, NotCommitted};

/// The maximum bytes of a proposal. Four of this size fit into one message to a peer, including the overhead.
pub const PROPOSAL_BYTES_MAX: usize = 512 * 1024;

/// The maximum bytes of pending proposals per group. A proposal that would exceed it waits.
pub(crate) const IN_FLIGHT_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The bytes added to each proposal's size, so that `IN_FLIGHT_BYTES_MAX` also bounds the number of proposals.
const ENTRY_BYTES: usize = 256;

/// The timeout of a proposal. After a timeout the outcome is unknown: the unreachable nodes may or may not have stored the entry.
const OUTCOME_MAX: Duration = Duration::from_secs(5);

type Receiver = openraft::alias::OneshotReceiverOf<Types, ClientWriteResult<Types>>;

/// A queued proposal. Dropping it discards the outcome, but does not cancel the proposal.
#[must_use = "the outcome is not known until it is awaited"]
pub struct Proposed {
    outcome: Receiver,
    _weight: OwnedSemaphorePermit,
}

impl Proposed {
    /// Returns the entry's index once the entry is committed and handed to the application. Fails with `Unknown` after 5 s.
    pub async fn outcome(self) -> Result<u64, NotCommitted> {
        let unknown = || NotCommitted::Unknown(format!("no majority confirmed the entry within {} s", OUTCOME_MAX.as_secs()));
        tokio::time::timeout(OUTCOME_MAX, self.settled()).await.unwrap_or_else(|_| Err(unknown()))
    }

    /// Waits for the proposal's outcome without a timeout. For callers that detect a stalled group themselves.
    pub async fn settled(self) -> Result<u64, NotCommitted> {
        match self.outcome.await {
            Ok(Ok(written)) => Ok(written.log_id.index),
            Ok(Err(error)) => Err(not_committed(error)),
            Err(_) => Err(NotCommitted::Unknown("the group was stopped".to_owned())),
        }
    }
}

/// Queues `earlier` and then `last` as proposals. openraft refuses each if the current leadership is not `expected`.
pub(crate) async fn submit(
    replica: &Replica,
    expected: Leadership,
    earlier: Vec<Bytes>,
    last: Bytes,
) -> Result<Proposed, GroupRefusal> {
    let sizes = || earlier.iter().map(Bytes::len).chain([last.len()]);
    if let Some(bytes) = sizes().find(|bytes| *bytes > PROPOSAL_BYTES_MAX) {
        return Err(GroupRefusal::TooLong { bytes, max: PROPOSAL_BYTES_MAX });
    }
    let weight = sizes().map(|bytes| bytes + ENTRY_BYTES).sum::<usize>().min(IN_FLIGHT_BYTES_MAX) as u32;
    let weight = Arc::clone(&replica.in_flight).acquire_many_owned(weight).await.map_err(|_| GroupRefusal::stopped())?;
    pulse::wake(replica).await;
    let (responder, outcome) = ProgressResponder::complete_only();
    let leader = LeaderId { term: expected.term, node_id: expected.node.0 };
    let write = |bytes| replica.raft.write(Proposal(bytes)).with_leader(leader);
    let stopped = |fatal: Fatal<Types>| GroupRefusal::Stopped(fatal.to_string());
    for bytes in earlier {
        write(bytes).await.map_err(stopped)?;
    }
    write(last).responder(responder).await.map_err(stopped)?;
    Ok(Proposed { outcome, _weight: weight })
}

pub(crate) fn not_committed(error: ClientWriteError<Types>) -> NotCommitted {
    match error {
        // openraft returns this error only for entries that it did not append.
        ClientWriteError::ForwardToLeader(to) => GroupRefusal::NotLeader { leader: to.leader_id.map(NodeId) }.into(),
        ClientWriteError::LogEntryDiscarded(_) => NotCommitted::Unknown(
            "the leader changed while the entry was being replicated; it may or may not be committed".to_owned(),
        ),
        ClientWriteError::ChangeMembershipError(error) => GroupRefusal::Membership(error.to_string()).into(),
        ClientWriteError::PreconditionFailed(error) => GroupRefusal::Membership(error.to_string()).into(),
    }
}
