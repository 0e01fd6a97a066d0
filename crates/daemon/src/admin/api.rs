//! The HTTP API. It offers the operations of the admin commands to programs that have a token.
//!
//! Loopback addresses are served without TLS.

mod bearer;
mod body;
mod caller;
pub(crate) mod calls;
mod components;
mod delays;
pub(crate) mod login;
mod openapi;
mod passwords;
pub(crate) mod percent;
mod problem;
mod proxy;
pub(crate) mod reply;
mod routes;
pub(crate) mod schema;
mod service;
mod slot;
mod status;
#[cfg(test)]
mod tests;
pub(crate) mod validate;
pub(crate) mod work;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use conclave_config::{Network, Settings};
use conclave_node::Node;
use conclave_node::tasks;
use conclave_streams::client::RemoteEnd;
use conclave_streams::logins::Logins;
use conclave_streams::slots::{ConnectionSlot, ConnectionSlots};
use conclave_streams::tls::Tls;
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use crate::http::console;
use crate::http::listener::accept;
use caller::Caller;
use delays::Delays;
use passwords::Passwords;
use service::Api;
use slot::{ApiSlot, WAITING_READERS_MAX};
use status::SharedStatus;

/// The limits on open connections, in total and per address. The server closes any further connections. A client needs only a
/// few, and the limit per address stops it from taking them all.
const CONNECTIONS_MAX: usize = 256;
const CONNECTIONS_PER_ADDRESS_MAX: usize = 64;

/// The timeout for the TLS handshake and for the request headers. It also closes idle connections.
const HEAD_MAX: Duration = Duration::from_secs(15);

/// The maximum lifetime of a connection. Without it, a client could stop reading and hold its connection forever. Normal clients
/// simply reconnect.
const CONNECTION_MAX: Duration = Duration::from_secs(300);

/// How long a closing connection may take to finish its last response. This exceeds the timeout of a request to the cluster, so a
/// call in progress can complete.
const LAST_ANSWER_MAX: Duration = Duration::from_secs(30);

/// The size limit of the request line and headers. It fits two JIDs of maximum length, even if fully percent-encoded.
const HEAD_BYTES_MAX: usize = 32 * 1024;

/// The maximum number of headers in a request. It leaves room for the headers that proxies add.
const HEADERS_MAX: usize = 64;

/// Serves the API on this socket until the node shuts down.
pub fn start(listener: TcpListener, node: &Arc<Node>, tls: Option<&watch::Receiver<Tls>>, logins: &Arc<Logins>) {
    let Some(listener) = ApiListener::new(listener, &node.settings, tls) else { return };
    info!("HTTP API on {}{}", listener.origin, routes::BASE);

    let api = Api {
        node: node.clone(),
        status: SharedStatus::of(node.clone()),
        work: Arc::new(Semaphore::new(service::WORK_MAX)),
        readers: ConnectionSlots::new(WAITING_READERS_MAX, 0),
        delays: Delays::watch(),
        passwords: Passwords::new(logins.clone()),
    };
    tasks::spawn(listener.serve(routes::router(api), node.ended.clone()));
}

/// Serves the console of a node that waits for its cluster. Dropping this future closes the socket and its connections.
pub async fn serve_console(listener: TcpListener, settings: &Settings, tls: Option<&watch::Receiver<Tls>>) {
    let Some(listener) = ApiListener::new(listener, settings, tls) else { return };
    info!("while this node waits, it serves only the console on {}{}", listener.origin, console::PATH);

    let shutdown = CancellationToken::new();
    let _cancels_on_drop = shutdown.clone().drop_guard();
    listener.serve(routes::while_waiting(), shutdown).await;
}

struct ApiListener {
    socket: TcpListener,
    /// The scheme and the address, for the log.
    origin: String,
    tls: Option<watch::Receiver<Tls>>,
    balancers: Vec<Network>,
}

