//! A listening port that can close and open again, so that clients try another node's address meanwhile.

use std::future::pending;
use std::io;
use std::net::SocketAddr;

use conclave_node::listeners::{self, Families};
use futures_util::future::Either;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Which clients a node with `close_when_unready` serves at the moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Admission {
    All,
    /// The ports are closed, but open streams go on.
    #[default]
    Connected,
    /// The ports are closed, and the node disconnects its clients.
    Nobody,
}

pub struct Port {
    address: SocketAddr,
    families: Families,
    /// `None` while the port is closed.
    listener: Option<TcpListener>,
    /// Keeps other programs from taking the closed port.
    reservation: Option<Socket>,
    /// `None` if the port is always open.
    admission: Option<watch::Receiver<Admission>>,
}

impl Port {
    /// With an `admission`, the port is closed until [`Port::accept`] finds that all clients are admitted.
    pub async fn bind(
        address: SocketAddr,
        families: Families,
        admission: Option<watch::Receiver<Admission>>,
    ) -> io::Result<Port> {
        let listener = listeners::listen_for(address, families).await?;
        let mut port = Port { address: listener.local_addr()?, families, listener: Some(listener), reservation: None, admission };

        if port.admission.is_some() {
            port.close()?;
        }
        Ok(port)
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn admission(&self) -> Option<watch::Receiver<Admission>> {
        self.admission.clone()
    }

    /// Waits for the next connection, and opens or closes the port meanwhile. The caller may retry after any error.
    pub async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        let Some(mut admission) = self.admission() else { return self.open().await?.accept().await };

        loop {
            if self.listener.is_none() {
                until(&mut admission, |now| *now == Admission::All).await;
            }

            let listener = self.open().await?;
            tokio::select! {
                accepted = listener.accept() => return accepted,
                () = until(&mut admission, |now| *now != Admission::All) => {}
            }
            self.close()?;
        }
    }

    async fn open(&mut self) -> io::Result<&TcpListener> {
        self.reservation = None;
        let listener = match self.listener.take() {
            Some(listener) => listener,
            None => listeners::listen_for(self.address, self.families).await?,
        };
        Ok(self.listener.insert(listener))
    }

    /// The kernel refuses connections to a socket that is bound but does not listen.
    fn close(&mut self) -> io::Result<()> {
        let only_v6 = self.listener.take().and_then(|listener| SockRef::from(&listener).only_v6().ok());

        let socket = Socket::new(Domain::for_address(self.address), Type::STREAM, None)?;
        if let Some(only_v6) = only_v6 {
            socket.set_only_v6(only_v6)?;
        }

        // The option lets this socket bind beside the port's open connections. If it stayed on, others could listen here.
        socket.set_reuse_address(true)?;
        socket.bind(&self.address.into())?;
        socket.set_reuse_address(false)?;

        self.reservation = Some(socket);
        Ok(())
    }
}

/// Returns when the node must disconnect its clients. Every connection holds this future, so it is small.
pub(crate) fn disconnection(admission: Option<watch::Receiver<Admission>>) -> impl Future<Output = ()> + Unpin {
    let Some(mut admission) = admission else { return Either::Left(pending()) };
    Either::Right(Box::pin(async move { until(&mut admission, |now| *now == Admission::Nobody).await }))
}

async fn until(admission: &mut watch::Receiver<Admission>, is_awaited: fn(&Admission) -> bool) {
    // The sender ends only when the node drains or stops, which closes ports and streams in its own order.
    let has_ended = admission.wait_for(is_awaited).await.is_err();
    if has_ended {
        pending::<()>().await;
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use conclave_testkit::loopback::own_address;
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_closed_port_refuses_connections_and_stays_reserved() {
        let admission = watch::Sender::new(Admission::Connected);
        let address = own_address();
        let mut port = Port::bind(address, Families::Both, Some(admission.subscribe())).await.unwrap();

        let mut connections = Vec::new();
        for _ in 0..2 {
            assert_eq!(TcpStream::connect(address).await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
            assert_eq!(listeners::listen(address).await.unwrap_err().kind(), io::ErrorKind::AddrInUse);

            admission.send_replace(Admission::All);
            assert!(port.accept().now_or_never().is_none());
            connections.push(TcpStream::connect(address).await.unwrap());
            connections.push(port.accept().await.unwrap().0);

            admission.send_replace(Admission::Connected);
            assert!(port.accept().now_or_never().is_none());
        }
    }
}
