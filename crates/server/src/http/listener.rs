//! The accept loop of all HTTP listeners, and a small HTTP/1.1 server without TLS that serves one request per connection.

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
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

/// The maximum number of open HTTP connections, in total and per IP address. Further connections are closed. The limit per
/// address keeps one client from locking out health checks.
const CONNECTIONS_MAX: usize = 64;
pub(super) const CONNECTIONS_PER_ADDRESS_MAX: usize = 32;

/// The timeout for a request and its response together.
pub(super) const CONNECTION_MAX: Duration = Duration::from_secs(5);

/// The size limit of the request line and the headers.
pub(super) const HEAD_BYTES_MAX: usize = 8 * 1024;

/// The maximum number of headers in a request.
pub(super) const HEADERS_MAX: usize = 32;

/// What a listener serves.
pub(crate) trait Routes: Send + Sync + 'static {
    /// Names the listener in log messages.
    const PURPOSE: &'static str;

    /// Responds to the head of a request. Its body is never read.
    fn respond(&self, request: &Parts) -> impl Future<Output = Response<Full<Bytes>>> + Send;
}

/// Serves `routes` until `shutdown`.
pub(crate) async fn serve<R: Routes>(listener: TcpListener, routes: Arc<R>, shutdown: CancellationToken) {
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

/// Accepts clients until `shutdown`, and spawns `connection` for each that `slots` admits. Logs call the listener `purpose`.
/// The limit per address does not apply to `balancers`.
pub(super) async fn accept<F: Future<Output = ()> + Send + 'static>(
    listener: TcpListener,
    slots: ConnectionSlots,
    balancers: Vec<Network>,
    shutdown: CancellationToken,
    purpose: &'static str,
    connection: impl Fn(TcpStream, RemoteEnd, ConnectionSlot) -> F,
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
