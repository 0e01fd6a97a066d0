//! Many nodes that act as one service. An *edge* serves the sessions of one node. A *home* decides the requests for one shard of
//! the rooms and accounts; it is the replica whose node leads the shard's log. *Frames* carry the home's decisions to the edges.
//! `routing` decides which room, account or service gets a stanza.
//!
//! This crate is pure: it has no transport, no clock and no storage.
//!
//! It keeps these invariants of `docs/reference/guarantees.md`:
//!
//! - One log gives each room one order (I1, I7).
//! - Each frame names the previous one, so an edge detects a gap (I2).
//! - No client sees a change before it is committed (I3, I5).
//! - The log remembers requests, so a retry changes nothing (I4, I6).
//! - The seats of a dead node end with their grace period (I13 to I15).
//! - Answers wait for a proof that the home still leads (I16, I18).
//! - A journal and the rings let a session resume at another node (I17).

#![warn(missing_docs)]

pub mod beat;
pub mod clocks;
pub mod copy_pace;
pub mod copy_queue;
pub mod delivery;
pub mod edge;
pub mod erasure;
pub mod feed;
pub mod gateway;
pub mod home;
pub mod journal;
pub mod ledger;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
pub mod replica;
pub mod room_quota;
pub mod room_search;
pub mod routing;
pub mod shard;
pub mod unsaved;
pub mod wire;

pub use delivery::EncodedFrame;
pub use delivery::frame::Frame;
pub use edge::{Edge, Sessions};
pub use replica::Replica;
pub use shard::Shard;
pub use shard::map::ShardMap;
