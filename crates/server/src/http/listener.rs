//! An HTTP/1.1 accept loop for small listeners without TLS. A connection serves one request, within fixed limits.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use conclave_streams::places::Places;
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

/// The limits on open connections, in all and per address. Further ones are closed. The second limit keeps one client from
/// locking out health probes.
const CONNECTIONS_MAX: usize = 64;
pub(super) const CONNECTIONS_PER_ADDRESS_MAX: usize = 32;

/// The timeout for a request and its response together.
pub(super) const CONNECTION_MAX: Duration = Duration::from_secs(5);

/// The size limit of the request line and the headers.
pub(super) const HEAD_BYTES_MAX: usize = 8 * 1024;

/// The most header fields of a request.
pub(super) const HEADERS_MAX: usize = 32;

/// What a listener serves.
pub(crate) trait Routes: Send + Sync + 'static {
    /// Names the listener in log messages.
    const PURPOSE: &'static str;

    /// Responds to the head of a request. Its body is never read.
    fn respond(&self, request: &Parts) -> impl Future<Output = Response<Full<Bytes>>> + Send;
}

/// Accepts connections until `shutdown`.
pub(crate) async fn serve<R: Routes>(listener: TcpListener, routes: Arc<R>, shutdown: CancellationToken) {
    let places = Places::for_monitoring(CONNECTIONS_MAX, CONNECTIONS_PER_ADDRESS_MAX);
    loop {
        let Some(accepted) = shutdown.run_until_cancelled(listener.accept()).await else { return };
        match accepted {
            Ok((stream, from)) => {
                let Ok(place) = places.take().and_then(|place| places.take_for(place, from.ip())) else {
                    debug!(%from, "too many connections for {}; closing this one", R::PURPOSE);
                    continue;
                };
                let (routes, shutdown) = (routes.clone(), shutdown.clone());
                tokio::spawn(async move {
                    let _ = shutdown.run_until_cancelled(timeout(CONNECTION_MAX, serve_connection(stream, &*routes))).await;
                    drop(place);
                });
            }
            Err(cause) => {
                warn!("could not accept a connection for {}: {cause}; retrying", R::PURPOSE);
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
