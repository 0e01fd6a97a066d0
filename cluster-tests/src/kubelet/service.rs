//! The clients' service. Each connection goes to one of the ready pods, by TLS. To the clients of the tests, which are on this
//! machine, it speaks without TLS.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::net::sockopt;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};

use super::namespace::HOST;
use crate::arena::flow::lock;
use crate::arena::side_ports;

/// How long a pod may take to accept a connection.
const ACCEPT_MAX: Duration = Duration::from_secs(3);

/// Clients ask for signs of life, and notice a lost machine after about this time.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The service, at a port of the machine.
pub struct ClientService {
    pub address: String,
    /// The certificates that clients trust.
    trusted: Mutex<RootCertStore>,
    /// The certificate that a pod has shown last.
    shown: Mutex<Vec<u8>>,
}

impl ClientService {
    /// Listens, and sends clients to this port of the pods.
    pub async fn open(endpoints: watch::Receiver<Vec<Ipv4Addr>>, port: u16) -> Result<Arc<ClientService>, String> {
        let listener = TcpListener::bind((HOST, 0)).await.map_err(|error| format!("the clients' service: {error}"))?;
        let address = listener.local_addr().map_err(|error| error.to_string())?.to_string();
        let service = Arc::new(ClientService { address, trusted: Mutex::new(RootCertStore::empty()), shown: Mutex::default() });
        let (serving, turn) = (service.clone(), AtomicUsize::new(0));
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let pods = endpoints.borrow().clone();
                // Without a ready pod the connection is refused. The client tries again.
                let Some(pod) = pods.get(turn.fetch_add(1, Ordering::Relaxed) % pods.len().max(1)).copied() else { continue };
                let serving = serving.clone();
                tokio::spawn(async move {
                    if let Ok(Ok(server)) = timeout(ACCEPT_MAX, serving.connect(pod, port)).await {
                        join(client, server).await;
                    }
                });
            }
        });
        Ok(service)
    }

    /// Clients trust this certificate from now on.
    pub fn trust(&self, certificate: &CertificateDer<'static>) -> Result<(), String> {
        let added = lock(&self.trusted).add(certificate.clone());
        added.map_err(|error| format!("the certificate: {error}"))
    }

    /// The certificate that a pod has shown last.
    pub fn shown(&self) -> Vec<u8> {
        lock(&self.shown).clone()
    }

    fn connector(&self) -> std::io::Result<TlsConnector> {
        side_ports::connector(lock(&self.trusted).clone()).map_err(std::io::Error::other)
    }

    async fn connect(&self, pod: Ipv4Addr, port: u16) -> std::io::Result<TlsStream<TcpStream>> {
        let stream = TcpStream::connect((pod, port)).await?;
        stream.set_nodelay(true)?;
        sockopt::set_socket_keepalive(&stream, true)?;
        sockopt::set_tcp_keepidle(&stream, SILENCE_MAX / 2)?;
        sockopt::set_tcp_keepintvl(&stream, SILENCE_MAX / 5)?;
        sockopt::set_tcp_user_timeout(&stream, u32::try_from(SILENCE_MAX.as_millis()).unwrap_or(u32::MAX))?;
        let name = ServerName::try_from("localhost").map_err(std::io::Error::other)?;
        let stream = self.connector()?.connect(name, stream).await?;
        let certificate = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first());
        *lock(&self.shown) = certificate.map(|first| first.to_vec()).unwrap_or_default();
        Ok(stream)
    }
}

/// Carries bytes both ways until the client has gone. If the server goes first, the client gets the rest of what it said.
async fn join(client: TcpStream, server: TlsStream<TcpStream>) {
    let (mut from_client, mut to_client) = client.into_split();
    let (mut from_server, mut to_server) = tokio::io::split(server);
    let down = async {
        // An error here is the end of the connection, as the client sees it.
        let _ = (copy(&mut from_server, &mut to_client).await, to_client.shutdown().await);
        std::future::pending::<()>().await;
    };
    let up = async {
        let mut bytes = vec![0; 16 * 1024];
        while let Ok(read @ 1..) = from_client.read(&mut bytes).await {
            // What a server that has gone does not take is lost, and the client notices by its end.
            let _ = (to_server.write_all(&bytes[..read]).await, to_server.flush().await);
        }
    };
    tokio::select! {
        () = down => {}
        () = up => {}
    }
}
