//! An XMPP client for the demo. It logs in to an account of `conclave dev`, and waits for stanzas until its connection ends.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use conclave_client::{Connection, ConnectionError};
use conclave_xmpp::{Element, FullJid};
use tokio::time::Instant;

use crate::dev::PASSWORD;

/// Effectively no timeout: it is longer than any demo. Callers apply their own timeouts.
const PATIENCE: Duration = Duration::from_secs(3600);

/// A client that is logged in.
pub struct DemoClient(Connection);

/// Why a demo client has failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientFailure {
    #[error("the connection failed: {0}")]
    Broken(io::Error),
    #[error("the server closed the stream")]
    Closed,
    #[error("the server sent an invalid XMPP stream: {0}")]
    Strange(String),
    /// The server refused a request of the client. A retry may succeed.
    #[error("the server refused the request: {0}")]
    Refused(String),
}

impl DemoClient {
    /// Logs in and binds a resource.
    pub async fn log_in(door: SocketAddr, account: &str) -> Result<DemoClient, ClientFailure> {
        let jid = FullJid::parse(&format!("{account}@localhost/demo"));
        let jid = jid.map_err(|error| ClientFailure::Refused(error.to_string()))?;
        Ok(DemoClient(Connection::open(&door.to_string(), jid, PASSWORD, deadline()).await?))
    }

    pub async fn send(&mut self, stanza: &Element) -> Result<(), ClientFailure> {
        Ok(self.0.send(stanza, deadline()).await?)
    }

    /// The next stanza. Cancel-safe.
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
