//! Counts of the requests that the home has refused because of a limit. The node adds them to its metrics.

use conclave_accounts::features::remote_rooms::SeatCounts;
use conclave_xmpp::{Condition, ErrorKind, StanzaError};

/// How many requests the home has refused, by reason, since the node last collected these counts for its metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RefusalCounts {
    /// Requests refused because the room or the service was at capacity.
    pub full: u64,
    /// Requests refused because they exceeded the room's rate limit.
    pub pace: u64,
    /// Requests refused because the stanza, or the log entry for it, was too large.
    pub size: u64,
    /// Requests refused because the disk of a replica was full.
    pub disk: u64,
    /// Requests refused because their account had used up its bytes a minute.
    pub budget: u64,
    /// Requests refused because their account had too many writes that no checkpoint had stored.
    pub unsaved: u64,
    /// Messages of strangers that could neither be delivered nor stored. They get no error.
    pub dropped: u64,
    /// Guarded requests refused because they got no verdict.
    pub no_verdict: u64,
    /// Guarded messages that got no verdict, and that `backend_unreachable` spared the refusal.
    pub waived: u64,
    /// Reports of spam that were malformed or repeated, or have missed a receiver. Their blocks have succeeded.
    pub skipped_reports: u64,
    /// What gaps have done to seats in remote rooms.
    pub seats: SeatCounts,
}

impl RefusalCounts {
    /// Counts a refusal if a limit caused it. Most refusals are for invalid or forbidden requests, and are not counted.
    pub(super) fn note(&mut self, error: &StanzaError) {
        match (error.condition, error.kind) {
            (Condition::ResourceConstraint, _) if *error == conclave_accounts::disk_full() => self.disk += 1,
            (Condition::ResourceConstraint | Condition::ServiceUnavailable, ErrorKind::Wait) => self.full += 1,
            (Condition::PolicyViolation, ErrorKind::Modify) => self.size += 1,
            _ => {}
        }
    }
}
