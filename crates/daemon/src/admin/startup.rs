//! The admin socket of a node that has not yet registered with meta. The node stays in that state as long as meta has no quorum.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::{fmt, io};

use conclave_config::Settings;
use serde::{Deserialize, Serialize};
use tokio::io::BufReader;
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::identity::IdentitySummary;
use super::listener::{self, SILENCE_MAX, SocketFile, malformed, read_line, say};
use super::operations::upkeep::SetLogLevel;
use super::{AdminError, AdminRequest, Refusal, SocketRequest};

/// The status of a node that has not yet registered with meta.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct Starting {
    /// What the node is waiting for, as a phrase that begins with "for".
    pub waits: String,
    /// `None` (null in JSON) if the node has not joined a cluster yet.
    pub identity: Option<IdentitySummary>,
    /// The addresses of the node's monitoring listener.
    pub http: Vec<SocketAddr>,
}

impl fmt::Display for Starting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the node is running, but does not serve yet: it waits {}", self.waits)
    }
}

/// The parts of a node that exist before it registers with meta.
#[derive(Clone)]
pub struct Early {
    pub settings: Arc<Settings>,
    /// Returns what the node waits for before it accepts clients; `None` once it serves.
    pub waits_for: Arc<dyn Fn() -> Option<String> + Send + Sync>,
    /// The addresses of the node's HTTP listeners for monitoring.
    pub http: Vec<SocketAddr>,
    /// Cancelled when the node shuts down.
    pub ended: CancellationToken,
}

/// Creates the admin socket, unless another process listens on it. This node has not locked the data directory yet, so another
/// node may be running there.
///
/// Returns `None` on any error. The node tries again after registering with meta, and reports errors then.
pub async fn bind(path: &Path) -> Option<(UnixListener, SocketFile)> {
    let cause = UnixStream::connect(path).await.err()?;
    let is_free = matches!(cause.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused);
    if is_free { listener::bind(path).ok() } else { None }
}

impl Early {
    /// Answers requests on the admin socket during startup, until this future is dropped.
    pub async fn serve(self, socket: Option<&UnixListener>) -> Infallible {
        match socket {
            Some(socket) => listener::accept(socket, |stream| self.clone().answer_once(stream)).await,
            None => std::future::pending().await,
        }
    }

    /// Answers one request and closes the connection. Otherwise a client could stay connected to this startup handler after the
    /// node has started.
    async fn answer_once(self, stream: UnixStream) -> io::Result<()> {
        let mut stream = BufReader::new(stream);
        let Some(asked) = timeout(SILENCE_MAX, read_line(&mut stream)).await?? else { return Ok(()) };
        let waits = (self.waits_for)().unwrap_or_else(|| "for nothing any more; retry".to_owned());
        let starting = Starting { waits, identity: IdentitySummary::read(&self.settings.dir), http: self.http };
        let answer = match serde_json::from_slice(&asked) {
            Ok(AdminRequest::GetStatus(_) | AdminRequest::GetClusterStatus(_)) => Refusal::Starting(Box::new(starting)).encode(),
            Ok(AdminRequest::SetLogLevel(log)) => {
                log.apply(&self.settings, &self.ended).map_or_else(AdminError::encode, SetLogLevel::encode_output)
            }
            Ok(_) => AdminError::unavailable(format!("{starting}. Retry after `conclave cluster wait`")).encode(),
            Err(cause) => malformed(&cause),
        };
        say(&mut stream, answer).await
    }
}
