//! The connection status of a peer, for operators and metrics.

use crate::NodeId;

/// A peer, as this node sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerStatus {
    /// The peer's id.
    pub node: NodeId,
    /// The peer's configured address, as `host:port`.
    pub address: String,
    /// The state of our connection to the peer.
    pub state: PeerState,
    /// The incarnation in the peer's latest accepted handshake. `None` if there was none since this node started.
    pub incarnation: Option<u64>,
}

/// The state of this node's outgoing connection to a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerState {
    /// The connection is up.
    Connected,
    /// A connection is being made, for the first time or because one has just broken.
    Connecting,
    /// One side rejected the other. The string says which side, why, and what to do.
    Refused(String),
    /// The peer cannot be reached, for the given reason. It may still be alive.
    Unreachable(String),
    /// The peer's process is proven dead.
    Dead,
}
