//! A gRPC channel that sends calls over the current connection to a peer.

use std::error::Error as _;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::client::conn::http2::SendRequest;
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::uri::{Authority, Scheme};
use tonic::codegen::http::{Request, Response, Uri};

use super::peer::{Link, Peer};
use crate::Later;

/// A channel to a peer, for the clients that tonic generates. It stays valid across reconnects.
///
/// A call fails at once while the peer is known to be unreachable. It also fails when its connection closes, which happens within
/// seconds if the peer falls silent. The caller must enforce any other timeout itself, because [`tonic::Request::set_timeout`]
/// takes effect only on the peer's side.
#[derive(Clone)]
pub struct Channel {
    peer: Arc<Peer>,
    origin: Authority,
    wait_max: Duration,
}

impl Channel {
    /// Creates a channel to `peer`. `origin` is the DNS name in the peer's certificate.
    pub(super) fn new(peer: Arc<Peer>, origin: Authority, wait_max: Duration) -> Self {
        Self { peer, origin, wait_max }
    }

    /// Returns the current connection. Waits briefly if this node is still connecting, or is checking whether the peer has died.
    async fn connection(&self) -> Result<SendRequest<Body>, Status> {
        let mut standing = self.peer.standing.subscribe();
        let settled = standing.wait_for(|standing| match &standing.link {
            Link::Connecting | Link::Checking => false,
            Link::Up(connection) => !connection.is_closed(),
            Link::Refused(_) | Link::Unreachable(_) => true,
        });
        let unavailable = |why: &str| Err(Status::unavailable(format!("node {}: {why}", self.peer.node)));
        match timeout(self.wait_max, settled).await {
            Err(_) => unavailable("no response"),
            Ok(Err(_)) => unavailable("no longer a peer"),
            Ok(Ok(standing)) => match &standing.link {
                Link::Up(connection) => Ok(connection.clone()),
                Link::Refused(why) | Link::Unreachable(why) => unavailable(why),
                Link::Connecting | Link::Checking => unavailable("no response"),
            },
        }
    }

    async fn call(self, mut request: Request<Body>) -> Result<Response<Incoming>, Status> {
        let Ok(_place) = self.peer.calls.try_acquire() else {
            let reason = format!("node {}: too many requests are pending; try again later", self.peer.node);
            return Err(Status::resource_exhausted(reason));
        };
        let mut connection = self.connection().await?;
        *request.uri_mut() = self.absolute(request.uri())?;
        connection.send_request(request).await.map_err(|error| self.broken(&error))
    }

    fn absolute(&self, uri: &Uri) -> Result<Uri, Status> {
        let mut parts = uri.clone().into_parts();
        parts.scheme = Some(Scheme::HTTPS);
        parts.authority = Some(self.origin.clone());
        Uri::from_parts(parts).map_err(|error| Status::internal(format!("invalid request path: {error}")))
    }

    fn broken(&self, error: &hyper::Error) -> Status {
        let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
        Status::unavailable(format!("node {}: the request was interrupted: {error}{cause}", self.peer.node))
    }
}

impl tower::Service<Request<Body>> for Channel {
    type Response = Response<Incoming>;
    type Error = Status;
    type Future = Later<'static, Result<Self::Response, Status>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        Box::pin(Self::call(self.clone(), request))
    }
}

impl fmt::Debug for Channel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Channel").field("node", &self.peer.node).finish_non_exhaustive()
    }
}
