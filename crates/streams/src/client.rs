//! Where a connection comes from.

use std::net::{IpAddr, SocketAddr};

/// The other end of a connection.
#[derive(Clone, Copy, Debug)]
pub enum Client {
    /// The socket or a PROXY header names the client.
    At(SocketAddr),
    /// Only the proxy is known. All its clients share its address, so no limit per address applies.
    Behind(SocketAddr),
}

impl Client {
    /// The client's own address, unless a proxy hides it.
    pub(crate) fn address(self) -> Option<IpAddr> {
        matches!(self, Client::At(_)).then(|| self.peer())
    }

    /// The address of the client or of its proxy.
    pub(crate) fn peer(self) -> IpAddr {
        self.socket().ip().to_canonical()
    }

    pub(crate) fn socket(self) -> SocketAddr {
        let (Client::At(socket) | Client::Behind(socket)) = self;
        socket
    }
}

impl From<SocketAddr> for Client {
    fn from(socket: SocketAddr) -> Client {
        Client::At(socket)
    }
}
