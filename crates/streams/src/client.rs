//! Where a connection comes from.

use std::net::{IpAddr, SocketAddr};

#[derive(Clone, Copy, Debug)]
pub enum RemoteEnd {
    /// The client's own address, from the socket, a PROXY header or `X-Forwarded-For`.
    At(SocketAddr),
    /// The address of a proxy that hides the client. All its clients share this address, so no limit per address applies.
    Behind(SocketAddr),
}

impl RemoteEnd {
    /// The client's own address, unless a proxy hides it.
    pub fn address(self) -> Option<IpAddr> {
        matches!(self, RemoteEnd::At(_)).then(|| self.peer())
    }

    /// The address of the client or of its proxy.
    pub(crate) fn peer(self) -> IpAddr {
        self.socket().ip().to_canonical()
    }

    pub(crate) fn socket(self) -> SocketAddr {
        let (RemoteEnd::At(socket) | RemoteEnd::Behind(socket)) = self;
        socket
    }
}

impl From<SocketAddr> for RemoteEnd {
    fn from(socket: SocketAddr) -> RemoteEnd {
        RemoteEnd::At(socket)
    }
}
