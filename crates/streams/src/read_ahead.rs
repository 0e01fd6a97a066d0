//! Saves system calls under TLS. rustls reads 4 KiB at a time, which makes five reads for each record of an upload.
//!
//! Unlike a `BufReader`, this holds no memory while the connection is idle, and copies no short input.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// One TLS record. A client that exceeds its rate holds this much more memory.
const AHEAD_BYTES: usize = 16 * 1024;

pub(crate) struct ReadAhead<I> {
    io: I,
    ahead: Bytes,
    /// Whether the last read of `io` filled its buffer.
    expects_more: bool,
}

impl<I> ReadAhead<I> {
    pub fn new(io: I) -> ReadAhead<I> {
        ReadAhead { io, ahead: Bytes::new(), expects_more: false }
    }

    pub fn get_ref(&self) -> &I {
        &self.io
    }
}

impl<I: AsyncRead + Unpin> AsyncRead for ReadAhead<I> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.ahead.is_empty() {
            if !std::mem::take(&mut self.expects_more) {
                ready!(Pin::new(&mut self.io).poll_read(context, buffer))?;
                self.expects_more = buffer.remaining() == 0;
                return Poll::Ready(Ok(()));
            }

            let mut ahead = Vec::with_capacity(AHEAD_BYTES);
            let length = ready!(pin!(self.io.read_buf(&mut ahead)).poll(context))?;
            self.expects_more = length == AHEAD_BYTES;
            self.ahead = ahead.into();
        }

        let length = self.ahead.len().min(buffer.remaining());
        buffer.put_slice(&self.ahead[..length]);
        self.ahead.advance(length);

        // An empty rest would keep its allocation.
        if self.ahead.is_empty() {
            self.ahead = Bytes::new();
        }
        Poll::Ready(Ok(()))
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for ReadAhead<I> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn bursts_of_any_length_arrive_whole_and_a_pause_is_no_end() {
        let (mut client, server) = duplex(4 * AHEAD_BYTES);
        let mut server = ReadAhead::new(server);
        let mut buffer = [0; 4096];

        for length in [1, 4096, 4097, 4096 + AHEAD_BYTES, 3 * AHEAD_BYTES + 7] {
            let sent: Vec<u8> = (0..251).cycle().take(length).collect();
            client.write_all(&sent).await.unwrap();

            let mut received = Vec::new();
            while let Some(count) = server.read(&mut buffer).now_or_never().transpose().unwrap() {
                assert_ne!(count, 0);
                received.extend_from_slice(&buffer[..count]);
            }
            assert_eq!(received, sent);
        }

        drop(client);
        assert_eq!(server.read(&mut buffer).await.unwrap(), 0);
    }
}
