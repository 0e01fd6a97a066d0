//! The accept loop of all HTTP listeners, and a small HTTP/1.1 server without TLS that serves one request per connection.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use conclave_config::Network;
use conclave_node::tasks;
use conclave_streams::client::RemoteEnd;
use conclave_streams::slots::{ConnectionSlot, ConnectionSlots};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

/// The maximum number of open HTTP connections, in total and per IP address. Further connections are closed. The limit per
/// address keeps one client from locking out health checks.
const CONNECTIONS_MAX: usize = 64;
pub(super) const CONNECTIONS_PER_ADDRESS_MAX: usize = 32;

/// The maximum number of open connections of a public listener. One address alone cannot reach it.
const PUBLIC_CONNECTIONS_MAX: usize = 4 * CONNECTIONS_PER_ADDRESS_MAX;

/// The timeout for a request and its response together.
pub(super) const CONNECTION_MAX: Duration = Duration::from_secs(5);

/// The size limit of the request line and the headers.
pub(super) const HEAD_BYTES_MAX: usize = 8 * 1024;

/// The maximum number of headers in a request.
pub(super) const HEADERS_MAX: usize = 32;

/// What a listener serves.
pub trait Routes: Send + Sync + 'static {
    /// Names the listener in log messages.
    const PURPOSE: &'static str;

    /// Responds to the head of a request. Its body is never read.
    fn respond(&self, request: &Parts) -> impl Future<Output = Response<Full<Bytes>>> + Send;
}

/// Serves `routes` until `shutdown`.
pub async fn serve<R: Routes>(listener: TcpListener, routes: Arc<R>, shutdown: CancellationToken) {
    let slots = ConnectionSlots::for_monitoring(CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX);
    let connection = |stream, _, slot| {
        let (routes, shutdown) = (routes.clone(), shutdown.clone());
        async move {
            let _ = shutdown.run_until_cancelled(timeout(CONNECTION_MAX, serve_connection(stream, &*routes))).await;
            drop(slot);
        }
    };
    accept(listener, slots, Vec::new(), shutdown.clone(), R::PURPOSE, connection).await;
}

/// Serves `routes` to the internet. At the limit, a new connection evicts the oldest, so that idle ones keep nobody out.
pub(crate) async fn serve_public<R: Routes>(listener: TcpListener, routes: Arc<R>, shutdown: CancellationToken) {
    // An evicted connection keeps its slot until its task runs.
    let slots = ConnectionSlots::new(2 * PUBLIC_CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX);
    let mut open = OpenConnections::default();

    let connection = |stream, _, slot| {
        let evicted = open.add();
        let (routes, shutdown) = (routes.clone(), shutdown.clone());
        async move {
            tokio::select! {
                _ = timeout(CONNECTION_MAX, serve_connection(stream, &*routes)) => {}
                _ = evicted => debug!("too many connections for {}; closing the oldest", R::PURPOSE),
                () = shutdown.cancelled() => {}
            }
            drop(slot);
        }
    };
    accept(listener, slots, Vec::new(), shutdown.clone(), R::PURPOSE, connection).await;
}

/// Oldest first. Dropping a sender evicts its connection.
#[derive(Default)]
struct OpenConnections(VecDeque<oneshot::Sender<()>>);

impl OpenConnections {
    fn add(&mut self) -> oneshot::Receiver<()> {
        self.0.retain(|connection| !connection.is_closed());
        if self.0.len() >= PUBLIC_CONNECTIONS_MAX {
            self.0.pop_front();
        }

        let (sender, evicted) = oneshot::channel();
        self.0.push_back(sender);
        evicted
    }
}

/// Accepts clients until `shutdown`, and spawns `connection` for each that `slots` admits. Logs call the listener `purpose`.
/// The limit per address does not apply to `balancers`.
pub(crate) async fn accept<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    slots: ConnectionSlots,
    balancers: Vec<Network>,
    shutdown: CancellationToken,
    purpose: &'static str,
    mut connection: impl FnMut(TcpStream, RemoteEnd, ConnectionSlot) -> F,
) {
    while let Some(accepted) = shutdown.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((stream, from)) => {
                let is_balancer = balancers.iter().any(|network| network.contains(from.ip()));
                let client = if is_balancer { RemoteEnd::Behind(from) } else { RemoteEnd::At(from) };
                match slots.take().and_then(|slot| slots.take_for(slot, client.address())) {
                    Ok(slot) => drop(tasks::spawn(connection(stream, client, slot))),
                    Err(_) => debug!(%from, "too many connections for {purpose}; closing this one"),
                }
            }
            Err(cause) => {
                warn!("could not accept a connection for {purpose}: {cause}; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

async fn serve_connection<R: Routes>(stream: TcpStream, routes: &R) {
    let service = service_fn(|request: Request<Incoming>| async move {
        let (head, _body) = request.into_parts();
        Ok::<_, Infallible>(routes.respond(&head).await)
    });
    let mut http = http1::Builder::new();
    http.keep_alive(false).half_close(true).max_buf_size(HEAD_BYTES_MAX).max_headers(HEADERS_MAX);
    http.timer(TokioTimer::new()).header_read_timeout(CONNECTION_MAX);
    if let Err(cause) = http.serve_connection(TokioIo::new(stream), service).await {
        debug!("a connection for {} failed: {cause}", R::PURPOSE);
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpSocket;

    use super::*;

    struct Greeting;

    impl Routes for Greeting {
        const PURPOSE: &'static str = "a test";

        async fn respond(&self, _: &Parts) -> Response<Full<Bytes>> {
            Response::new(Full::new(Bytes::from_static(b"hello")))
        }
    }

    #[tokio::test]
    async fn idle_connections_do_not_block_a_public_listener() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tasks::spawn(serve_public(listener, Arc::new(Greeting), CancellationToken::new()));

        let mut idle = Vec::new();
        for host in (2..=20_u8).cycle().take(2 * PUBLIC_CONNECTIONS_MAX) {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind(SocketAddr::from(([127, 0, 0, host], 0))).unwrap();
            idle.push(socket.connect(address).await.unwrap());
        }

        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(b"GET / HTTP/1.1\r\nHost: a.test\r\n\r\n").await.unwrap();
        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();

        assert!(response.ends_with("hello"), "{response:?} beside {} idle connections", idle.len());
    }
}
