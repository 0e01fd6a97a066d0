//! A socket on loan to hyper, which has no timeout for writes, and does not tell when a response has left its buffer.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use super::low_water::{DEFAULT_MARK, mark_for};
use super::{Mailbox, STALL_MAX, Transport};

pub(super) struct Socket<I> {
    io: I,
    mailbox: Mailbox,
    /// Runs while a write is blocked.
    stall: Option<Pin<Box<Sleep>>>,
    low_water_mark: usize,
}

impl<I: Transport> Socket<I> {
    pub fn new(io: I, mailbox: Mailbox) -> Socket<I> {
        Socket { io, mailbox, stall: None, low_water_mark: DEFAULT_MARK }
    }

    pub fn into_inner(mut self) -> I {
        self.set_low_water_mark(DEFAULT_MARK);
        self.io
    }

    fn set_low_water_mark(&mut self, bytes: usize) {
        if self.low_water_mark != bytes {
            self.io.set_low_water_mark(bytes);
            self.low_water_mark = bytes;
        }
    }

    fn unless_stalled<T>(&mut self, context: &mut Context<'_>, written: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.stall = None;
            return written;
        }

        let stall = self.stall.get_or_insert_with(|| Box::pin(sleep(STALL_MAX)));
        stall.as_mut().poll(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<I: Transport> AsyncRead for Socket<I> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.io).poll_read(context, buffer);

        if read.is_pending() {
            let mark = mark_for(self.mailbox.awaited());
            self.set_low_water_mark(mark);
        }
        read
    }
}

impl<I: Transport> AsyncWrite for Socket<I> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.io).poll_write_vectored(context, slices);
        self.unless_stalled(context, written)
    }

    /// hyper would otherwise copy each piece.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.io).poll_flush(context);
        ready!(self.unless_stalled(context, flushed))?;

        self.mailbox.note_flush();
        Poll::Ready(Ok(()))
    }

    /// The owner closes the socket, or goes on with WebSocket. hyper's own `without_shutdown` can skip the last flush.
    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
