//! The notification that a peer is proven dead.

use crate::NodeId;

/// The process of a peer is gone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Death {
    pub node: NodeId,
    /// The incarnation of the process that died.
    pub incarnation: u64,
}
