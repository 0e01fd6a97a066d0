//! Learns the address of a caller behind a load balancer.

use std::io::ErrorKind;

use conclave_streams::client::RemoteEnd;
use conclave_streams::listener::HEADER_MAX;
use conclave_streams::proxy_protocol;
use conclave_streams::slots::ConnectionSlot;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tracing::{debug, warn};

/// Reads the PROXY header if `peer` is a load balancer, and counts `slot` for the address in it. `None` rejects the connection.
pub async fn client(stream: &mut TcpStream, peer: RemoteEnd, slot: &mut ConnectionSlot) -> Option<RemoteEnd> {
    let RemoteEnd::Behind(balancer) = peer else { return Some(peer) };

    let client = match timeout(HEADER_MAX, proxy_protocol::client(stream)).await {
        Ok(Ok(address)) => address.map_or(peer, RemoteEnd::At),
        Ok(Err(cause)) if cause.kind() == ErrorKind::InvalidData => {
            warn!(
                "connection to the HTTP API rejected: {cause}; turn the protocol on at {}, or remove that address from \
                 `api_proxy_protocol_from`",
                balancer.ip()
            );
            return None;
        }
        // A health check may connect and send nothing.
        Ok(Err(_)) | Err(_) => return None,
    };

    if slot.count_for(client.address()).is_err() {
        debug!(?client, "too many connections for the HTTP API; closing this one");
        return None;
    }
    Some(client)
}
