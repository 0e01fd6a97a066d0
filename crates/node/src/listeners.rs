//! Listening sockets on machines with and without IPv6.

pub mod descriptors;
pub mod forwarding;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::{TcpListener, TcpSocket};
use tracing::info;

/// The length of the accept queue; the kernel caps it at `net.core.somaxconn`. When a node fails, all its clients reconnect to
/// the other nodes at once. If the queue overflows, a client loses a second before it retries.
const BACKLOG: u32 = 65_535;

/// Listens on `address`. `[::]` includes IPv4, and falls back to `0.0.0.0` where IPv6 is disabled.
pub async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listening = bind(address);
    let cause = match listening {
        Err(cause) if address.is_ipv6() && address.ip().is_unspecified() => cause,
        listening => return listening,
    };
    if matches!(cause.kind(), io::ErrorKind::AddrInUse | io::ErrorKind::PermissionDenied) {
        return Err(cause);
    }
    let everywhere = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port());
    info!("this machine has no IPv6 ({cause}); listening on {everywhere}");
    // If IPv4 fails too, report the IPv6 error, which is more informative.
    bind(everywhere).map_err(|_| cause)
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // A restarted node must not wait for the connections of its previous process to time out.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::TcpStream;
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn hundreds_of_connections_can_wait_to_be_accepted() {
        let listener = listen((Ipv4Addr::LOCALHOST, 0).into()).await.unwrap();
        for number in 0..300 {
            let connected = TcpStream::connect_timeout(&listener.local_addr().unwrap(), Duration::from_secs(5));
            assert!(connected.is_ok(), "connection {number}: {connected:?}");
        }
    }
}
