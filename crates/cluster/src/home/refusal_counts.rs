//! Counts of the requests that the home has refused because of a limit. The node adds them to its metrics.

use conclave_xmpp::{Condition, ErrorKind, StanzaError};

/// The refusals since the node last collected the counts, by reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RefusalCounts {
    /// The room or the service is at capacity.
    pub full: u64,
    /// The room's rate limit is exceeded.
    pub pace: u64,
    /// The stanza, or the entry that it would cause, is too large.
    pub size: u64,
    /// The disk of a replica is full.
    pub disk: u64,
}

impl RefusalCounts {
    /// Counts a room's refusal if a limit caused it. Most refusals are for invalid or forbidden requests, and are not counted.
    pub(super) fn note(&mut self, error: &StanzaError) {
        match (error.condition, error.kind) {
            (Condition::ResourceConstraint | Condition::ServiceUnavailable, ErrorKind::Wait) => self.full += 1,
            (Condition::PolicyViolation, ErrorKind::Modify) => self.size += 1,
            _ => {}
        }
    }
}
