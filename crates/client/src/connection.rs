//! A client connection that sends and receives parsed elements.
//!
//! It sends no initial presence, and answers no IQs. It reads from its socket only while the caller waits for a stanza.

mod resumption;

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use conclave_xmpp::parser::NAMESPACES_MAX;
use conclave_xmpp::{Element, FullJid, Jid, Parser, ParserLimits, XmlEvent, ns};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::{login, tls};

/// The parser's limits on what a server sends. They keep a test from exhausting memory, but are generous, so that the test and
/// not the parser judges the server.
pub const LIMITS: ParserLimits = ParserLimits {
    stanza_bytes_max: 16 * 1024 * 1024,
    depth_max: 256,
    attributes_max: 1024,
    namespaces_max: NAMESPACES_MAX,
    stream_bytes_max: None,
};

const READ_BYTES: usize = 16 * 1024;

/// TCP, with or without TLS.
trait Socket: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send + Sync> Socket for S {}

/// A client that is logged in.
pub struct Connection {
    socket: Box<dyn Socket>,
    has_tls: bool,
    /// The CAs of a client that wants TLS. A resumption verifies its server by them too.
    roots: Option<Arc<RootCertStore>>,
    parser: Parser,
    jid: FullJid,
    /// Whether the server has closed its stream or the connection.
    closed: bool,
    /// `Some` once stream management is enabled.
    counts: Option<resumption::Counts>,
    /// Queued bytes that are not written yet, for example because a future was dropped.
    unwritten: io::Cursor<Vec<u8>>,
}

