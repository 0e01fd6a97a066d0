//! The relays for calls. Each node reports those of its own settings, and names those of the whole cluster to its clients.
//!
//! A phone reads the list once for a session. That session can move to any node, and outlive the machine of its first relay.

use conclave_xmpp::external_services::IceServer;

use crate::{MetaChange, MetaRefusal, NodeEntry, Topology};

/// The most nodes whose relays a client is told. A call allocates at each relay, and three survive two failures.
const LISTED_NODES_MAX: usize = 3;

/// The STUN and TURN servers in one node's settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeRelays {
    /// The setting `turn_urls`.
    pub servers: Vec<IceServer>,
    /// A keyed hash of the node's secret. Its credentials work only at the relays of nodes with the same secret.
    pub secret_hash: u64,
    /// Whether a server has failed the node's last probe.
    pub is_failing: bool,
}

/// The STUN and TURN servers for the clients of one node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OfferedRelays {
    /// What a client gets that asks for the list.
    pub listed: Vec<IceServer>,
    /// The servers for which a client gets credentials. Another node, or an earlier list, may have named any of them.
    pub known: Vec<IceServer>,
}

impl Topology {
    /// What `node` offers to its clients. `own` is its setting `turn_urls`, which meta may not have yet.
    pub fn offered_relays(&self, node: u32, own: &[IceServer]) -> OfferedRelays {
        let Some(reported) = self.nodes.get(&node).and_then(|entry| entry.relays.as_ref()) else {
            return OfferedRelays { listed: own.to_vec(), known: own.to_vec() };
        };

        let mut all = vec![own];
        let mut working = if reported.is_failing { Vec::new() } else { vec![own] };

        // Each node begins with its successors, so that a large cluster uses all its relays.
        for (_, entry) in self.nodes.range(node..).skip(1).chain(self.nodes.range(..node)) {
            let Some(other) = entry.relays.as_ref().filter(|other| other.secret_hash == reported.secret_hash) else { continue };
            all.push(&other.servers);
            if entry.runs() && !other.is_failing {
                working.push(&other.servers);
            }
        }

        // Some clients use only one relay, so the list omits the dead ones. If all seem dead, the probes may be wrong.
        let mut listed = merged(&working, LISTED_NODES_MAX);
        if listed.is_empty() {
            listed = merged(&all, LISTED_NODES_MAX);
        }

        let known = merged(&all, all.len());
        debug_assert!(listed.iter().all(|server| known.contains(server)));
        OfferedRelays { listed, known }
    }

    pub(crate) fn report_relays(&self, node: u32, relays: &Option<NodeRelays>) -> Result<Vec<MetaChange>, MetaRefusal> {
        let entry = self.nodes.get(&node).ok_or(MetaRefusal::NoSuchNode(node))?;
        if entry.relays == *relays {
            return Ok(Vec::new());
        }
        Ok(vec![MetaChange::Node(node, NodeEntry { relays: relays.clone(), ..entry.clone() })])
    }
}

/// The servers of the first `count` lists that have any, without duplicates.
fn merged(lists: &[&[IceServer]], count: usize) -> Vec<IceServer> {
    let mut servers = Vec::new();
    for server in lists.iter().copied().filter(|list| !list.is_empty()).take(count).flatten() {
        if !servers.contains(server) {
            servers.push(server.clone());
        }
    }
    servers
}
