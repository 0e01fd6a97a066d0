//! Administration of a running node through a Unix socket: one JSON object a line, asked and answered in turn.
//!
//! The socket lies in the node's directory, and only the node's user can open it. A program that can open it may do everything.

pub mod acting;
pub mod addresses;
mod answer;
mod ask;
pub mod asking;
pub mod backup;
pub mod client;
pub mod cluster;
pub mod drained;
pub mod events;
pub mod identity;
mod line;
pub mod listener;
mod of_node;
mod paging;
mod record;
pub mod room_requests;
pub mod rooms;
mod rooms_of_node;
#[cfg(test)]
pub(crate) mod scripted;
pub mod sessions;
mod settings;
pub mod standing;
pub mod starting;
pub mod stopping;
#[cfg(test)]
mod tests;
pub mod tokens;
mod undraining;
mod upkeep;

use std::path::{Path, PathBuf};

pub use answer::{Answer, Reason, SettingLine, Status};
pub use ask::Ask;

/// The most bytes of a request.
pub const LINE_BYTES_MAX: usize = 64 * 1024;

/// The most bytes of an answer: a cluster of 1024 shards fits.
pub const ANSWER_BYTES_MAX: usize = 1024 * 1024;

/// The most accounts of one answer: they fit even with the longest names.
pub const LIST_MAX: usize = 200;

/// The socket of the node that has this directory.
pub fn socket(directory: &Path) -> PathBuf {
    directory.join("admin.sock")
}