impl ApiListener {
    fn new(socket: TcpListener, settings: &Settings, tls: Option<&watch::Receiver<Tls>>) -> Option<ApiListener> {
        let address = socket.local_addr().ok()?;
        let tls = if address.ip().is_loopback() { None } else { tls.cloned() };
        // Without TLS, tokens would cross the network in plain text. Settings validation already rejects this case; this is a
        // second check.
        if !address.ip().is_loopback() && tls.is_none() {
            warn!("HTTP API not started on {address}: a non-loopback address requires `certificate` and `key`");
            return None;
        }

        let origin = format!("{}://{address}", if tls.is_some() { "https" } else { "http" });
        Some(ApiListener { socket, origin, tls, balancers: settings.api_proxy_protocol_from.clone() })
    }

    fn serve(self, router: Router, shutdown: CancellationToken) -> impl Future<Output = ()> {
        let ApiListener { socket, tls, balancers, .. } = self;
        let slots = ConnectionSlots::new(CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX);
        accept(socket, slots, balancers, shutdown.clone(), "the HTTP API", move |stream, peer, slot| {
            // New connections get the newest certificate.
            secure(stream, peer, tls.as_ref().map(|tls| tls.borrow().clone()), router.clone(), slot, shutdown.clone())
        })
    }
}

async fn secure(
    mut stream: TcpStream,
    peer: RemoteEnd,
    tls: Option<Tls>,
    router: Router,
    mut slot: ConnectionSlot,
    shutdown: CancellationToken,
) {
    let Some(client) = proxy::client(&mut stream, peer, &mut slot).await else { return };
    let slot = Arc::new(ApiSlot::new(slot));

    let caller = match Caller::of(&stream) {
        Ok(caller) => Arc::new(caller),
        Err(cause) => return warn!("could not accept a connection for the HTTP API: {cause}"),
    };

    let Some(tls) = tls else { return converse(stream, client, router, &slot, &caller, &shutdown).await };
    // HTTPS reuses the `starttls` acceptor, because that one does not require XMPP's ALPN protocol.
    match timeout(HEAD_MAX, tls.starttls.accept(stream)).await {
        Ok(Ok(stream)) => converse(stream, client, router, &slot, &caller, &shutdown).await,
        Ok(Err(cause)) => debug!("TLS handshake with an HTTP API client failed: {cause}"),
        Err(_) => debug!("TLS handshake with an HTTP API client timed out"),
    }
}

/// Serves one connection. It uses hyper directly, because `axum::serve` cannot set timeouts and header limits.
async fn converse(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send,
    client: RemoteEnd,
    router: Router,
    slot: &Arc<ApiSlot>,
    caller: &Arc<Caller>,
    shutdown: &CancellationToken,
) {
    let router = TowerToHyperService::new(router);
    let service = service_fn(|request: Request<Incoming>| async {
        let mut request = request.map(Body::new);
        // Reject empty path segments, which the router would match as parameters.
        if request.uri().path().contains("//") {
            return Ok(routes::unknown_path(request).await);
        }
        request.extensions_mut().insert(slot.clone());
        request.extensions_mut().insert(caller.clone());
        request.extensions_mut().insert(client);
        router.call(request).await
    });
    let mut http = http1::Builder::new();
    http.half_close(true).max_buf_size(HEAD_BYTES_MAX).max_headers(HEADERS_MAX);
    http.timer(TokioTimer::new()).header_read_timeout(HEAD_MAX);
    let mut connection = pin!(http.serve_connection(TokioIo::new(stream), service));
    let ended = tokio::select! {
        ended = connection.as_mut() => Some(ended),
        () = sleep(CONNECTION_MAX) => None,
        () = shutdown.cancelled() => None,
    };
    let ended = match ended {
        Some(ended) => Ok(ended),
        None => {
            connection.as_mut().graceful_shutdown();
            timeout(LAST_ANSWER_MAX, connection).await
        }
    };
    if let Ok(Err(cause)) = ended {
        debug!("HTTP API connection failed: {cause}");
    }
}
