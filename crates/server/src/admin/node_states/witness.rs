//! A node with a cut link cannot see the whole cluster. It asks a *witness*: a node that reaches both ends.

use std::time::Duration;

use conclave_cluster::scores::SYNC_MAX;
use conclave_raft::{NodeId, RaftNode};
use tokio::time::timeout;

use super::{ANSWER_MAX, StandingClient, wire};
use crate::admin::cluster::ClusterStatus;

/// The witness itself may wait for a node that is down.
const VIEW_MAX: Duration = ANSWER_MAX.saturating_mul(3);

/// The status as a witness sees it; `None` if none answers. `own` is this node's view.
pub async fn view(raft: &RaftNode, own: &ClusterStatus) -> Option<ClusterStatus> {
    let witness = own.choose_witness()?;
    let mut client = StandingClient::new(raft.channel(NodeId(witness.into()))?);
    let reply = timeout(VIEW_MAX, client.view(wire::ViewRequest {})).await.ok()?.ok()?;

    let status: ClusterStatus = serde_json::from_slice(&reply.get_ref().status).ok()?;
    Some(ClusterStatus { told_by: own.told_by, witness: Some(witness), ..status })
}

/// Has `witness` test the disks of `nodes`, and returns those that hang; `None` if it does not answer.
pub async fn try_disks(raft: &RaftNode, witness: u32, nodes: Vec<u32>) -> Option<Vec<u32>> {
    let mut client = StandingClient::new(raft.channel(NodeId(witness.into()))?);
    let reply = timeout(SYNC_MAX + ANSWER_MAX, client.try_disks(wire::TryDisksRequest { nodes })).await.ok()?.ok()?;
    Some(reply.into_inner().hung)
}
