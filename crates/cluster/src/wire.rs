//! The encoding of everything that this crate stores or sends. Each `.proto` file that it uses has a module here, and the
//! generated types never leave that module.

pub(crate) mod account_steps;
pub mod accounts;
pub mod archive;
pub mod delivery;
pub mod events;
mod file_records;
pub mod journal;
pub mod log;
pub mod meta;
pub(crate) mod packed;
pub(crate) mod room;
pub(crate) mod sessions;
pub(crate) mod shard;
pub(crate) mod trash;

use std::fmt;

use conclave_xmpp::FullJid;

pub(crate) type Decoded<T> = Result<T, Undecodable>;

/// Bytes that this version cannot decode: a log entry, a stored record, or a peer's message. A replica stops at an undecodable
/// entry, because no entry may be skipped.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("could not decode a stored record or peer message: {what}; was it written by a newer version?")]
pub struct Undecodable {
    what: String,
}

impl Undecodable {
    /// The error for encoded data that lacks the required part `what`.
    pub(crate) fn lacks(what: &str) -> Undecodable {
        Undecodable { what: format!("it lacks {what}") }
    }

    /// The error for malformed bytes.
    pub(crate) fn garbled(cause: impl fmt::Display) -> Undecodable {
        Undecodable { what: cause.to_string() }
    }
}

fn full_jid(text: &str) -> Decoded<FullJid> {
    FullJid::from_stored(text).ok_or_else(|| Undecodable::lacks("the resource of a full JID"))
}

fn decode_shard(shard: u32) -> Decoded<u16> {
    u16::try_from(shard).map_err(|_| Undecodable::lacks("a valid shard id"))
}
