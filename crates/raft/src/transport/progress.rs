//! Timeouts for messages of any length. A message passes in chunks, and each chunk restarts the timeout, which distinguishes a
//! slow link from a silent peer. The peer sees an ordinary gRPC message.

use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame};
use tokio::time::{Instant, timeout_at};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};

use super::Channel;
use crate::Later;
use crate::node::held;

/// The size of a chunk, equal to that of an HTTP/2 frame. Sending one takes 130 ms at 1 Mbit/s.
const CHUNK_BYTES: usize = 16 * 1024;

/// The maximum extra time that a call gets for its send buffers to drain. HTTP/2 and the kernel buffer about 300 kB, which takes
/// 2.5 s to send at 1 Mbit/s.
const DRAIN_MAX: Duration = Duration::from_secs(5);

/// Holds the time at which a `TrackedChannel` last sent or received data. Dropping this value cancels the channel's unfinished
/// outgoing messages.
#[derive(Debug)]
pub struct Progress(Arc<Mutex<Instant>>);

impl Default for Progress {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Instant::now())))
    }
}

impl Progress {
    /// Wraps `channel`, so that this `Progress` records when the channel last sent or received data.
    pub fn track(&self, channel: Channel) -> TrackedChannel {
        TrackedChannel { channel, passed: Arc::downgrade(&self.0) }
    }

    /// Waits for `call`, which must use a channel from `track`. Returns `None` if the transfer stalls for longer than `patience`.
    ///
    /// The last chunks may still be draining from buffers, which looks like a stall. The timeout therefore grows by the
    /// transfer's duration so far, but by at most `DRAIN_MAX`.
    pub async fn timeout<T>(&self, patience: Duration, call: impl Future<Output = T>) -> Option<T> {
        let (began, mut call) = (Instant::now(), pin!(call));
        let deadline = || {
            let passed = began.max(*held(&self.0));
            passed + patience + (passed - began).min(DRAIN_MAX)
        };
        loop {
            let due = deadline();
            match timeout_at(due, &mut call).await {
                Ok(answer) => return Some(answer),
                Err(_) if deadline() > due => {}
                Err(_) => return None,
            }
        }
    }
}

/// A [`Channel`] that reports to a [`Progress`].
#[derive(Clone, Debug)]
pub struct TrackedChannel {
    channel: Channel,
    passed: Weak<Mutex<Instant>>,
}

impl tower::Service<Request<Body>> for TrackedChannel {
    type Response = Response<Body>;
    type Error = Status;
    type Future = Later<'static, Result<Self::Response, Status>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Status>> {
        self.channel.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let passed = self.passed.clone();
        let chunked = move |body| Body::new(Chunks { body, rest: Bytes::new(), passed: passed.clone() });
        let response = tower::Service::call(&mut self.channel, request.map(&chunked));
        Box::pin(async move { Ok(response.await?.map(|body| chunked(Body::new(body)))) })
    }
}

/// An HTTP body that is split into small chunks. HTTP/2 polls for the next chunk when it has buffer space.
struct Chunks {
    body: Body,
    /// The part of the body's current HTTP frame that has not been passed on yet.
    rest: Bytes,
    passed: Weak<Mutex<Instant>>,
}

impl HttpBody for Chunks {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(context)?).map(Frame::into_data) {
                Some(Ok(data)) => self.rest = data,
                Some(Err(trailers)) => return Poll::Ready(Some(Ok(trailers))),
                None => return Poll::Ready(None),
            }
        }
        let Some(passed) = self.passed.upgrade() else { return Poll::Ready(Some(Err(Status::cancelled("the call timed out")))) };
        *held(&passed) = Instant::now();
        // Take the last chunk instead of splitting it off: even an empty `rest` would keep the whole message in memory.
        let chunk = if self.rest.len() > CHUNK_BYTES { self.rest.split_to(CHUNK_BYTES) } else { std::mem::take(&mut self.rest) };
        Poll::Ready(Some(Ok(Frame::data(chunk))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }
}
