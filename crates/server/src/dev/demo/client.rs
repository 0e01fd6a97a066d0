//! A client of the demo, with an account of `conclave dev`. It waits for stanzas as long as its connection lives.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use conclave_client::{Connection, ConnectionError};
use conclave_xmpp::{Element, FullJid};
use tokio::time::Instant;

/// The password of all accounts of `conclave dev`.
const PASSWORD: &str = "password";

/// Longer than any demo. Callers set their own limits.
const PATIENCE: Duration = Duration::from_secs(3600);

/// A client that is logged in.
pub struct Client(Connection);

/// Why a client cannot chat.
#[derive(Debug)]
pub enum ClientFailure {
    /// The connection cannot be made, or broke.
    Broken(io::Error),
    /// The server closed the stream.
    Closed,
    /// The server sent something that is no XMPP stream.
    Strange(String),
    /// The server refused a step. It may agree later.
    Refused(String),
}

impl Client {
    /// Logs in and binds a resource.
    pub async fn log_in(door: SocketAddr, account: &str) -> Result<Client, ClientFailure> {
        let jid = FullJid::parse(&format!("{account}@localhost/demo"));
        let jid = jid.map_err(|error| ClientFailure::Refused(error.to_string()))?;
        Ok(Client(Connection::open(&door.to_string(), jid, PASSWORD, deadline()).await?))
    }

    /// Sends a stanza.
    pub async fn send(&mut self, stanza: &Element) -> Result<(), ClientFailure> {
        Ok(self.0.send(stanza, deadline()).await?)
    }

    /// The next stanza. Dropping the future loses nothing.
    pub async fn next(&mut self) -> Result<Element, ClientFailure> {
        self.0.next(deadline()).await?.ok_or(ClientFailure::Closed)
    }
}

fn deadline() -> Instant {
    Instant::now() + PATIENCE
}

impl From<ConnectionError> for ClientFailure {
    fn from(error: ConnectionError) -> ClientFailure {
        match error {
            ConnectionError::Unreachable { source, .. } | ConnectionError::Broken(source) => ClientFailure::Broken(source),
            ConnectionError::Closed => ClientFailure::Closed,
            ConnectionError::Xml(text) => ClientFailure::Strange(text),
            ConnectionError::Refused { answer, .. } => ClientFailure::Refused(answer),
            other => ClientFailure::Refused(other.to_string()),
        }
    }
}

impl fmt::Display for ClientFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClientFailure::Broken(cause) => write!(f, "the connection failed: {cause}"),
            ClientFailure::Closed => f.write_str("the server closed the stream"),
            ClientFailure::Strange(text) => write!(f, "the server sent an invalid XMPP stream: {text}"),
            ClientFailure::Refused(text) => write!(f, "the server refused the request: {text}"),
        }
    }
}
