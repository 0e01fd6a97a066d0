//! Drives the machine of a remote's stream over a connection.

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use conclave_xmpp::peer::{End, Event, Machine, Role};
use conclave_xmpp::{BareJid, StreamError};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// Timeout for closing a stream that has no more stanzas for us.
pub(super) const CLOSE_MAX: Duration = Duration::from_millis(300);

/// Before an orderly close, the gateway waits this long until the stream has no unconfirmed stanza.
pub const SETTLE_MAX: Duration = Duration::from_secs(1);

/// The gateway sends its closing tag when the remote has paused this long. ejabberd drops the stanzas that it is just routing.
pub(super) const PAUSE: Duration = Duration::from_millis(30);

/// After its closing tag, the gateway reads this long for that of the remote. A handover pauses all remotes meanwhile.
pub const LAST_READ_MAX: Duration = Duration::from_secs(2);

/// Timeout for one address of a remote to answer. After it, the next address is tried.
pub(super) const ADDRESS_MAX: Duration = Duration::from_secs(5);

/// The size of one read: a whole TLS record.
const READ_BYTES: usize = 16 * 1024;

/// The most bytes of negotiation that may wait for a remote, which could otherwise ask for ever and read no answer.
const UNSENT_BYTES_MAX: usize = 64 * 1024;

/// Finds a vanished remote on an idle connection within two minutes, and keeps the entries of NATs alive.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(15)).with_retries(4);

pub(super) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// A socket or a forwarded connection, with or without TLS.
pub(super) type Io = Box<dyn Duplex>;

/// Whatever must live as long as a connection, such as its slot.
pub(super) type Permits = Box<dyn Send>;

/// A connection that this node or another has accepted.
pub(super) struct Accepted {
    pub address: SocketAddr,
    pub io: Io,
    pub permits: Permits,
    /// Cancelled when the node that forwards the connection stops.
    pub leaving: CancellationToken,
}

impl Accepted {
    pub fn here(address: SocketAddr, tcp: TcpStream, permits: Permits) -> Accepted {
        Accepted { address, io: Box::new(tcp), permits, leaving: CancellationToken::new() }
    }
}

pub(super) struct RemoteConnection<R> {
    pub io: Io,
    pub machine: Machine<R>,
    unsent: Vec<u8>,
    has_said_farewell: bool,
}

impl<R: Role> RemoteConnection<R> {
    pub fn new(io: Io, machine: Machine<R>) -> RemoteConnection<R> {
        RemoteConnection { io, machine, unsent: Vec::new(), has_said_farewell: false }
    }

    /// The next event other than `Send`. Reads on while a write is blocked. Cancel-safe.
    pub async fn next(&mut self) -> Result<Event, End> {
        loop {
            // One read may hold hundreds of stanzas. The sessions must get to empty their inboxes in between.
            tokio::task::consume_budget().await;
            match self.machine.poll()? {
                Some(Event::Send(xml)) => self.send(&xml)?,
                Some(event) => return Ok(event),
                None => poll_fn(|context| self.poll_read(context)).await.map_err(broken)?,
            }
        }
    }

    /// Queues an element, unless our stream has ended.
    pub fn send(&mut self, xml: &str) -> Result<(), End> {
        if self.has_said_farewell {
            return Ok(());
        }
        if self.unsent.len() > UNSENT_BYTES_MAX {
            return Err(End::Broken("the peer does not read its answers".to_owned()));
        }

        self.unsent.extend(xml.as_bytes());
        Ok(())
    }

    /// Negotiates until the stream is authenticated and all our answers are written.
    pub async fn proven(&mut self) -> Result<BareJid, End> {
        loop {
            if let Event::Proven(domain) = self.next().await? {
                return self.flush().await.map(|()| domain);
            }
        }
    }

    pub async fn flush(&mut self) -> Result<(), End> {
        poll_fn(|context| self.poll_send(context)).await.map_err(broken)
    }

    /// Takes `io` out, to be wrapped and put back. Meanwhile the connection behaves as closed.
    pub fn take_io(&mut self) -> Io {
        std::mem::replace(&mut self.io, Box::new(tokio::io::empty()))
    }

    /// Queues the end of our stream, once. The remote's stream can still be read (RFC 6120 §4.4).
    pub fn say_farewell(&mut self, error: Option<&StreamError>) {
        if !std::mem::replace(&mut self.has_said_farewell, true) {
            self.unsent.extend(self.machine.farewell(error).as_bytes());
        }
    }

    pub async fn close(mut self, end: &End) {
        if matches!(end, End::Broken(_)) {
            return;
        }
        self.say_farewell(end.error());
        let closing = async {
            if self.flush().await.is_ok() && self.io.shutdown().await.is_ok() {
                self.drain(end).await;
            }
        };
        let _ = timeout(CLOSE_MAX, closing).await;
    }

    /// Discards input until the remote closes. Unread bytes would reset the connection, and the remote could lose our stream
    /// error.
    pub async fn drain(&mut self, end: &End) {
        if end.error().is_some() {
            let _ = tokio::io::copy(&mut self.io, &mut tokio::io::sink()).await;
        }
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // If a write fails, the read still gets what the remote sent before, and then fails too.
        let _ = self.poll_send(context);
        let mut bytes = [MaybeUninit::uninit(); READ_BYTES];
        let mut buffer = ReadBuf::uninit(&mut bytes);
        ready!(Pin::new(&mut self.io).poll_read(context, &mut buffer))?;
        self.machine.push(buffer.filled());
        Poll::Ready(if buffer.filled().is_empty() { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) })
    }

    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.unsent.is_empty() {
            match ready!(Pin::new(&mut self.io).poll_write(context, &self.unsent))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => drop(self.unsent.drain(..written)),
            }
        }
        Pin::new(&mut self.io).poll_flush(context)
    }
}

pub(super) fn broken(cause: io::Error) -> End {
    let is_closed = cause.kind() == io::ErrorKind::UnexpectedEof;
    End::Broken(if is_closed { "the peer closed the connection".to_owned() } else { cause.to_string() })
}

/// Runs a step of an outgoing stream with a timeout.
pub(super) async fn within<T, E: From<End>>(max: Duration, step: impl Future<Output = Result<T, E>>) -> Result<T, E> {
    timeout(max, step).await.unwrap_or_else(|_| Err(End::Broken(format!("no answer within {} s", max.as_secs())).into()))
}

pub(super) fn tuned(tcp: TcpStream) -> TcpStream {
    // These fail only on a connection that is already broken, which the first read reports.
    let _ = (tcp.set_nodelay(true), SockRef::from(&tcp).set_tcp_keepalive(&KEEPALIVE));
    tcp
}
