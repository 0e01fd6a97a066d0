//! Operations on the whole cluster.

use clap::Args;
use conclave_cluster::meta::{ApiRight, MetaRequest};
use conclave_node::Node;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::in_time;
use super::refusals::{ask_meta, conflict, refused};
use super::undrain::Undrain;
use crate::admin::cluster::{ClusterStatus, Membership};
use crate::admin::cluster_of_node::cluster_status_now;
use crate::admin::{AdminRequest, AdminResponse, AdminResult};
use crate::http::api::calls::{Call, Verb};

/// Creates the token with which a new node joins.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invite {
    /// The address at which other nodes will connect to the new one, such as 10.0.0.2:7400 or node2.example.org:7400
    #[arg(value_name = "HOST:PORT")]
    pub peer: String,
}

impl Invite {
    pub(crate) async fn run(self, membership: &dyn Membership) -> AdminResult {
        Ok(AdminResponse::Invited { token: in_time(membership.invite(self.peer)).await? })
    }
}

/// Moves leadership and clients off a node.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrainNode {
    /// The node number
    #[schemars(extend("example" = 2))]
    pub node: u32,
}

impl DrainNode {
    pub(crate) async fn run(self, membership: &dyn Membership) -> AdminResult {
        in_time(membership.drain(self.node)).await.map(|()| AdminResponse::Decided)
    }

    /// Drains the node only if it could be stopped now. Meta checks again, so of simultaneous requests only one passes.
    pub(crate) async fn run_if_safe(self, local: &Node) -> AdminResult {
        let number = self.node;
        let request = MetaRequest::DrainIfOthersServe { node: number };
        let (changes, _) = local.cluster.meta().borrow().decide(&request).map_err(refused)?;
        if changes.is_empty() {
            return Ok(AdminResponse::Decided);
        }

        let status = cluster_status_now(local).await;
        let reasons = status.against_stopping_after_trial(local, number).await;
        if !reasons.is_empty() {
            return Err(conflict(format!("node {number} cannot be drained safely now: {}", reasons.join("; "))));
        }

        ask_meta(local, request).await.map(|_| AdminResponse::Decided)
    }
}

/// Moves the replicas off a node, and then removes it from the cluster. The handlers are in `removal.rs`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveNode {
    pub node: u32,
}

/// Resets the time of the shards that are ahead of the system clocks.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepairTime {
    /// Instead, make all nodes trust their system clocks, after a jump or a downtime. Check the clocks first: archived
    /// messages expire by the accepted time
    #[arg(long)]
    pub accept_clocks: bool,
}

impl RepairTime {
    pub(crate) async fn run(self, node: &Node) -> AdminResult {
        Ok(AdminResponse::Obeyed { text: in_time(node.probes.repair_time(&node.cluster, self.accept_clocks)).await? })
    }
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NoFields {}

pub(crate) fn calls() -> Vec<Call> {
    let undrain = |DrainNode { node }| AdminRequest::Undrain(Undrain { node, force: false });
    vec![
        Call::new(Verb::Get, "/cluster", ApiRight::Cluster, |NoFields {}| AdminRequest::ClusterStatus)
            .named("show_cluster", "cluster status", "Show the status of the cluster, its nodes and its shards")
            .gives::<ClusterStatus>(json!({
                "cluster": "conclave-3f9a", "told_by": 1, "feature_level": 1, "health": "healthy",
                "reasons": [], "warnings": [], "may_stop": [1],
                "nodes": [{
                    "node": 1, "stands": "serving", "version": "0.1.0", "feature_level": 3, "incarnation": 1,
                    "peer": "10.0.0.1:7400",
                }],
                "groups": [{
                    "shard": 0, "leader": 1, "preferred": 1, "voters": [1], "learners": [], "committed": 9, "applied": 9,
                    "behind": [],
                }],
            }))
            .fails(&[]),
        Call::new(Verb::Put, "/nodes/{node}/drain", ApiRight::Operate, AdminRequest::DrainIfSafe)
            .named("drain_node", "cluster drain", "Move the homes and clients off a node, if the other nodes can do without it")
            .fails(&[404, 409]),
        Call::new(Verb::Delete, "/nodes/{node}/drain", ApiRight::Operate, undrain)
            .named("undrain_node", "cluster undrain", "End a drain; the node restarts itself, and serves again")
            .fails(&[404, 409]),
    ]
}
