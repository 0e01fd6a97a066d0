//! Passes requests from hyper to the connection's task, and responses back. To hyper, it is the service and each response's body.
//!
//! It keeps no wakers, because that task polls hyper itself after each change.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use bytes::Bytes;
use conclave_node::locks::Locked;
use futures_util::future::BoxFuture;
use hyper::body::{Body, Frame, Incoming};
use hyper::http::response::Parts;
use hyper::service::Service;
use hyper::{Request, Response};

#[derive(Clone, Default)]
pub(super) struct Mailbox(Arc<Mutex<Contents>>);

#[derive(Default)]
struct Contents {
    request: Option<Request<Incoming>>,
    /// How many more bytes of the request's body the task needs before it can go on.
    awaited: usize,
    head: Option<Parts>,
    piece: Option<Bytes>,
    /// Whether the last `head` and `piece` have reached the socket.
    is_sent: bool,
}

impl Mailbox {
    pub fn take_request(&self) -> Option<Request<Incoming>> {
        self.0.locked().request.take()
    }

    pub fn set_awaited(&self, bytes: usize) {
        self.0.locked().awaited = bytes;
    }

    pub fn awaited(&self) -> usize {
        self.0.locked().awaited
    }

    pub fn put_head(&self, head: Parts) {
        self.0.locked().head = Some(head);
    }

    pub fn put_piece(&self, piece: Bytes) {
        let mut contents = self.0.locked();
        contents.piece = Some(piece).filter(|piece| !piece.is_empty());
        contents.is_sent = false;
    }

    /// hyper flushes the socket only after it has written all that it has taken.
    pub fn note_flush(&self) {
        let mut contents = self.0.locked();
        contents.is_sent = contents.head.is_none() && contents.piece.is_none();
    }

    pub fn is_sent(&self) -> bool {
        self.0.locked().is_sent
    }
}

impl Service<Request<Incoming>> for Mailbox {
    type Response = Response<Mailbox>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Mailbox>, Infallible>>;

    fn call(&self, request: Request<Incoming>) -> Self::Future {
        self.0.locked().request = Some(request);

        let mailbox = self.clone();
        Box::pin(poll_fn(move |_| match mailbox.0.locked().head.take() {
            Some(head) => Poll::Ready(Ok(Response::from_parts(head, mailbox.clone()))),
            None => Poll::Pending,
        }))
    }
}

/// hyper ends the body when it has its `Content-Length`.
impl Body for Mailbox {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        match self.0.locked().piece.take() {
            Some(piece) => Poll::Ready(Some(Ok(Frame::data(piece)))),
            None => Poll::Pending,
        }
    }
}
