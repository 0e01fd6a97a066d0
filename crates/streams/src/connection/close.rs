//! The end of a connection: what the client still gets, and what its session leaves behind.

use std::io;
use std::time::Duration;

use conclave_node::metrics::SessionEnd;
use conclave_node::session::OpenSession;
use conclave_node::session::handle::End;
use conclave_xmpp::stream_error::StreamError;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::time::timeout;

use super::refusals::why_ended;
use super::{Connection, Done};

/// How long a client may take to accept the last bytes, and again for the closing of TLS and of the connection.
pub(super) const FAREWELL_MAX: Duration = Duration::from_millis(500);

/// Bytes that the server reads before it closes, at most: those that a client may have under way. The connection of a client that sends more may be reset.
const UNDER_WAY_MAX: u64 = 256 * 1024;

/// How long a client that reads too slowly has to take the rest of a stanza, so that it also gets the reason for the end.
pub(super) const SLOW_FAREWELL_MAX: Duration = Duration::from_secs(5);

impl Connection {
    pub(super) async fn run(&mut self) -> io::Result<Done> {
        let served = self.serve_stream().await;
        if served.is_err() || self.farewell == SessionEnd::Lost {
            self.park();
        }
        self.managed = None;
        // Dropping it ends the session; see `Drop` of `OpenSession`.
        if let Some(session) = self.session.take() {
            let farewell = if served.is_err() { SessionEnd::Lost } else { self.farewell };
            let is_stopping = self.terms.shutdown.is_cancelled();
            self.terms.hub.metrics.sessions_ended.count(why_ended(session.handle(), is_stopping).unwrap_or(farewell));
        }
        if let Ok(Done::Closed) = served {
            // Nobody waits for a client that does not answer.
            let _ = timeout(FAREWELL_MAX, self.close()).await;
        }
        served
    }

    /// Closes our side, and waits until the client has closed its own. Reads the bytes that the client had under way: closing without reading them resets the
    /// connection, and the client could lose our last bytes.
    async fn close(&mut self) -> io::Result<()> {
        self.io.shutdown().await?;
        // A node that stops reads only the bytes that are here. The others have to know soon that it has ended, because its clients come back through them.
        let patience = if self.terms.shutdown.is_cancelled() { Duration::ZERO } else { FAREWELL_MAX };
        let (mut under_way, mut nowhere) = ((&mut self.io).take(UNDER_WAY_MAX), sink());
        timeout(patience, copy(&mut under_way, &mut nowhere)).await.map_or(Ok(()), |taken| taken.map(drop))
    }

    /// The client has closed its stream. Its leaves are committed, and the presences that follow from them are written, before we close ours.
    pub(super) async fn leave(&mut self) -> io::Result<()> {
        if let Some(session) = &mut self.session {
            session.requests.end_in_rooms(true).await;
        }
        self.acknowledge();
        self.managed = None;
        self.write_what_waits().await
    }

    /// Ends the stream from our side. The session's leaves are committed first, unless the node stops: then its seats are kept for the grace.
    pub(super) async fn end(&mut self, error: StreamError) -> io::Result<Done> {
        self.actions.clear();
        let has_moved = self.session.as_ref().is_some_and(|session| session.handle().why_ended() == Some(End::Moved));
        match (has_moved, self.session.as_ref().is_some_and(OpenSession::is_stopped), &mut self.session) {
            // A client that reads a closing tag does not resume.
            (true, true, _) => return Ok(Done::Closed),
            // The node that has the session now says how many of its stanzas are handled.
            (true, false, _) => self.managed = None,
            (false, false, Some(session)) => session.requests.end_in_rooms(false).await,
            (false, ..) => {}
        }
        self.answer(|stream, out| stream.fail(error, out));
        self.acknowledge_last();
        let patience = if self.terms.shutdown.is_cancelled() { FAREWELL_MAX } else { SLOW_FAREWELL_MAX };
        let said = timeout(patience, self.carry_out()).await;
        said.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?.map(|_| Done::Closed)
    }

    /// Writes the stanzas that are ready. If the session is to end, stops after the first batch that the client does not take at once.
    pub(super) async fn write_what_waits(&mut self) -> io::Result<()> {
        while self.session.as_ref().is_some_and(|session| session.outflow.is_ready(session.handle().outbound())) {
            if self.write_outgoing().await?.is_some() {
                break;
            }
        }
        Ok(())
    }
}
