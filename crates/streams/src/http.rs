//! HTTP/1 on the `websocket` listener. hyper parses and frames the messages.
//!
//! The connection's task asks for each request, and hyper runs only while that task waits for it. So timeouts, the permit of a
//! transfer and its eviction cover a response up to its last byte, and no transfer buffers a second piece.

mod low_water;
mod mailbox;
mod reply;
mod socket;
#[cfg(test)]
pub(crate) mod tests;

use std::error::Error;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use http_body_util::BodyExt;
use hyper::header::HeaderName;
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::{HeaderMap, Method};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, copy, sink};
use tokio::time::{Instant, sleep, timeout};

pub(crate) use low_water::Transport;
use mailbox::Mailbox;
pub(crate) use reply::Reply;
use socket::Socket;

/// The maximum size of a request's head. It is generous, because browsers send the cookies of the whole domain. hyper reads as
/// much of a body at a time, which is one TLS record.
pub(crate) const HEAD_BYTES_MAX: usize = 16 * 1024;

/// A transfer ends if no byte moves for this long.
const STALL_MAX: Duration = Duration::from_secs(60);

/// How long the kernel may collect a piece of a body without waking the node. It delays the refusal of chunks that end early.
const BATCH_MAX: Duration = Duration::from_secs(1);

/// How long the node discards input after its response. Many clients read a refusal only when they have sent their whole body.
const LINGER_MAX: Duration = Duration::from_secs(10);

pub(crate) struct HttpConnection<I> {
    driver: Driver<I>,
    mailbox: Mailbox,
    /// The method of the current request.
    method: Method,
    /// The body of the current request.
    body: BoxStream<'static, hyper::Result<Bytes>>,
    /// The bytes from `body` that did not fit into the last piece.
    surplus: Bytes,
}

struct Driver<I> {
    connection: http1::Connection<TokioIo<Socket<I>>, Mailbox>,
    /// `Some` once hyper has finished.
    outcome: Option<hyper::Result<()>>,
}

impl<I: Transport> HttpConnection<I> {
    pub fn new(io: I) -> HttpConnection<I> {
        let mailbox = Mailbox::default();
        let socket = TokioIo::new(Socket::new(io, mailbox.clone()));

        let mut options = http1::Builder::new();
        options.half_close(true).title_case_headers(true).max_buf_size(HEAD_BYTES_MAX).header_read_timeout(None);
        let driver = Driver { connection: options.serve_connection(socket, mailbox.clone()), outcome: None };

        HttpConnection { driver, mailbox, method: Method::GET, body: stream::empty().boxed(), surplus: Bytes::new() }
    }

    /// The head of the next request. hyper refuses an invalid one itself, which is an error here.
    pub async fn next_request(&mut self) -> io::Result<Parts> {
        let request = self.driver.run_until(|| self.mailbox.take_request()).await?;
        let (head, body) = request.into_parts();

        self.method = head.method.clone();
        self.body = body.into_data_stream().fuse().boxed();
        self.surplus = Bytes::new();
        Ok(head)
    }

    /// The next `length` bytes of the body, or fewer at its end. The first call sends `100 Continue` to a client that expects it.
    pub async fn receive(&mut self, length: usize) -> io::Result<Bytes> {
        let mut piece = BytesMut::with_capacity(length);

        let batched = timeout(BATCH_MAX, self.fill_in_batches(&mut piece, length)).await;
        self.mailbox.set_awaited(0);

        match batched {
            Ok(filled) => filled?,
            Err(_) => self.fill_by_packets(&mut piece, length).await?,
        }
        Ok(piece.freeze())
    }

    async fn fill_in_batches(&mut self, piece: &mut BytesMut, length: usize) -> io::Result<()> {
        while piece.len() < length {
            self.mailbox.set_awaited(length - piece.len());
            let Some(data) = self.next_data().await? else { break };
            self.append(piece, length, data);
        }
        Ok(())
    }

