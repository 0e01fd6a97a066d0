//! The reasons for rejecting a handshake. Both nodes log the message.

use crate::NodeId;

/// Why a handshake is rejected. Each text names the node, what is wrong, and what the operator can do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error("invalid handshake: {0}. The peer is not a Conclave node, or runs an incompatible version.")]
    Malformed(String),
    #[error("node {node} uses peer protocol version {theirs}, but this node uses {ours}: run compatible versions on both")]
    Protocol { node: NodeId, theirs: u32, ours: u32 },
    #[error(
        "node {node} belongs to cluster {theirs:?}, but this node belongs to {ours:?}: correct the address or the cluster \
         name in the settings"
    )]
    Cluster { node: NodeId, theirs: String, ours: String },
    #[error("node {node} tried to connect to node {to}, but reached node {us}: correct the address of node {to}")]
    NotUs { node: NodeId, to: NodeId, us: NodeId },
    #[error("node {node} answered at the address of node {dialled}: correct the address of node {dialled}")]
    OtherNode { node: NodeId, dialled: NodeId },
    #[error("the peer claims to be node {node}, but its certificate is not valid for {name}: give it that node's certificate")]
    Certificate { node: NodeId, name: String },
    #[error(
        "node {0} is not a known member yet: if it was invited, it is accepted as soon as this node learns of the invitation"
    )]
    NotAMember(NodeId),
    #[error(
        "node {0} was removed from this cluster, or its invitation has expired: shut it down, and keep its directory until \
         the cluster is healthy. The machine can join again under a new id."
    )]
    Removed(NodeId),
    #[error(
        "node {node} restarted with an empty or different data directory (storage {theirs} instead of {ours}), so its vote \
         is lost. Start it as a new node under a new id; if it has just joined, its token was already used for another \
         directory."
    )]
    Storage { node: NodeId, theirs: String, ours: String },
    #[error(
        "node {node} restarted with an old copy of its data directory (incarnation {theirs}, but {ours} was already seen), \
         so its later votes are lost. Start it as a new node under a new id."
    )]
    Incarnation { node: NodeId, theirs: u64, ours: u64 },
    #[error(
        "node {node} runs from a copy of its data directory (two processes with incarnation {incarnation} were seen). Keep \
         the original, and start the copy as a new node under a new id."
    )]
    Life { node: NodeId, incarnation: u64 },
    #[error(
        "node {node} restarted with a truncated log (its last frame is {theirs}, but it acknowledged {ours}): an old copy \
         was restored, or the disk lost writes. Start it as a new node under a new id."
    )]
    Synced { node: NodeId, theirs: u64, ours: u64 },
    #[error(
        "node {node} restarted with a truncated log (incarnation {incarnation} began at frame {opened_at}, but it acknowledged \
         {acknowledged} before): an old copy was restored, or the disk lost writes. Start it as a new node under a new id."
    )]
    Opened { node: NodeId, incarnation: u64, opened_at: u64, acknowledged: u64 },
    #[error(
        "another process is connected as node {0}: after a restart, that ends within seconds. If this is a clone of a running \
         node, stop it; to rehearse, restore a backup instead"
    )]
    Duplicate(NodeId),
    #[error(
        "node {0} has missed a raise of the cluster's feature level, and does not run the version of the other nodes: start \
         it with that version"
    )]
    Outdated(NodeId),
    #[error("node {us} runs a newer version than node {node}, and cannot serve at this cluster's feature level; it exits")]
    Older { node: NodeId, us: NodeId },
    #[error("node {0} is shutting down")]
    Stopping(NodeId),
}

impl Refusal {
    /// Whether the rejection is permanent: the rejected node was removed from the cluster, or has lost data that it had stored.
    pub fn unfit(&self) -> bool {
        matches!(self, Self::Removed(_)) || self.lost_data()
    }

    /// Whether the rejected node lacks data that it had stored.
    pub fn lost_data(&self) -> bool {
        matches!(
            self,
            Self::Storage { .. } | Self::Incarnation { .. } | Self::Life { .. } | Self::Synced { .. } | Self::Opened { .. }
        )
    }
}

/// Whether a permanent rejection is that of an old copy. Peers of all versions tell this only by these words.
///
/// The other permanent rejections need no mark in the directory, because no restart changes the node's id or its storage id.
pub(crate) fn says_old_copy(reason: &str) -> bool {
    reason.contains("copy of its data directory") || reason.contains("restarted with a truncated log")
}
