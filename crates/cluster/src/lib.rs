//! Many nodes that act as one service. An *edge* has the connections of sessions, a *home* judges the requests for one shard of
//! the rooms and accounts (it is the replica whose node leads the shard's log), and *frames* carry the home's decisions to the edges.
//!
//! This crate is pure: it does not know how bytes travel, what time it is, or where a log is kept.
//!
//! Invariants of `docs/guarantees.md` that this crate keeps: one log gives each room one order (I1, I7), frames name the one before,
//! so an edge notices a gap (I2), nobody sees a change before it is committed (I3, I5), the log remembers requests, so repeats change
//! nothing (I4, I6), seats of dead nodes end with their grace (I13 to I15), and answers wait for a proof that the home still leads
//! (I16, I18). A journal and the rings let a session go on at another node (I17).

#![warn(missing_docs)]

pub mod clocks;
pub mod delivery;
pub mod edge;
pub mod home;
pub mod incarnation;
pub mod journal;
pub mod ledger;
pub mod meta;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
pub mod replica;
pub mod shard;
pub mod wire;

pub use delivery::EncodedFrame;
pub use delivery::frame::Frame;
pub use edge::{Edge, Sessions};
pub use incarnation::Incarnation;
pub use meta::lives::Lives;
pub use replica::Replica;
pub use shard::Shard;
pub use shard::map::ShardMap;
