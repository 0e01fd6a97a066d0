//! A node with a cut link cannot see the whole cluster. It asks a *witness*: a node that reaches both ends.

use std::time::Duration;

use conclave_meta::scores::SYNC_MAX;
use conclave_node::peer_calls::call;
use conclave_raft::RaftNode;

use super::{ANSWER_MAX, StandingClient, wire};
use crate::admin::cluster::ClusterStatus;

/// The witness itself may wait for a node that is down.
const VIEW_MAX: Duration = ANSWER_MAX.saturating_mul(3);

/// The status as a witness sees it; `None` if none answers. `own` is this node's view.
pub async fn view(raft: &RaftNode, own: &ClusterStatus) -> Option<ClusterStatus> {
    let witness = own.choose_witness()?;
    let send = async |channel| StandingClient::new(channel).view(wire::ViewRequest {}).await;
    let reply = call(raft, witness, VIEW_MAX, send).await.ok()?;

    let status: ClusterStatus = serde_json::from_slice(&reply.status).ok()?;
    Some(ClusterStatus { told_by: own.told_by, witness: Some(witness), ..status })
}

/// Has `witness` test the disks of `nodes`, and returns those that hang; `None` if it does not answer.
pub async fn try_disks(raft: &RaftNode, witness: u32, nodes: Vec<u32>) -> Option<Vec<u32>> {
    let send = async move |channel| StandingClient::new(channel).try_disks(wire::TryDisksRequest { nodes }).await;
    let reply = call(raft, witness, SYNC_MAX + ANSWER_MAX, send).await.ok()?;
    Some(reply.hung)
}
