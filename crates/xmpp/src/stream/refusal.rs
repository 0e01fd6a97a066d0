//! Why the server has refused a client, for the operator's log.

use super::{Action, Stream};
use crate::stream_error::StreamError;

/// The most characters of a reason. The server's own texts are shorter, but some of them quote the client.
const REASON_CHARS_MAX: usize = 300;

/// Why a client got no session, or why the server has ended its stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamRefusal {
    /// The condition that the client got, such as `host-unknown`, or the handshake that has failed.
    pub condition: &'static str,
    /// The explanation. It may quote the client, but never its SASL data.
    pub reason: String,
}

impl StreamRefusal {
    /// Truncates a long `reason`.
    pub fn new(condition: &'static str, reason: &str) -> StreamRefusal {
        StreamRefusal { condition, reason: reason.chars().take(REASON_CHARS_MAX).collect() }
    }
}

impl Stream {
    /// Call this when the connection has ended. Returns the stream error that the client has caused, or else the failed step after
    /// which it gave up. A wrong password does not count, because [`Action::Admit`] has reported it.
    pub fn take_refusal(&mut self) -> Option<StreamRefusal> {
        self.refusal.take().map(|refusal| *refusal)
    }

    /// Like [`Stream::fail`], for an error in the client's input.
    pub(super) fn reject(&mut self, error: StreamError, out: &mut Vec<Action>) {
        self.note_refusal(error.condition.as_str(), error.text.as_deref());
        self.fail(error, out);
    }

    pub(super) fn note_refusal(&mut self, condition: &'static str, reason: Option<&str>) {
        self.refusal = Some(Box::new(StreamRefusal::new(condition, reason.unwrap_or_default())));
    }
}
