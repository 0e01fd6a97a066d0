//! What a client is told when the server ends its stream, or refuses a resource.

use std::sync::Arc;

use conclave_node::metrics::{Refused, SessionEnd};
use conclave_node::session::NotBound;
use conclave_node::session::handle::{End, SessionHandle};
use conclave_xmpp::stream_error::{StreamCondition, StreamError};
use conclave_xmpp::{Condition, StanzaError};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

/// Waits until the server is to end the stream of a session, and says why.
pub(super) async fn session_ended(handle: Arc<SessionHandle>) -> StreamError {
    match handle.ended().await {
        End::Replaced => stream_error(StreamCondition::Conflict, "this resource was bound by another connection"),
        End::Miscounted => {
            stream_error(StreamCondition::Conflict, "another connection tried to resume this session with a wrong count")
        }
        End::SlowReader => stream_error(
            StreamCondition::PolicyViolation,
            "the client reads too slowly, so its queue or those of its account overflowed; reconnect",
        ),
        End::AccountDeleted => stream_error(StreamCondition::NotAuthorized, "this account was deleted"),
        End::ByAdministrator => stream_error(StreamCondition::PolicyViolation, "an administrator has ended this session"),
        End::Stopped => shutting_down(),
        End::Moved => resumed_elsewhere(),
    }
}

/// Why the server or the node ended a session; `None` if it was the client or the network.
pub(crate) fn why_ended(handle: &SessionHandle, is_stopping: bool) -> Option<SessionEnd> {
    match handle.why_ended() {
        Some(End::Replaced | End::Miscounted) => Some(SessionEnd::Replaced),
        Some(End::SlowReader) => Some(SessionEnd::SlowReader),
        Some(End::AccountDeleted) => Some(SessionEnd::AccountDeleted),
        Some(End::ByAdministrator) => Some(SessionEnd::Ended),
        Some(End::Stopped) => Some(SessionEnd::Stopped),
        Some(End::Moved) => Some(SessionEnd::Moved),
        None => is_stopping.then_some(SessionEnd::Stopped),
    }
}

/// The same for a client that is not bound yet.
pub(super) async fn stranger_ended(shutdown: &CancellationToken, deadline: Instant) -> StreamError {
    tokio::select! {
        () = shutdown.cancelled() => shutting_down(),
        () = sleep_until(deadline) => {
            stream_error(StreamCondition::ConnectionTimeout, "login timed out; reconnect")
        }
    }
}

pub(super) fn shutting_down() -> StreamError {
    stream_error(StreamCondition::SystemShutdown, "the server is shutting down")
}

/// XEP-0198 §5.
pub(super) fn resumed_elsewhere() -> StreamError {
    stream_error(StreamCondition::Conflict, "another connection has asked to resume this session")
}

/// RFC 6120 §4.9.3.4.
pub(super) fn ping_unanswered() -> StreamError {
    stream_error(StreamCondition::ConnectionTimeout, "the ping timed out; reconnect")
}

/// What the refusal of a resource counts as. A malformed one is the client's own mistake.
pub(super) fn why_not_bound(cause: &NotBound) -> Option<Refused> {
    match cause {
        NotBound::Resource(_) => None,
        NotBound::TooMany => Some(Refused::Full),
        NotBound::Behind(_) | NotBound::Unreachable => Some(Refused::NoHome),
    }
}

/// What a client is told that does not get the resource that it wants.
pub(super) fn resource_refused(cause: NotBound) -> StanzaError {
    match cause {
        NotBound::Resource(error) => StanzaError::new(Condition::BadRequest).text(error.to_string()),
        NotBound::TooMany => StanzaError::wait("this account has reached its maximum number of sessions; close one"),
        NotBound::Behind(_) | NotBound::Unreachable => {
            StanzaError::wait("the nodes that store this account cannot be reached at the moment; try again")
        }
    }
}

fn stream_error(condition: StreamCondition, text: &str) -> StreamError {
    StreamError::new(condition).text(text)
}
