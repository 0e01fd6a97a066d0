//! How an admin request fails.

use serde::{Deserialize, Serialize};

/// The result of handling an admin request.
pub type AdminResult<T> = Result<T, AdminError>;

/// The failure of an admin request. It is sent as `Refusal::Refused`.
#[derive(Debug)]
pub struct AdminError {
    pub reason: Reason,
    pub text: String,
}

impl AdminError {
    pub fn invalid(text: impl Into<String>) -> AdminError {
        AdminError { reason: Reason::Invalid, text: text.into() }
    }

    pub fn absent(text: impl Into<String>) -> AdminError {
        AdminError { reason: Reason::Absent, text: text.into() }
    }

    pub fn conflict(text: impl Into<String>) -> AdminError {
        AdminError { reason: Reason::Exists, text: text.into() }
    }

    pub fn unavailable(text: impl Into<String>) -> AdminError {
        AdminError { reason: Reason::Unavailable, text: text.into() }
    }
}

/// Why a request was not carried out.
#[derive(Clone, Copy, Serialize, Deserialize, PartialEq, Eq, Debug)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// The node's version of Conclave cannot parse the request.
    Malformed,
    /// An argument, such as a name or a password, is not acceptable.
    Invalid,
    /// The account or the room exists already, or the change conflicts with the state of the room.
    Exists,
    /// There is no such account, room, occupant or session.
    Absent,
    /// The caller of the HTTP API may not do this. The admin socket may do everything.
    Forbidden,
    /// The request cannot be carried out now, or not by this node.
    Unavailable,
}
