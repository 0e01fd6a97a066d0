//! What meta records about each node.

use crate::{Absence, Location, NodeRelays};

/// Meta's record of one node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NodeEntry {
    /// The `host:port` at which peers reach the node.
    pub peer: String,
    /// The node's membership state in the cluster.
    pub state: NodeState,
    /// The number of the node's newest incarnation; 0 if the node has never registered with meta.
    pub incarnation: u32,
    /// Whether the node's newest incarnation is live, as far as meta knows.
    pub lives: bool,
    /// Whether the node has finished draining, which ends its incarnation. Its process still runs, and its replicas still count
    /// toward majorities.
    pub drained: bool,
    /// Whether the node is handing over its work, and accepts no new work.
    pub draining: bool,
    /// The version of the node's program; empty if the node has never registered with meta.
    pub version: String,
    /// The addresses at which clients reach the node.
    pub clients: Vec<String>,
    /// The address of the node's HTTP listener for monitoring.
    pub http: Option<String>,
    /// Whether the node's invitation to the cluster can expire. False for the cluster's initial nodes.
    pub runs_out: bool,
    /// The highest feature level that the node supports; 0 if it reported none, or has never registered with meta.
    pub feature_level: u32,
    /// The node that this node replaces, if any. At the time of the invitation, the old node was down and had this node's
    /// address.
    pub succeeds: Option<u32>,
    /// The node's zone and machine.
    pub location: Location,
    /// `None` unless the node is in a long outage, or has just returned from one.
    pub absence: Option<Absence>,
    /// The node's relays for calls; `None` if it has reported no secret for them.
    pub relays: Option<NodeRelays>,
    /// Whether the node ran when its removal began. Nobody has then accepted the loss of data that only it has.
    pub awaits_copies: bool,
}

/// The membership state of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum NodeState {
    /// The node has an id and a certificate, but has never registered with meta.
    #[default]
    Invited,
    /// The node belongs to the cluster, whether it runs or not.
    Member,
    /// The node will be removed from the cluster once its replicas have moved to other nodes.
    Leaving,
}

impl NodeEntry {
    /// The entry of a node that is invited to the cluster. This invitation never expires.
    pub fn invited(peer: String) -> NodeEntry {
        NodeEntry { peer, ..NodeEntry::default() }
    }

    /// Whether the node may get replicas.
    pub(super) fn holds_replicas(&self) -> bool {
        self.state == NodeState::Member && self.incarnation != 0
    }

    /// Whether the node's process runs, as far as meta knows.
    pub fn runs(&self) -> bool {
        self.lives || self.drained
    }

    /// Whether the node takes clients, as far as meta knows.
    pub fn serves(&self) -> bool {
        self.lives && !self.draining
    }
}
