//! A client that reads and writes elements.
//!
//! It sends no initial presence, and answers no IQs. It reads from its socket only while the caller waits for a stanza.

mod resuming;

use std::io;

use conclave_xmpp::parser::NAMESPACES_MAX;
use conclave_xmpp::{Element, Event, FullJid, Jid, Limits, Parser, ns};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use crate::login;

/// What a server may send. The limits keep a test from eating the machine's memory. They are wide, because the tests judge the
/// server, and the parser should not.
pub const LIMITS: Limits = Limits {
    stanza_bytes_max: 16 * 1024 * 1024,
    depth_max: 256,
    attributes_max: 1024,
    namespaces_max: NAMESPACES_MAX,
    stream_bytes_max: None,
};

/// How much is read from the socket at once, in bytes.
const READ_BYTES: usize = 16 * 1024;

/// A client that is logged in.
pub struct Connection {
    socket: TcpStream,
    parser: Parser,
    jid: FullJid,
    /// Whether the server has closed its stream or the connection.
    closed: bool,
    /// Only with stream management.
    counts: Option<resuming::Counts>,
    /// Bytes that a dropped future has not written.
    unwritten: io::Cursor<Vec<u8>>,
}

/// What went wrong between a client and the server.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// There is no connection to this address.
    #[error("cannot connect to {address}: {source}")]
    Unreachable {
        /// Host and port.
        address: String,
        source: io::Error,
    },
    /// The connection broke.
    #[error("the connection was lost: {0}")]
    Broken(#[from] io::Error),
    /// The server closed its stream or the connection.
    #[error("the server closed the stream")]
    Closed,
    /// The server sent something that is no XMPP stream.
    #[error("the server sent invalid XML: {0}")]
    Xml(String),
    /// The server let the client wait for too long.
    #[error("the server did not {0} in time")]
    Late(&'static str),
    /// The server does not offer PLAIN.
    #[error("the server does not offer SASL PLAIN without TLS; it offers: {offered}")]
    NoPlain {
        /// The mechanisms that it offers.
        offered: String,
    },
    /// The server refused a step of the login.
    #[error("the server refused {what}: {answer}")]
    Refused {
        /// The step.
        what: &'static str,
        /// The server's answer.
        answer: String,
    },
    /// The server has no session for the client any more.
    #[error("the server refused to resume the session")]
    NotResumed,
    /// The server's count of the client's stanzas goes back, or is too high (XEP-0198).
    #[error("the server reports {said} handled stanzas, but had acknowledged {acknowledged} and was sent {sent}")]
    Miscount {
        /// The count.
        said: String,
        /// The server's highest count so far.
        acknowledged: usize,
        /// How many stanzas the client has sent.
        sent: usize,
    },
    /// The server may bind another resource than the client asks for (RFC 6120 §7.7).
    #[error("the server bound `{bound}` instead of `{wished}`")]
    OtherAddress {
        /// What the server bound.
        bound: String,
        /// What the client asked for.
        wished: String,
    },
}

impl Connection {
    /// Logs in and binds the resource of the JID. `address` is host and port.
    pub async fn open(address: &str, jid: FullJid, password: &str, deadline: Instant) -> Result<Connection, ConnectionError> {
        let mut connection = Connection::logged_in(address, jid, password, deadline).await?;
        connection.bind(deadline).await?;
        Ok(connection)
    }

    async fn logged_in(address: &str, jid: FullJid, password: &str, deadline: Instant) -> Result<Connection, ConnectionError> {
        let unreachable = |source| ConnectionError::Unreachable { address: address.to_owned(), source };
        let socket = match timeout_at(deadline, TcpStream::connect(address)).await {
            Ok(connected) => connected.map_err(unreachable)?,
            Err(_) => return Err(unreachable(io::ErrorKind::TimedOut.into())),
        };
        socket.set_nodelay(true)?;
        let mut connection = Connection {
            socket,
            parser: Parser::new(LIMITS),
            jid,
            closed: false,
            counts: None,
            unwritten: io::Cursor::default(),
        };
        connection.log_in(password, deadline).await?;
        connection.open_stream(deadline).await?;
        Ok(connection)
    }

    /// The address that this connection has bound.
    pub fn jid(&self) -> &FullJid {
        &self.jid
    }

    /// Sends a stanza.
    pub async fn send(&mut self, stanza: &Element, deadline: Instant) -> Result<(), ConnectionError> {
        let text = match &mut self.counts {
            Some(counts) => counts.sent(stanza),
            None => stanza.to_string(),
        };
        self.write(&text, deadline).await
    }

    /// The next stanza, or nothing if the deadline passes first. Dropping the future loses nothing.
    pub async fn next(&mut self, deadline: Instant) -> Result<Option<Element>, ConnectionError> {
        while !self.closed {
            match self.parser.next().map_err(|error| ConnectionError::Xml(error.to_string()))? {
                Some(Event::Element(element)) => match self.count(element)? {
                    Some(stanza) => return Ok(Some(stanza)),
                    None => continue,
                },
                Some(Event::StreamClose) => break,
                Some(Event::StreamOpen(_)) => continue,
                None => {}
            }
            // The stanzas before a break are still to be read.
            let _ = self.write("", deadline).await;
            let mut bytes = [0; READ_BYTES];
            match timeout_at(deadline, self.socket.read(&mut bytes)).await {
                Err(_) => return Ok(None),
                Ok(Ok(0)) => break,
                Ok(read) => self.parser.push(&bytes[..read?]),
            }
        }
        self.closed = true;
        Err(ConnectionError::Closed)
    }

    /// Closes the stream, and waits until the server has closed its own. By then the server has done everything that follows from
    /// the end of the stream.
    pub async fn close(mut self, deadline: Instant) -> Result<(), ConnectionError> {
        // The server may have closed the connection already. Then it needs no farewell.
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

    async fn log_in(&mut self, password: &str, deadline: Instant) -> Result<(), ConnectionError> {
        let features = self.open_stream(deadline).await?;
        let offered: Vec<String> = features
            .child("mechanisms", ns::SASL)
            .map(|mechanisms| mechanisms.children().map(Element::text).collect())
            .unwrap_or_default();
        if !offered.iter().any(|mechanism| mechanism.trim() == "PLAIN") {
            let offered = if offered.is_empty() { "none".to_owned() } else { offered.join(", ") };
            return Err(ConnectionError::NoPlain { offered });
        }
        self.send(&login::auth(&self.jid, password), deadline).await?;
        let answer = self.awaited("answer the login", deadline).await?;
        match answer.is("success", ns::SASL) {
            true => Ok(()),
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

    /// Opens a stream, for the first time or after the login, and reads the features.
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
        match timeout_at(deadline, self.socket.write_all_buf(&mut self.unwritten)).await {
            Ok(written) => Ok(written?),
            Err(_) => Err(ConnectionError::Late("read what was sent")),
        }
    }
}
