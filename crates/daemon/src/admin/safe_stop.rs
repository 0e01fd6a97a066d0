//! Decides whether a node can be stopped safely, and drains the node once that is safe.
//!
//! Each of its groups must keep a quorum of whole replicas with working disks and links. Meta lets only one node drain at a time.

use std::sync::atomic::Ordering;

use conclave_meta::{MetaRefusal, MetaRequest};
use conclave_node::Node;
use conclave_node::membership::MetaError;
use conclave_node::shards::probes::Probes;
use serde::{Deserialize, Serialize};

use super::cluster::{ClusterStatus, NodeStands};
use super::cluster_of_node::cluster_status_now;
use super::node_states::witness;
use super::{Accepted, AdminContext, AdminError, AdminResult, Audit, Obeyed, Operation, Query, changes};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CanStop {
    pub node: u32,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct StopVerdict {
    /// Why the node cannot be stopped; empty if it can.
    pub reasons: Vec<String>,
}

impl Query for CanStop {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<StopVerdict> {
        let status = cluster_status_now(context.node()).await;
        Ok(StopVerdict { reasons: status.against_stopping_after_trial(context.node(), self.node).await })
    }
}

/// Tests the disks that the stop of the node `stopping` relies on, and returns a reason for each that hangs.
async fn try_other_disks(node: &Node, status: &ClusterStatus, stopping: u32) -> Vec<String> {
    let serving = status.nodes.iter().filter(|line| line.serves()).map(|line| line.node);
    let relied_on: Vec<u32> = serving.filter(|other| *other != stopping && !status.is_disk_stalled(*other)).collect();

    let hung = match status.witness {
        None => Probes::try_disks(&node.cluster, &relied_on).await,
        Some(witness) => match witness::try_disks(node.cluster.raft(), witness, relied_on).await {
            Some(hung) => hung,
            None => return vec![format!("node {witness} has not answered the request to test the disks")],
        },
    };
    hung.iter().map(|other| format!("the disk of node {other} has not finished a trial sync")).collect()
}

/// Whether meta has no leader. The leader may only be behind a link that has just been cut, so a witness can object.
async fn is_meta_down(node: &Node, status: &ClusterStatus) -> bool {
    if status.is_meta_led() {
        return false;
    }

    match witness::view(node.cluster.raft(), status).await {
        Some(view) => !view.is_meta_led(),
        None => node.cluster.score_verdict().cut.is_empty(),
    }
}

/// Sets how long a draining node fails `/readyz` before it disconnects its clients.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Linger {
    pub seconds: u32,
}

impl Operation for Linger {
    fn audit(&self) -> Audit {
        // It changes only the running process.
        Audit::Never
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Obeyed> {
        let seconds = self.seconds;
        context.node().linger_seconds.store(seconds, Ordering::Relaxed);
        Ok(Obeyed { text: format!("clients stay connected for {seconds} s after this node starts to drain") })
    }
}

/// Tells the local node why a command waits to stop `node`. No reasons mean that the wait is over.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StopWaits {
    pub node: u32,
    pub reasons: Vec<String>,
}

impl Operation for StopWaits {
    fn audit(&self) -> Audit {
        // It changes only the running process.
        Audit::Never
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Accepted> {
        let text = format!("the stop of node {} waits, and forcing it is not safe: {}", self.node, self.reasons.join("; "));
        context.node().stop_wait.set(&context.node().metrics.alarms, (!self.reasons.is_empty()).then_some(text));
        Ok(Accepted {})
    }
}

/// The request to drain a node, provided that the other nodes can do without it. If they cannot yet, the response says why, and
/// the CLI sends the request again every second.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrainWhenSafe {
    pub node: u32,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct Drains {
    /// Why the drain cannot begin yet.
    pub waits: Vec<String>,
    /// Whether the node has no clients left.
    pub is_done: bool,
}

impl Operation for DrainWhenSafe {
    fn audit(&self) -> Audit {
        // The command repeats its request, so the handler records the drain when it begins.
        Audit::Never
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Drains> {
        let node = context.node();
        let (number, status) = (self.node, cluster_status_now(node).await);
        let is_us = node.cluster.me().borrow().node == number;
        let line = status.nodes.iter().find(|line| line.node == number);
        let is_over = line.is_some_and(|line| matches!(line.stands, NodeStands::Drained | NodeStands::Down));
        let is_done = is_over || is_us && node.streams_ended.initialized();
        if is_done {
            return Ok(Drains { waits: Vec::new(), is_done });
        }

        let mut reasons = status.worth_waiting_for(number);
        if reasons.is_empty() && line.is_some_and(|line| line.stands != NodeStands::Draining) {
            reasons = try_other_disks(node, &status, number).await;
        }
        // A node with a hung disk takes its turn in meta, but never applies the decision to drain it.
        let cannot_drain = reasons.is_empty() && status.is_disk_stalled(number);

        let request = MetaRequest::DrainWhenSafe { node: number, is_safe: reasons.is_empty(), leaving: Vec::new() };

        // The command repeats its request until the drain is over.
        let is_repeat = node.cluster.meta().borrow().topology().nodes().get(&number).is_some_and(|entry| entry.draining);
        let decided = node.cluster.ask(request).await;
        if decided.is_ok() && !is_repeat {
            changes::record(node, &format!("drain node {number} when that is safe"));
        }

        match decided {
            Err(MetaError::Late { .. }) if is_us && cannot_drain => Ok(Drains { waits: Vec::new(), is_done: true }),
            Ok(_) => Ok(Drains { waits: Vec::new(), is_done: cannot_drain }),
            Err(MetaError::Refused(refusal @ MetaRefusal::Away { .. })) => {
                let waits = if reasons.is_empty() { vec![refusal.to_string()] } else { reasons };
                Ok(Drains { waits, is_done })
            }
            // This node is asked to drain itself, but cannot reach a meta leader. Perhaps the whole cluster is shutting down. A
            // node without a quorum serves nothing, so report it as drained.
            Err(MetaError::Late { .. }) if is_us && is_meta_down(node, &status).await => {
                Ok(Drains { waits: Vec::new(), is_done: true })
            }
            // Meta did not confirm in time. Tell the CLI to retry, which is safe. An error would end the command, and its caller
            // (such as Kubernetes) might then stop the node while the cluster is unstable.
            Err(error @ MetaError::Late { .. }) => Ok(Drains { waits: vec![error.to_string()], is_done }),
            Err(error) => Err(AdminError::unavailable(error.to_string())),
        }
    }
}

impl ClusterStatus {
    /// Like [`ClusterStatus::against_stopping`], but `local` also tests the disks of the nodes that stay.
    pub(crate) async fn against_stopping_after_trial(&self, local: &Node, node: u32) -> Vec<String> {
        let reasons = self.against_stopping(node);
        if reasons.is_empty() { try_other_disks(local, self, node).await } else { reasons }
    }

    /// Whether meta has a leader.
    fn is_meta_led(&self) -> bool {
        self.groups.iter().any(|group| group.shard.is_none() && group.is_led())
    }
}
