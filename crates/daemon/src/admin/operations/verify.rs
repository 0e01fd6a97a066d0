//! One poll of `conclave cluster verify`.

use conclave_node::Node;
use conclave_node::shards::inventory::{ScrubReply, ScrubRequest};
use conclave_node::storage::scrub::Unscrubbed;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation};

/// Makes all nodes with replicas scrub them, or asks how far they have come.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Verify {
    pub slow: bool,
    /// A node without a ticket begins a scrub.
    pub tickets: Vec<Ticket>,
}

/// The ticket from a node's last reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ticket {
    pub node: u32,
    pub ticket: u64,
}

#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NodeScrub {
    pub node: u32,
    pub reply: Result<ScrubReply, Unscrubbed>,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct Scrubs {
    pub nodes: Vec<NodeScrub>,
}

impl Operation for Verify {
    fn audit(&self) -> Audit {
        Audit::once(self.tickets.is_empty(), "verify all archives and files".to_owned())
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Scrubs> {
        let meta = context.node().cluster.meta().borrow().clone();
        let has_replica = |number: &u32| {
            (0..meta.topology().shards()).filter_map(|shard| meta.topology().placement(shard)).any(|at| at.has(*number))
        };
        let numbers: Vec<u32> = meta.topology().nodes().keys().copied().filter(has_replica).collect();
        if numbers.is_empty() {
            return Err(AdminError::unavailable("no shard has replicas yet; see `conclave cluster status`"));
        }

        let nodes = join_all(numbers.into_iter().map(|number| self.ask(context.node(), number))).await;
        Ok(Scrubs { nodes })
    }
}

impl Verify {
    async fn ask(&self, node: &Node, number: u32) -> NodeScrub {
        let ticket = self.tickets.iter().find(|held| held.node == number).map(|held| held.ticket);
        let request = ScrubRequest { ticket, slow: self.slow, ..ScrubRequest::default() };
        NodeScrub { node: number, reply: node.inventories.scrubber.ask(&node.cluster, number, request).await }
    }

    /// Takes the tickets for the next poll. A node that did not reply keeps its ticket.
    pub fn continue_after(&mut self, nodes: &[NodeScrub]) {
        for NodeScrub { node, reply } in nodes {
            let Ok(reply) = reply else { continue };
            self.tickets.retain(|held| held.node != *node);
            self.tickets.push(Ticket { node: *node, ticket: reply.ticket });
        }
    }
}
