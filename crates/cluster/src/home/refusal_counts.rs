//! How many requests the home has refused because there is too much of something. The node adds the numbers to its metrics.

use conclave_xmpp::{Condition, ErrorKind, StanzaError};

/// Counts since the last look.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Refused {
    /// The room or the service has as much as it may have.
    pub full: u64,
    /// The room gets more messages than it takes.
    pub pace: u64,
    /// The stanza, or what would follow from it, is too large.
    pub size: u64,
    /// The disk of a replica is full.
    pub disk: u64,
}

impl Refused {
    /// Counts the refusal of a rule. Most rules refuse what the sender should not ask for, and do not count here.
    pub(super) fn note(&mut self, error: &StanzaError) {
        match (error.condition, error.kind) {
            (Condition::ResourceConstraint | Condition::ServiceUnavailable, ErrorKind::Wait) => self.full += 1,
            (Condition::PolicyViolation, ErrorKind::Modify) => self.size += 1,
            _ => {}
        }
    }
}
