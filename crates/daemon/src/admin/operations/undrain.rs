//! Ends a drain by making the node restart itself. The restart is needed because a drain ends the node's incarnation and closes
//! its listeners. The request is not persisted.

use clap::Args;
use conclave_meta::MetaRefusal;
use conclave_node::Node;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::refusals::refused;
use crate::admin::cluster_of_node::cluster_status_now;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, node_states};
use crate::restart;

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
// Without this, clap would add an argument group `Undrain`, and the command already has a group of that name.
#[group(skip)]
pub struct Undrain {
    /// The node number
    #[schemars(extend("example" = 2))]
    pub node: u32,
    /// Also if some shards have no quorum until the node is back
    #[arg(long)]
    #[serde(default)]
    #[schemars(skip)]
    pub force: bool,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct Undrains {
    /// The incarnation number that the restart will end; `None` if the node was not drained.
    pub ending: Option<u32>,
}

impl Operation for Undrain {
    fn audit(&self) -> Audit {
        Audit::Always(format!("undrain node {}", self.node))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Undrains> {
        let Undrain { node: number, force } = self;
        let node = context.node();
        let entry = node.cluster.meta().borrow().topology().nodes().get(&number).cloned();
        let entry = entry.ok_or_else(|| refused(MetaRefusal::NoSuchNode(number)))?;
        if !node.cluster.meta().borrow().topology().may_serve_again(number) {
            return Err(AdminError::conflict(format!(
                "node {number} is being removed, which cannot be undone; add a new node instead"
            )));
        }
        if !entry.runs() {
            return Err(AdminError::conflict(format!("node {number} is not running; start it, which also ends a drain")));
        }
        if !entry.draining {
            return Ok(Undrains { ending: None });
        }
        if !force && let Some(groups) = cluster_status_now(node).await.paused_by_restart(number) {
            return Err(AdminError::conflict(format!(
                "node {number} has to restart, and {groups} would have no quorum until it is back; start the missing nodes \
                 first, or accept the pause with --force"
            )));
        }
        if node.cluster.me().borrow().node == number {
            obey(node, entry.incarnation).map_err(AdminError::unavailable)?;
        } else {
            node_states::undrain(node.cluster.raft(), number, entry.incarnation).await.map_err(AdminError::unavailable)?;
        }
        Ok(Undrains { ending: Some(entry.incarnation) })
    }
}

/// Restarts this node, unless its incarnation is already newer than `incarnation`.
pub(crate) fn obey(node: &Node, incarnation: u32) -> Result<(), String> {
    let me = *node.cluster.me().borrow();
    if me.number <= incarnation {
        restart::check().map_err(|why| format!("node {} stays drained, because it could not start again: {why}", me.node))?;
        node.restart.cancel();
    }
    Ok(())
}
