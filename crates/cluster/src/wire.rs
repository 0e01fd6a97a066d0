//! The encoding of everything that this crate stores or sends. Each `.proto` file that it uses has a module here, and the
//! generated types never leave that module.

pub(crate) mod account_steps;
pub mod archive;
pub mod delivery;
pub mod events;
mod file_records;
pub mod journal;
pub mod log;
pub(crate) mod packed;
pub(crate) mod room;
pub(crate) mod sessions;
pub(crate) mod shard;
pub(crate) mod trash;

use conclave_meta::Undecodable;
use conclave_xmpp::FullJid;

pub(crate) type Decoded<T> = Result<T, Undecodable>;

fn full_jid(text: &str) -> Decoded<FullJid> {
    FullJid::from_stored(text).ok_or_else(|| Undecodable::lacks("the resource of a full JID"))
}

fn decode_shard(shard: u32) -> Decoded<u16> {
    u16::try_from(shard).map_err(|_| Undecodable::lacks("a valid shard id"))
}
