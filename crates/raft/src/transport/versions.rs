//! Which peers may connect although they run an older program.

use std::collections::BTreeSet;

use crate::NodeId;

/// A peer is *older* if its program serves at a lower feature level than this one.
#[derive(Debug, Clone, Default)]
pub struct Versions {
    /// The lowest feature level at which this program serves.
    pub level_min: u32,
    /// What happens when an older peer connects.
    pub older_peers: OlderPeers,
}

/// What a node does when it meets an older peer.
#[derive(Debug, Clone)]
pub enum OlderPeers {
    /// The node refuses these peers, which cannot read the cluster's log. It accepts all others.
    Refuse(BTreeSet<NodeId>),
    /// The node fails before it sends or takes any Raft message. The string tells the operator why, and what to do.
    Fail(String),
}

impl Default for OlderPeers {
    fn default() -> Self {
        OlderPeers::Refuse(BTreeSet::new())
    }
}
