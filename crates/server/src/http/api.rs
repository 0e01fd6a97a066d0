//! The HTTP API: what the commands do, for programs with a token.
//!
//! Each call becomes a request of the administration socket. On addresses that only this machine reaches there is no TLS.

mod bearer;
mod body;
mod calls;
mod fields;
mod given;
mod openapi;
mod path;
mod problem;
mod reply;
mod serving;
#[cfg(test)]
mod tests;
mod work;

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::Node;
use conclave_streams::places::{Place, Places};
use conclave_streams::tls::Tls;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tracing::{debug, info, warn};

use serving::Api;

/// The connection limits: in total, and per address so that one client cannot use them all. Further connections are closed. A
/// client needs only a few.
const CONNECTIONS_MAX: usize = 256;
const CONNECTIONS_PER_ADDRESS_MAX: usize = 64;

/// The timeout for the TLS handshake and for the request headers. It also closes idle connections.
const HEAD_MAX: Duration = Duration::from_secs(15);

/// The maximum lifetime of a connection. It frees the slot of a client that never reads; other clients reconnect.
const CONNECTION_MAX: Duration = Duration::from_secs(300);

/// The time left for the last response after that; longer than the timeout of a cluster request.
const LAST_ANSWER_MAX: Duration = Duration::from_secs(30);

/// The most bytes of a request's head: two of the longest addresses fit, also if all their characters are encoded.
const HEAD_BYTES_MAX: usize = 32 * 1024;

/// The most header fields of a request. Proxies add some.
const HEADERS_MAX: usize = 64;

/// Serves the API on this socket until the node shuts down.
pub fn start(listener: TcpListener, node: &Arc<Node>, tls: Option<&watch::Receiver<Tls>>) {
    let Ok(address) = listener.local_addr() else { return };
    let tls = if address.ip().is_loopback() { None } else { tls.cloned() };
    // The settings do not allow that. If they did, tokens would cross the network in the clear.
    if !address.ip().is_loopback() && tls.is_none() {
        return warn!("HTTP API not started on {address}: a non-loopback address requires `certificate` and `key`");
    }
    info!("HTTP API on {}://{address}{}", if tls.is_some() { "https" } else { "http" }, path::BASE);
    let api = Api { node: node.clone(), work: Arc::new(Semaphore::new(serving::WORK_MAX)) };
    tokio::spawn(accept(listener, Arc::new(api), tls));
}

async fn accept(listener: TcpListener, api: Arc<Api>, tls: Option<watch::Receiver<Tls>>) {
    let (places, ended) = (Places::new(CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX), api.node.ended.clone());
    loop {
        match ended.run_until_cancelled(listener.accept()).await {
            None => return,
            Some(Ok((stream, from))) => {
                let Ok(place) = places.take().and_then(|place| places.take_for(place, from.ip())) else {
                    debug!(%from, "too many HTTP API connections; closing this one");
                    continue;
                };
                // New connections get the newest certificate.
                let tls = tls.as_ref().map(|tls| tls.borrow().clone());
                tokio::spawn(secure(stream, tls, api.clone(), Arc::new(place)));
            }
            Some(Err(cause)) => {
                warn!("cannot accept an HTTP API connection: {cause}; retrying");
                sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

async fn secure(stream: TcpStream, tls: Option<Tls>, api: Arc<Api>, place: Arc<Place>) {
    let Some(tls) = tls else { return converse(stream, &api, &place).await };
    // This acceptor does not require the XMPP ALPN protocol.
    match timeout(HEAD_MAX, tls.starttls.accept(stream)).await {
        Ok(Ok(stream)) => converse(stream, &api, &place).await,
        Ok(Err(cause)) => debug!("TLS handshake with an HTTP API client failed: {cause}"),
        Err(_) => debug!("TLS handshake with an HTTP API client timed out"),
    }
}

async fn converse(stream: impl AsyncRead + AsyncWrite + Unpin + Send, api: &Api, place: &Arc<Place>) {
    let service = service_fn(|request| async { Ok::<_, Infallible>(serving::serve(request, api, place).await) });
    let mut http = http1::Builder::new();
    http.half_close(true).max_buf_size(HEAD_BYTES_MAX).max_headers(HEADERS_MAX);
    http.timer(TokioTimer::new()).header_read_timeout(HEAD_MAX);
    let mut connection = pin!(http.serve_connection(TokioIo::new(stream), service));
    let ended = tokio::select! {
        ended = connection.as_mut() => Some(ended),
        () = sleep(CONNECTION_MAX) => None,
        () = api.node.ended.cancelled() => None,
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
