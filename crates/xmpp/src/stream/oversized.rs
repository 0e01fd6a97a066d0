//! A session's stanza above `stanza_bytes_max` gets a stanza error (RFC 6120 §13.12). After a stream error, the user would leave
//! all rooms, and the client might send the same stanza again.

use super::{Action, Done, Stream, error};
use crate::element::Element;
use crate::ns;
use crate::parser::Skipped;
use crate::stanza::{Stanza, StanzaFault};
use crate::stanza_error::{Condition, StanzaError};
use crate::stream_error::StreamCondition;

/// The largest stanza that is skipped, as a multiple of `stanza_bytes_max`. By default, a camera's photo fits. The rate limit
/// counts a stanza only at its end, so one without an end must end the stream.
pub(super) const SKIPPED_FACTOR_MAX: usize = 32;

impl Stream {
    /// The size up to which a stanza is skipped; `None` until the client has a session.
    pub(super) fn skipped_bytes_max(&self) -> Option<usize> {
        let bytes_max = self.settings.authenticated.stanza_bytes_max.saturating_mul(SKIPPED_FACTOR_MAX);
        self.session.is_some().then_some(bytes_max)
    }

    /// Answers a skipped stanza. Any other element ends the stream, because no error reply exists for it.
    pub(super) fn refuse_oversized(&self, Skipped { start, why, bytes }: Skipped, out: &mut Vec<Action>) -> Done {
        let refusal = StanzaError::new(Condition::PolicyViolation).text(&why).detail(Element::new("stanza-too-big", ns::ERRORS));
        let (Some(session), Some(mut start)) = (&self.session, start.filter(Stanza::is_named)) else {
            return Err(error(StreamCondition::PolicyViolation, why).stanza_too_big());
        };

        let stanzas = bytes.div_ceil(self.settings.authenticated.stanza_bytes_max);
        debug_assert!(stanzas <= SKIPPED_FACTOR_MAX, "{bytes} bytes were skipped");

        out.push(Action::Skipped { stanzas: stanzas as u32 });

        start.remove("from");
        match Stanza::refuse(&start, refusal) {
            Ok(substitute) => out.push(self.routed(substitute, session)),
            Err(StanzaFault::Faulty(reply)) => out.extend(self.refuse(reply, session)),
            Err(StanzaFault::Unsupported) => debug_assert!(false, "the element has the name of a stanza"),
        }
        Ok(())
    }
}
