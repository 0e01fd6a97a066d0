//! Listening sockets on machines with and without IPv6.

pub mod descriptors;
pub mod forwarding;

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use conclave_config::Settings;
use rustix::net::sockopt::{ipv6_v6only, set_ipv6_v6only};
use tokio::net::{TcpListener, TcpSocket};
use tracing::{info, warn};

/// The length of the accept queue; the kernel caps it at `net.core.somaxconn`. When a node fails, all its clients reconnect to
/// the other nodes at once. If the queue overflows, a client loses a second before it retries.
const BACKLOG: u32 = 65_535;

/// The address families that a listener on `[::]` takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Families {
    /// IPv6 and IPv4, whatever `net.ipv6.bindv6only` says.
    Both,
    /// Only IPv6 where `net.ipv6.bindv6only` is 1, so that an IPv4 listener can have the same port.
    SystemDefault,
}

impl Families {
    /// Leaves IPv4 to another listener of the node, if one has this port.
    pub fn at(port: u16, settings: &Settings) -> Families {
        let all = configured(settings, settings.peer_listen);
        let is_shared = port != 0 && all.iter().any(|(_, other)| other.is_ipv4() && other.port() == port);
        if is_shared { Families::SystemDefault } else { Families::Both }
    }
}

/// All addresses on which the node listens, each with the name of its setting. `peer` is the one for other nodes.
pub fn configured(settings: &Settings, peer: Option<SocketAddr>) -> Vec<(&'static str, SocketAddr)> {
    let enter = settings.entering.as_ref().map(|entering| entering.address());
    let lists: [(_, &[SocketAddr]); 11] = [
        ("c2s", &settings.c2s),
        ("c2s_tls", &settings.c2s_tls),
        ("websocket", &settings.websocket.addresses),
        ("component_listen", &settings.component_listen),
        ("s2s", &settings.s2s),
        ("s2s_tls", &settings.s2s_tls),
        ("http", &settings.http),
        ("enter_listen", enter.as_slice()),
        ("peer_listen", peer.as_slice()),
        ("api", &settings.api),
        ("acme_listen", &settings.acme_listen),
    ];
    lists.into_iter().flat_map(|(key, list)| list.iter().map(move |address| (key, *address))).collect()
}

/// Whether `net.ipv6.bindv6only` is 1.
pub fn is_ipv6_only_by_default() -> bool {
    TcpSocket::new_v6().is_ok_and(|socket| ipv6_v6only(&socket) == Ok(true))
}

/// Listens on `address`. `[::]` includes IPv4, and falls back to `0.0.0.0` where IPv6 is disabled.
pub async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    listen_for(address, Families::Both).await
}

/// Like [`listen`], with a choice of what `[::]` includes.
pub async fn listen_for(address: SocketAddr, families: Families) -> io::Result<TcpListener> {
    let listening = bind(address, families);
    let cause = match listening {
        Err(cause) if address.is_ipv6() && address.ip().is_unspecified() => cause,
        listening => return listening,
    };

    if cause.kind() == io::ErrorKind::AddrInUse && families == Families::Both && is_ipv6_only_by_default() {
        let listener = bind(address, Families::SystemDefault)?;
        warn!("{address} takes only IPv6, because another listener has that port for IPv4");
        return Ok(listener);
    }
    if matches!(cause.kind(), io::ErrorKind::AddrInUse | io::ErrorKind::PermissionDenied) {
        return Err(cause);
    }

    let everywhere = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port());
    info!("this machine has no IPv6 ({cause}); listening on {everywhere}");
    // If IPv4 fails too, report the IPv6 error, which is more informative.
    bind(everywhere, families).map_err(|_| cause)
}

fn bind(address: SocketAddr, families: Families) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if address.is_ipv6() && families == Families::Both {
        set_ipv6_v6only(&socket, false)?;
    }

    // A restarted node must not wait for the connections of its previous process to time out.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The listen address for the advertised address `peer`. For a host name, that is the wildcard address.
pub fn listener_for(peer: &str) -> Option<SocketAddr> {
    let everywhere = || Some(SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), peer.rsplit_once(':')?.1.parse().ok()?));
    peer.parse().ok().or_else(everywhere)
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
