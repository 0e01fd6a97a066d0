//! The error of every decoder, here and in `conclave_cluster`.

use std::fmt;

/// Bytes that this version cannot decode: a log entry, a stored record, or a peer's message. A replica stops at an undecodable
/// entry, because no entry may be skipped.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("could not decode a stored record or peer message: {what}; was it written by a newer version?")]
pub struct Undecodable {
    what: String,
}

impl Undecodable {
    /// The error for encoded data that lacks the required part `what`.
    pub fn lacks(what: &str) -> Undecodable {
        Undecodable { what: format!("it lacks {what}") }
    }

    /// The error for malformed bytes.
    pub fn garbled(cause: impl fmt::Display) -> Undecodable {
        Undecodable { what: cause.to_string() }
    }
}
