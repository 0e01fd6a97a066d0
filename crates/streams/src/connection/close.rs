//! Closes a connection: writes the last bytes to the client, and ends or parks its session.

use std::io;
use std::time::Duration;

use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::handle::EndCause;
use conclave_node::telemetry::metrics::SessionEnd;
use conclave_xmpp::stream_error::StreamError;
use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::time::timeout;

use super::hang_up::is_hang_up;
use super::{Connection, Done, tcp_of};

/// How long a closing connection waits for the client to accept the last bytes, and then again for TLS and TCP to close.
pub(super) const FAREWELL_MAX: Duration = Duration::from_millis(500);

/// The maximum number of bytes that the server reads and discards while it closes a connection. That covers what a client may
/// have in flight. If a client sends more, its connection may be reset.
const UNDER_WAY_MAX: u64 = 256 * 1024;

/// How long a slow client gets to read the rest of a half-written stanza before a stream error. The server cannot send the error
/// in the middle of a stanza.
pub(super) const SLOW_FAREWELL_MAX: Duration = Duration::from_secs(5);

impl Connection {
    pub(super) async fn run(&mut self) -> io::Result<Done> {
        self.reset_on_close(true);
        let served = self.serve_stream().await;
        self.reset_on_close(false);

        if self.managed.is_none() && served.as_ref().is_err_and(is_hang_up) {
            Box::pin(self.route_remaining_input()).await;
        }

        let is_adopted = self.session.as_ref().is_some_and(|session| session.handle().is_adopted_elsewhere());
        if served.is_err() || self.farewell == SessionEnd::Lost {
            self.park();
        }
        self.managed = None;
        // Dropping the session ends it; see `Drop` of `OpenSession`.
        if let Some(session) = self.session.take() {
            let farewell = if served.is_err() { SessionEnd::Lost } else { self.farewell };
            let is_stopping = self.terms.shutdown.is_cancelled();
            let otherwise = if is_stopping { SessionEnd::Stopped } else { farewell };
            self.terms.hub.metrics.sessions_ended.count(session.handle().end_label().unwrap_or(otherwise));
        }
        if is_adopted {
            // The client resumes as soon as the connection closes, and a count that the adopter refuses would end the session.
            Box::pin(self.terms.shutdown.run_until_cancelled(self.terms.hub.journal.await_reclaims())).await;
        }
        if let Ok(Done::Closed) = served {
            // The server does not wait long for an unresponsive client.
            let _ = timeout(FAREWELL_MAX, self.close()).await;
        }
        served
    }

    /// Makes the kernel reset the connection if the process dies. Some clients notice a reset at once, but ignore the bare end of a
    /// TLS connection for minutes. A reset discards unsent bytes, so it must be off whenever the server itself closes.
    fn reset_on_close(&self, resets: bool) {
        // This can fail only for a connection that is already broken.
        let _ = SockRef::from(tcp_of(&self.io)).set_linger(resets.then_some(Duration::ZERO));
    }

    /// Closes the server's side of the connection, and discards input until the client closes its side. Closing a socket with
    /// unread input would reset the connection, and the client could lose the server's last bytes.
    async fn close(&mut self) -> io::Result<()> {
        self.io.shutdown().await?;
        // A stopping node reads only the bytes that have arrived, and does not wait for the client to close. It must exit
        // quickly: the other nodes should know of the stop before the clients reconnect to them.
        let patience = if self.terms.shutdown.is_cancelled() { Duration::ZERO } else { FAREWELL_MAX };
        let (mut under_way, mut nowhere) = ((&mut self.io).take(UNDER_WAY_MAX), sink());
        timeout(patience, copy(&mut under_way, &mut nowhere)).await.map_or(Ok(()), |taken| taken.map(drop))
    }

    /// Call when the client has closed its stream. Leaves the session's rooms and writes the resulting presences, before the
    /// server closes its own stream.
    pub(super) async fn leave(&mut self) -> io::Result<()> {
        if let Some(session) = &mut self.session {
            session.requests.end_in_rooms(true).await;
        }
        self.acknowledge();
        self.managed = None;
        self.write_what_waits().await
    }

    /// Whether the session leaves this node without its client, because the node stops or was declared dead. The node then just
    /// drops the connection. A client that reads a stream error or the closing tag would not resume.
    pub(super) fn must_resume_elsewhere(&self) -> bool {
        self.terms.shutdown.is_cancelled() || self.session.as_ref().is_some_and(|session| session.handle().is_adopted_elsewhere())
    }

    /// Ends the stream with `error`. Normally the session first leaves its rooms. It keeps its seats if it has moved to another
    /// node. If this node is stopping, the session keeps its seats for the grace period.
    pub(super) async fn end(&mut self, error: StreamError) -> io::Result<Done> {
        self.actions.clear();
        if let Some(session) =
            self.session.as_ref().filter(|session| session.handle().why_ended() == Some(EndCause::AccountDeleted))
        {
            // XEP-0077 §3.2: a client that deletes its account gets the result before the stream error.
            let _ = timeout(FAREWELL_MAX, session.requests.all_answered()).await;
            self.write_what_waits().await?;
        }
        let has_moved = self.session.as_ref().is_some_and(|session| session.handle().why_ended() == Some(EndCause::Moved));
        if has_moved && self.must_resume_elsewhere() {
            return Ok(Done::Closed);
        }
        match (has_moved, self.session.as_ref().is_some_and(OpenSession::is_stopped), &mut self.session) {
            // The session has moved to another node. Send no final XEP-0198 acknowledgement, because that node tells the client
            // how many stanzas were handled.
            (true, ..) => self.managed = None,
            (false, false, Some(session)) => session.requests.end_in_rooms(false).await,
            (false, ..) => {}
        }
        self.answer(|stream, out| stream.fail(error, out));
        self.acknowledge_last();
        let patience = if self.terms.shutdown.is_cancelled() { FAREWELL_MAX } else { SLOW_FAREWELL_MAX };
        timeout(patience, self.carry_out()).await?.map(|_| Done::Closed)
    }

    /// Writes the session's queued stanzas to the client, batch by batch. If the session has ended, stops early once a batch has
    /// had to wait for the socket.
    pub(super) async fn write_what_waits(&mut self) -> io::Result<()> {
        while self.session.as_ref().is_some_and(|session| session.outflow.is_ready(session.handle().outbound())) {
            if self.write_outgoing().await?.is_some() {
                break;
            }
        }
        Ok(())
    }
}
