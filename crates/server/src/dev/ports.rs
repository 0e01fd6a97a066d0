//! Whether the ports of all nodes are free, before any of them starts.

use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use super::DevError;
use super::members::Place;

/// The purpose of the ports at which the nodes find each other.
const PEERS: &str = "the other nodes";

/// A port that cannot be used.
#[derive(Debug)]
pub struct Refused {
    address: SocketAddr,
    node: usize,
    purpose: &'static str,
    cause: io::Error,
}

/// Tries all ports, so that the error names all that are taken. `has_run` says that the nodes know each other's addresses from an
/// earlier start.
pub(super) fn check(places: &[Place], has_run: bool) -> Result<(), DevError> {
    let here = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let refused: Vec<Refused> = places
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
            Some(Refused { address, node, purpose, cause })
        })
        .collect();
    if refused.is_empty() { Ok(()) } else { Err(DevError::Ports { refused, has_run }) }
}

/// Names the ports, and says what to do.
pub(super) fn explain(refused: &[Refused], has_run: bool, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_str("nothing was started, because these ports cannot be used:")?;
    for Refused { address, node, purpose, cause } in refused {
        write!(f, "\n  {address}, node {node} for {purpose}: {cause}")?;
    }
    f.write_str(
        "\nEnd the programs that use them (`ss -ltnp` names them), or choose others: --port 6222, or --port 0 for free ones",
    )?;
    if has_run && refused.iter().any(|refused| refused.purpose == PEERS) {
        f.write_str("; the nodes of this directory look for each other at their old ports, so add --dir with a new directory")?;
    }
    Ok(())
}
