//! Checks that the ports of all nodes are free before any node starts.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use super::DevError;
use super::members::NodeLayout;

/// How error messages describe what a peer port is for.
const PEERS: &str = "the other nodes";

/// A port that cannot be bound.
#[derive(Debug)]
pub struct BindError {
    address: SocketAddr,
    node: usize,
    purpose: &'static str,
    cause: io::Error,
}

/// Checks that all ports can be bound. The error lists every port that is in use. `has_run` means that the cluster has run
/// before, so its peer ports are stored and cannot change.
pub(super) fn check(places: &[NodeLayout], has_run: bool) -> Result<(), DevError> {
    let here = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let refused: Vec<BindError> = places
        .iter()
        .flat_map(|place| {
            [
                (here(place.c2s), "clients, STARTTLS"),
                (here(place.c2s_tls), "clients, TLS"),
                (here(place.websocket), "clients, WebSocket"),
                (here(place.http), "metrics and health"),
                (place.peer, PEERS),
            ]
            .map(|(address, purpose)| (place.number, address, purpose))
        })
        .filter_map(|(node, address, purpose)| {
            let cause = TcpListener::bind(address).err()?;
            Some(BindError { address, node, purpose, cause })
        })
        .collect();
    if refused.is_empty() { Ok(()) } else { Err(DevError::Ports { refused, has_run }) }
}

/// Builds the error message: it lists the ports that cannot be bound, and says what the user can do.
pub(super) fn explain(refused: &[BindError], has_run: bool) -> String {
    let mut text = "no node was started, because these ports cannot be bound:".to_owned();
    for BindError { address, node, purpose, cause } in refused {
        text += &format!("\n  {address}, node {node} for {purpose}: {cause}");
    }
    text += "\nStop the programs that use them (`ss -ltnp` lists them), or choose other ports: --port 6222, or --port 0 for free ones";
    if has_run && refused.iter().any(|refused| refused.purpose == PEERS) {
        text += "; an existing cluster keeps its peer ports, so also pass --dir with a new directory";
    }
    text
}
