//! What the apps of the traffic `phones` do and see. Times are microseconds since the run began.

use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub enum PhoneEvent {
    /// An upload has ended. It has no status without a whole response.
    Put {
        file: String,
        bytes: u64,
        #[serde(default)]
        sha256: String,
        status: Option<u16>,
    },
    /// A download has ended. It began at `since`, after the end of the upload.
    Got { file: String, since: u64, status: Option<u16>, is_intact: bool },
    /// The phone has dropped its connection or logged out. It had its seat and its push registration at some time after `since`.
    Asleep { since: u64 },
    /// A friend writes to the phone of the line, or to its room.
    Written { send: String, to: String },
    /// The server has acknowledged that message.
    Acknowledged,
    /// The push service is told to wake a phone.
    Pushed { phone: String },
    /// The phone waits for a push no longer.
    Awake,
    /// The phone has tried to resume its session.
    Returned { has_seat: bool },
    /// A login by a FAST token has ended. None overlaps the token's invalidation, except the login that asks for it.
    Presented { token: String, admission: Admission },
    /// The server has confirmed the end of a FAST token.
    Invalidated { token: String },
    /// An attempt to create an account has ended, or the account has turned out to exist.
    Registered { invitation: usize, account: String, admission: Admission },
    /// For people: why an app tries again.
    Failed { why: String },
}

/// A node's answer to a token or an invitation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Admission {
    Accepted,
    Refused,
    /// No answer, or "try later".
    Unknown,
}
