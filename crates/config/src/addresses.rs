//! The addresses that a node listens on.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

/// Where a node listens, with the ports that the system chose for 0.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Addresses {
    /// With STARTTLS.
    pub c2s: Vec<SocketAddr>,
    /// With TLS from the first byte.
    pub c2s_tls: Vec<SocketAddr>,
    /// With WebSocket. Nodes of earlier versions do not name any.
    #[serde(default)]
    pub websocket: Vec<SocketAddr>,
    /// Metrics and health.
    pub http: Vec<SocketAddr>,
    /// For other nodes.
    pub peer: Option<SocketAddr>,
}