/// What went wrong between a client and the server.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    #[error("cannot connect to {address}: {source}")]
    Unreachable {
        /// Host and port.
        address: String,
        source: io::Error,
    },
    #[error("the connection was lost: {0}")]
    Broken(#[from] io::Error),
    /// The server closed its stream or the connection.
    #[error("the server closed the stream")]
    Closed,
    #[error("the server sent invalid XML: {0}")]
    Xml(String),
    /// A deadline passed. The string names what the server should have done.
    #[error("the server did not {0} in time")]
    Late(&'static str),
    #[error("the server offers no STARTTLS, and a password goes without TLS only to a loopback address")]
    NoTls,
    #[error("the TLS handshake failed: {0}")]
    Tls(Box<dyn std::error::Error + Send + Sync>),
    #[error("the server does not offer SASL PLAIN{}; it offers: {offered}", if *.has_tls { "" } else { " without TLS" })]
    NoPlain {
        has_tls: bool,
        /// The mechanisms that the server offers.
        offered: String,
    },
    #[error("the server refused {what}: {answer}")]
    Refused {
        /// The step of the login that failed.
        what: &'static str,
        answer: String,
    },
    /// The server no longer has the client's session.
    #[error("the server refused to resume the session")]
    NotResumed,
    /// The server's count of handled stanzas has decreased, or exceeds the number sent (XEP-0198).
    #[error("the server reports {said} handled stanzas, but had acknowledged {acknowledged} and was sent {sent}")]
    Miscount {
        /// The `h` attribute that the server sent.
        said: String,
        /// The server's highest count so far.
        acknowledged: usize,
        /// How many stanzas the client has sent.
        sent: usize,
    },
    /// A server may bind a different resource from the requested one (RFC 6120 §7.7).
    #[error("the server bound `{bound}` instead of `{wished}`")]
    OtherAddress { bound: String, wished: String },
}

impl Connection {
    /// Logs in without TLS, and binds the resource of the JID. `address` is host and port.
    pub async fn open(address: &str, jid: FullJid, password: &str, deadline: Instant) -> Result<Connection, ConnectionError> {
        let mut connection = Connection::logged_in(address, jid, password, None, deadline).await?;
        connection.bind(deadline).await?;
        Ok(connection)
    }

    /// Like [`Connection::open`], but with STARTTLS, which only a server on loopback may lack. The certificate must be one of
    /// `roots`, or be issued by one for the JID's domain.
    pub async fn open_securely(
        address: &str,
        jid: FullJid,
        password: &str,
        roots: RootCertStore,
        deadline: Instant,
    ) -> Result<Connection, ConnectionError> {
        let mut connection = Connection::logged_in(address, jid, password, Some(Arc::new(roots)), deadline).await?;
        connection.bind(deadline).await.map(|()| connection)
    }

    async fn logged_in(
        address: &str,
        jid: FullJid,
        password: &str,
        roots: Option<Arc<RootCertStore>>,
        deadline: Instant,
    ) -> Result<Connection, ConnectionError> {
        let (mut connection, server) = Connection::connect(address, jid, deadline).await?;
        let mut features = connection.open_stream(deadline).await?;

        if let Some(roots) = &roots {
            if features.child("starttls", ns::TLS).is_some() {
                connection = connection.start_tls(RootCertStore::clone(roots), deadline).await?;
                features = connection.open_stream(deadline).await?;
            } else if !server.to_canonical().is_loopback() {
                return Err(ConnectionError::NoTls);
            }
        }

        connection.roots = roots;
        connection.log_in(&features, password, deadline).await?;
        Ok(connection)
    }

    /// Also returns the server's IP address.
    async fn connect(address: &str, jid: FullJid, deadline: Instant) -> Result<(Connection, IpAddr), ConnectionError> {
        let unreachable = |source| ConnectionError::Unreachable { address: address.to_owned(), source };
        let socket = match timeout_at(deadline, TcpStream::connect(address)).await {
            Ok(connected) => connected.map_err(unreachable)?,
            Err(_) => return Err(unreachable(io::ErrorKind::TimedOut.into())),
        };
        socket.set_nodelay(true)?;
        let server = socket.peer_addr()?.ip();
        let connection = Connection {
            socket: Box::new(socket),
            has_tls: false,
            roots: None,
            parser: Parser::new(LIMITS),
            jid,
            closed: false,
            counts: None,
            unwritten: io::Cursor::default(),
        };
        Ok((connection, server))
    }

    /// The full JID that this connection has bound.
    pub fn jid(&self) -> &FullJid {
        &self.jid
    }

    pub async fn send(&mut self, stanza: &Element, deadline: Instant) -> Result<(), ConnectionError> {
        let text = match &mut self.counts {
            Some(counts) => counts.sent(stanza),
            None => stanza.to_string(),
        };
        self.write(&text, deadline).await
    }

    /// The next stanza, or `None` if the deadline passes first. This method is cancel safe.
    pub async fn next(&mut self, deadline: Instant) -> Result<Option<Element>, ConnectionError> {
        while !self.closed {
            match self.parser.next().map_err(|error| ConnectionError::Xml(error.to_string()))? {
                Some(XmlEvent::Element(element)) => match self.count(element)? {
                    Some(stanza) => return Ok(Some(stanza)),
                    None => continue,
                },
                Some(XmlEvent::StreamClose) => break,
                Some(XmlEvent::StreamOpen(_)) => continue,
                None => {}
            }
            // Ignore write errors: stanzas that arrived before the connection broke must still be read.
            let _ = self.write("", deadline).await;
            let mut bytes = [0; READ_BYTES];
            match timeout_at(deadline, self.socket.read(&mut bytes)).await {
                Err(_) => return Ok(None),
                Ok(Ok(0)) => break,
                // TLS reports a connection that ends without its alert in this way.
                Ok(Err(cause)) if cause.kind() == io::ErrorKind::UnexpectedEof => break,
                Ok(read) => self.parser.push(&bytes[..read?]),
            }
        }
        self.closed = true;
        Err(ConnectionError::Closed)
    }

    /// Closes the stream, and waits until the server has closed its own. By then, the server has finished ending the session.
    pub async fn close(mut self, deadline: Instant) -> Result<(), ConnectionError> {
        // A failed write means that the server has already closed the connection.
        if self.write("</stream:stream>", deadline).await.is_err() {
            return Ok(());
        }
        loop {
            match self.next(deadline).await {
                Ok(Some(_)) => {}
                Ok(None) => return Err(ConnectionError::Late("close its stream")),
                Err(ConnectionError::Closed | ConnectionError::Broken(_)) => return Ok(()),
                Err(other) => return Err(other),
            }
        }
    }

    /// The next stream gets a new parser, so no bytes from before the handshake count (RFC 6120 §5.4.3.3).
    async fn start_tls(mut self, roots: RootCertStore, deadline: Instant) -> Result<Connection, ConnectionError> {
        self.send(&Element::new("starttls", ns::TLS), deadline).await?;
        let answer = self.awaited("answer STARTTLS", deadline).await?;
        if !answer.is("proceed", ns::TLS) {
            return Err(ConnectionError::Refused { what: "STARTTLS", answer: answer.to_string() });
        }
        // A certificate has an internationalised name in Punycode (RFC 5280 §7.2).
        let domain = idna::domain_to_ascii(self.jid.domain()).unwrap_or_default();
        let domain = ServerName::try_from(domain).map_err(|cause| ConnectionError::Tls(cause.into()))?;
        let handshake = tls::connector(roots).map_err(|cause| ConnectionError::Tls(cause.into()))?.connect(domain, self.socket);
        let socket = timeout_at(deadline, handshake).await.map_err(|_| ConnectionError::Late("finish the TLS handshake"))?;
        Ok(Connection { socket: Box::new(socket.map_err(|cause| ConnectionError::Tls(cause.into()))?), has_tls: true, ..self })
    }

    async fn log_in(&mut self, features: &Element, password: &str, deadline: Instant) -> Result<(), ConnectionError> {
        let offered: Vec<String> = features
            .child("mechanisms", ns::SASL)
            .map(|mechanisms| mechanisms.children().map(Element::text).collect())
            .unwrap_or_default();
        if !offered.iter().any(|mechanism| mechanism.trim() == "PLAIN") {
            let offered = if offered.is_empty() { "none".to_owned() } else { offered.join(", ") };
            return Err(ConnectionError::NoPlain { has_tls: self.has_tls, offered });
        }
        self.send(&login::auth(&self.jid, password), deadline).await?;
        let answer = self.awaited("answer the login", deadline).await?;
        match answer.is("success", ns::SASL) {
            true => self.open_stream(deadline).await.map(drop),
            false => Err(ConnectionError::Refused { what: "the login", answer: answer.to_string() }),
        }
    }

    async fn bind(&mut self, deadline: Instant) -> Result<(), ConnectionError> {
        self.send(&login::bind(&self.jid), deadline).await?;
        let answer = self.awaited("answer the resource binding request", deadline).await?;
        let bound = answer.child("bind", ns::BIND).and_then(|bind| bind.child("jid", ns::BIND)).map(Element::text);
        let Some(bound) = bound.filter(|_| answer.attribute("type") == Some("result")) else {
            return Err(ConnectionError::Refused { what: "resource binding", answer: answer.to_string() });
        };
        match Jid::parse(bound.trim()) {
            Ok(jid) if jid.as_str() == self.jid.as_str() => Ok(()),
            _ => Err(ConnectionError::OtherAddress { bound, wished: self.jid.as_str().to_owned() }),
        }
    }

    /// Opens a stream, for the first time or after STARTTLS or the login, and reads the features.
    async fn open_stream(&mut self, deadline: Instant) -> Result<Element, ConnectionError> {
        self.parser = Parser::new(LIMITS);
        self.write(&login::header(&self.jid), deadline).await?;
        let features = self.awaited("send its stream features", deadline).await?;
        match features.is("features", ns::STREAM) {
            true => Ok(features),
            false => Err(ConnectionError::Refused { what: "the stream", answer: features.to_string() }),
        }
    }

    async fn awaited(&mut self, what: &'static str, deadline: Instant) -> Result<Element, ConnectionError> {
        self.next(deadline).await?.ok_or(ConnectionError::Late(what))
    }

    fn queue(&mut self, text: &str) {
        let written = self.unwritten.position() as usize;
        self.unwritten.set_position(0);
        self.unwritten.get_mut().drain(..written);
        self.unwritten.get_mut().extend_from_slice(text.as_bytes());
    }

    async fn write(&mut self, text: &str, deadline: Instant) -> Result<(), ConnectionError> {
        self.queue(text);
        let writing = async {
            self.socket.write_all_buf(&mut self.unwritten).await?;
            self.socket.flush().await
        };
        match timeout_at(deadline, writing).await {
            Ok(written) => Ok(written?),
            Err(_) => Err(ConnectionError::Late("read what was sent")),
        }
    }
}
