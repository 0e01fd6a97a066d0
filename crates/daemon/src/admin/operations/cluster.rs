//! Operations on the whole cluster.

use clap::Args;
use conclave_meta::{ApiRight, MetaRequest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::in_time;
use super::refusals::{ask_meta, refused};
use super::removal::RemovalPlan;
use super::undrain::Undrain;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::work::Work;
use crate::admin::cluster::{ClusterStatus, Upgraded};
use crate::admin::cluster_of_node::cluster_status_now;
use crate::admin::{Accepted, AdminContext, AdminError, AdminResult, Audit, NewToken, Obeyed, Operation, Query};

#[derive(Serialize, Deserialize)]
pub struct GetClusterStatus {}

impl Query for GetClusterStatus {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<ClusterStatus> {
        in_time(context.target.membership().status()).await
    }
}

/// Creates the token with which a new node joins.
#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invite {
    /// The address at which other nodes will connect to the new one, such as 10.0.0.2:7400 or node2.example.org:7400
    #[arg(value_name = "HOST:PORT")]
    pub peer: String,
}

impl Operation for Invite {
    fn audit(&self) -> Audit {
        Audit::Always(format!("invite a node at {}", self.peer))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<NewToken> {
        Ok(NewToken { token: in_time(context.target.membership().invite(self.peer)).await? })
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

impl Operation for DrainNode {
    fn audit(&self) -> Audit {
        Audit::Always(format!("drain node {}", self.node))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Accepted> {
        in_time(context.target.membership().drain(self.node)).await.map(|()| Accepted {})
    }
}

/// Drains the node only if it could be stopped now. Meta checks again, so of simultaneous requests only one passes.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct DrainIfSafe(pub DrainNode);

impl Operation for DrainIfSafe {
    fn audit(&self) -> Audit {
        Audit::Always(format!("drain node {} if that is safe", self.0.node))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Accepted> {
        let local = context.node();
        let number = self.0.node;
        let request = MetaRequest::DrainIfOthersServe { node: number };
        let (changes, _) = local.cluster.meta().borrow().decide(&request).map_err(refused)?;
        if changes.is_empty() {
            return Ok(Accepted {});
        }

        let status = cluster_status_now(local).await;
        let reasons = status.against_stopping_after_trial(local, number).await;
        if !reasons.is_empty() {
            return Err(AdminError::conflict(format!("node {number} cannot be drained safely now: {}", reasons.join("; "))));
        }

        ask_meta(local, request).await.map(|_| Accepted {})
    }
}

/// Moves the replicas off a node, and then removes it from the cluster. The steps are in `removal.rs`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveNode {
    pub node: u32,
    /// Whether the operator has agreed that the cluster loses its fault tolerance.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_confirmed: bool,
}

impl RemoveNode {
    pub fn unconfirmed(node: u32) -> RemoveNode {
        RemoveNode { node, is_confirmed: false }
    }
}

impl Operation for RemoveNode {
    fn audit(&self) -> Audit {
        Audit::Always(format!("remove node {}", self.node))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Accepted> {
        self.begin(context.node(), false).await
    }
}

/// Also removes a node that is down, and may have the only copy of some data.
#[derive(Serialize, Deserialize)]
pub struct RemoveAcceptingLoss(pub RemoveNode);

impl Operation for RemoveAcceptingLoss {
    fn audit(&self) -> Audit {
        Audit::Always(format!("remove node {}, accepting a loss", self.0.node))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Accepted> {
        self.0.begin(context.node(), true).await
    }
}

#[derive(Serialize, Deserialize)]
pub struct PlanRemoval(pub RemoveNode);

impl Query for PlanRemoval {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<RemovalPlan> {
        self.0.plan(context.node()).await
    }
}

/// Raises the feature level to the highest that all nodes support.
#[derive(Serialize, Deserialize)]
pub struct Upgrade {}

impl Operation for Upgrade {
    fn audit(&self) -> Audit {
        Audit::Always("raise the feature level".to_owned())
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Upgraded> {
        in_time(context.target.membership().upgrade()).await
    }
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

impl Operation for RepairTime {
    fn audit(&self) -> Audit {
        let text = if self.accept_clocks { "accept the system clocks" } else { "repair the time of the shards" };
        Audit::Always(text.to_owned())
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        let node = context.node();
        Ok(Obeyed { text: in_time(node.probes.repair_time(&node.cluster, self.accept_clocks)).await? })
    }
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct NoFields {}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<NoFields>(Verb::Get, "/cluster", ApiRight::Cluster)
            .named("show_cluster", "cluster status", "Show the status of the cluster, its nodes and its shards")
            .does(|_| Work::Status)
            .documents::<ClusterStatus>(json!({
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
        Call::of::<DrainIfSafe>(Verb::Put, "/nodes/{node}/drain", ApiRight::Operate)
            .named("drain_node", "cluster drain", "Move the homes and clients off a node, if the other nodes can do without it")
            .gives_nothing()
            .fails(&[404, 409]),
        Call::of::<Undrain>(Verb::Delete, "/nodes/{node}/drain", ApiRight::Operate)
            .named("undrain_node", "cluster undrain", "End a drain; the node restarts itself, and serves again")
            .gives_nothing()
            .fails(&[404, 409]),
    ]
}
