//! The errors that a client gets when the server ends its stream, or refuses a resource.

use std::sync::Arc;

use conclave_node::sessions::session::NotBound;
use conclave_node::sessions::session::handle::{EndCause, SessionHandle};
use conclave_node::telemetry::metrics::{Metrics, Refused};
use conclave_xmpp::stream_error::{StreamCondition, StreamError};
use conclave_xmpp::{Condition, StanzaError};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

pub(super) const SUSPENDED: &str = "an administrator has suspended this account";

/// Waits until the server must end the stream of a session, and returns the error to send.
pub(super) async fn session_ended(handle: Arc<SessionHandle>) -> StreamError {
    match handle.ended().await {
        EndCause::Replaced => stream_error(StreamCondition::Conflict, "this resource was bound by another connection"),
        EndCause::Miscounted => {
            stream_error(StreamCondition::Conflict, "another connection tried to resume this session with a wrong count")
        }
        EndCause::SlowReader => stream_error(
            StreamCondition::PolicyViolation,
            "the client reads too slowly, so its queue or those of its account overflowed \
             (`outbound_queue_*_max`, `account_memory_bytes_max`); reconnect",
        ),
        EndCause::AccountDeleted => stream_error(StreamCondition::NotAuthorized, "this account was deleted"),
        EndCause::AccountSuspended => stream_error(StreamCondition::PolicyViolation, SUSPENDED),
        EndCause::ByAdministrator => {
            stream_error(StreamCondition::PolicyViolation, "an administrator has ended this session, or the password was changed")
        }
        EndCause::MissedStanzas => stream_error(
            StreamCondition::Reset,
            "this node was cut off from the others, and has missed stanzas for you; reconnect",
        ),
        EndCause::Stopped => shutting_down(),
        EndCause::Moved => resumed_elsewhere(),
    }
}

/// Waits for the server's shutdown or for `deadline`, by which the client must bind a resource. Returns the stream error to send.
pub(super) async fn stranger_ended(shutdown: &CancellationToken, deadline: Instant) -> StreamError {
    tokio::select! {
        () = shutdown.cancelled() => shutting_down(),
        () = sleep_until(deadline) => {
            stream_error(StreamCondition::ConnectionTimeout, "login timed out (`unauthenticated_seconds_max`); reconnect")
        }
    }
}

pub(super) fn shutting_down() -> StreamError {
    stream_error(StreamCondition::SystemShutdown, "the server is shutting down")
}

/// The error for the old connection when a new connection resumes its session (XEP-0198 §5).
pub(super) fn resumed_elsewhere() -> StreamError {
    stream_error(StreamCondition::Conflict, "another connection has asked to resume this session")
}

pub(super) fn login_expired() -> StreamError {
    stream_error(StreamCondition::ConnectionTimeout, "the login has expired (`token_connection_seconds_max`); log in again")
}

/// The error for a client that has not answered a ping (RFC 6120 §4.9.3.4).
pub(super) fn ping_unanswered() -> StreamError {
    stream_error(StreamCondition::ConnectionTimeout, "the ping timed out (`ping_answer_seconds_max`); reconnect")
}

/// Counts the refusal too, unless the resource is malformed: that is the client's own mistake.
pub(super) fn resource_refused(cause: NotBound, metrics: &Metrics) -> StanzaError {
    match cause {
        NotBound::Resource(error) => StanzaError::new(Condition::BadRequest).text(error.to_string()),
        NotBound::TooMany => {
            metrics.refused.count(Refused::Full);
            StanzaError::wait("this account has reached its maximum number of sessions (`sessions_per_account_max`); close one")
        }
        NotBound::Behind(_) | NotBound::Unreachable => {
            metrics.refused.count(Refused::NoHome);
            StanzaError::wait("the nodes that store this account cannot be reached at the moment; try again")
        }
    }
}

fn stream_error(condition: StreamCondition, text: &str) -> StreamError {
    StreamError::new(condition).text(text)
}
