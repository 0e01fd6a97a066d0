//! A wrapper for a TCP connection. It reports immediately how the connection ended, and a cancellation token can close it.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::TransportLimits;

/// How a connection ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum End {
    /// The other side closed or reset the connection (EOF, RST), so its process may be dead.
    Broken,
    /// The connection failed with an error other than EOF or a reset. This does not show whether the peer's process is alive.
    Failed(String),
    /// This node closed the connection through its `CancellationToken`.
    Cut,
    /// This node dropped the `Socket`.
    Closed,
}

/// A TCP stream that reports how its connection ended. It sits below TLS, so TLS errors do not affect the report.
pub(super) struct Socket {
    tcp: TcpStream,
    cut: Pin<Box<WaitForCancellationFutureOwned>>,
    end: Option<oneshot::Sender<End>>,
}

impl Socket {
    /// Sets the socket options. Cancelling `cut` closes the connection. The returned receiver reports how the connection ended.
    pub fn new(tcp: TcpStream, cut: CancellationToken, limits: &TransportLimits) -> io::Result<(Self, oneshot::Receiver<End>)> {
        tcp.set_nodelay(true)?;
        let socket = SockRef::from(&tcp);
        let keepalive = TcpKeepalive::new().with_time(limits.ping_interval.max(Duration::from_secs(1)));
        socket.set_tcp_keepalive(&keepalive.with_interval(Duration::from_secs(1)))?;
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(Some(limits.silence_max))?;
        #[cfg(target_os = "linux")]
        socket.set_tcp_notsent_lowat(limits.unsent_bytes_max)?;
        let (end, ended) = oneshot::channel();
        Ok((Self { tcp, cut: Box::pin(cut.cancelled_owned()), end: Some(end) }, ended))
    }

    fn ended(&mut self, end: End) {
        if let Some(sender) = self.end.take() {
            // There may be no receiver, which is fine.
            let _ = sender.send(end);
        }
    }

    fn failed(&mut self, error: &io::Error) {
        self.ended(if is_broken(error) { End::Broken } else { End::Failed(error.to_string()) });
    }

    /// Fails if this node has closed the connection through its cancellation token.
    fn poll_cut(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if self.cut.as_mut().poll(context).is_pending() {
            return Ok(());
        }
        self.ended(End::Cut);
        Err(io::Error::other("this node closed the connection"))
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.poll_cut(context)?;
        let before = buffer.filled().len();
        let result = ready!(Pin::new(&mut self.tcp).poll_read(context, buffer));
        match &result {
            Ok(()) if buffer.filled().len() == before && buffer.remaining() > 0 => self.ended(End::Broken),
            Ok(()) => {}
            Err(error) => self.failed(error),
        }
        Poll::Ready(result)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let result = ready!(Pin::new(&mut self.tcp).poll_write(context, bytes));
        Poll::Ready(result.inspect_err(|error| self.failed(error)))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let result = ready!(Pin::new(&mut self.tcp).poll_write_vectored(context, slices));
        Poll::Ready(result.inspect_err(|error| self.failed(error)))
    }

    fn is_write_vectored(&self) -> bool {
        self.tcp.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(context)
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // If no end has been reported yet, this node is closing the connection itself, for example after a ping timeout.
        self.ended(End::Closed);
    }
}

/// Whether the other side closed or reset a connection.
pub(super) fn is_broken(error: &io::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    matches!(error.kind(), BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof)
}

/// Connects to one address, with the timeout `connect_max`.
pub(super) async fn connect(address: SocketAddr, limits: &TransportLimits) -> io::Result<TcpStream> {
    let limited = tokio::time::timeout(limits.connect_max, TcpStream::connect(address)).await;
    let tcp = limited.unwrap_or_else(|_| Err(io::Error::new(io::ErrorKind::TimedOut, "no response from the host")))?;
    // Detect a socket that has connected to itself. If the target is an unused local port, TCP may pick it as the source port.
    if tcp.local_addr()? == address { Err(io::ErrorKind::ConnectionRefused.into()) } else { Ok(tcp) }
}