    /// Sees each packet, and so can tell a slow client from a stalled one.
    async fn fill_by_packets(&mut self, piece: &mut BytesMut, length: usize) -> io::Result<()> {
        // Postponing a timer takes no lock, unlike starting one for each packet.
        let mut stall = pin!(sleep(STALL_MAX - BATCH_MAX));

        while piece.len() < length {
            let data = tokio::select! {
                biased;
                data = self.next_data() => data?,
                () = &mut stall => return Err(io::ErrorKind::TimedOut.into()),
            };
            let Some(data) = data else { break };

            stall.as_mut().reset(Instant::now() + STALL_MAX);
            self.append(piece, length, data);
        }
        Ok(())
    }

    fn append(&mut self, piece: &mut BytesMut, length: usize, mut data: Bytes) {
        let fitting = data.len().min(length - piece.len());
        piece.extend_from_slice(&data[..fitting]);

        // Even an empty rest would keep hyper from reusing its buffer.
        if fitting < data.len() {
            data.advance(fitting);
            self.surplus = data;
        }
    }

    async fn next_data(&mut self) -> io::Result<Option<Bytes>> {
        if !self.surplus.is_empty() {
            return Ok(Some(std::mem::take(&mut self.surplus)));
        }

        let data = self.driver.run_until(|| self.body.next().now_or_never()).await?;
        data.transpose().map_err(|error| io_error(&error))
    }

    /// Sends the response. HEAD gets only its status and its fields (RFC 9110 §9.3.2).
    pub async fn respond(&mut self, reply: Reply) -> io::Result<()> {
        let (head, body) = reply.into_response().map_err(io::Error::other)?.into_parts();
        self.mailbox.put_head(head);
        self.send(if self.method == Method::HEAD { Bytes::new() } else { body }).await
    }

    /// Sends more of a body, within its `Content-Length`. Returns when the socket has taken all of it.
    pub async fn send(&mut self, piece: Bytes) -> io::Result<()> {
        self.mailbox.put_piece(piece);
        self.driver.run_until(|| self.mailbox.is_sent().then_some(())).await
    }

    /// The socket, and the bytes that have arrived after the last request.
    pub fn into_socket(self) -> (I, Bytes) {
        let parts = self.driver.connection.into_parts();
        (parts.io.into_inner().into_inner(), parts.read_buf)
    }

    pub async fn close(self) -> io::Result<()> {
        let (io, _) = self.into_socket();
        close(io).await
    }
}

impl<I: Transport> Driver<I> {
    /// Runs hyper until `check` finds what the caller waits for.
    async fn run_until<T>(&mut self, mut check: impl FnMut() -> Option<T>) -> io::Result<T> {
        poll_fn(|context| {
            // Taking data from a body wakes hyper's last waker. Ours would reschedule the task for each packet of an upload.
            for waker in [Waker::noop(), context.waker()] {
                self.poll(waker);
                if let Some(found) = check() {
                    return Poll::Ready(Ok(found));
                }
            }

            match &self.outcome {
                None => Poll::Pending,
                Some(Ok(())) => Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into())),
                Some(Err(error)) => Poll::Ready(Err(io_error(error))),
            }
        })
        .await
    }

    fn poll(&mut self, waker: &Waker) {
        if self.outcome.is_none()
            && let Poll::Ready(outcome) = self.connection.poll_unpin(&mut Context::from_waker(waker))
        {
            self.outcome = Some(outcome);
        }
    }
}

/// Closes a socket without a reset, which could destroy the last response (RFC 9112 §9.6).
pub(crate) async fn close(mut io: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    timeout(STALL_MAX, io.shutdown()).await??;
    timeout(LINGER_MAX, copy(&mut io, &mut sink())).await?.map(drop)
}

/// The comma-separated values of all fields with this name.
pub(crate) fn values(fields: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lists = fields.get_all(name).into_iter().map(|list| str::from_utf8(list.as_bytes()).unwrap_or_default());
    lists.flat_map(|list| list.split(',')).map(str::trim_ascii)
}

pub(crate) fn has_value(fields: &HeaderMap, name: HeaderName, wanted: &str) -> bool {
    values(fields, name).any(|value| value.eq_ignore_ascii_case(wanted))
}

/// Keeps the kind of the cause, which tells a short body from an invalid one.
fn io_error(error: &hyper::Error) -> io::Error {
    match error.source().and_then(|cause| cause.downcast_ref::<io::Error>()) {
        Some(cause) => io::Error::new(cause.kind(), cause.to_string()),
        None => io::Error::other(error.to_string()),
    }
}
