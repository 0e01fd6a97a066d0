//! One member of a cluster: it takes part in the logs, drives the homes and edges of its shards, and keeps the sessions of its clients.
//!
//! This crate is I/O for the machines of `conclave_cluster`: [`shard_task`] and [`edge_task`] carry out the outputs of the drivers, and [`delivery`] is the way
//! between them. [`session`] has the sessions of clients, and [`membership`] keeps the node in its cluster. No rule of a room or an account is here.
//!
//! Invariants of `docs/guarantees.md` that this crate keeps: a node that ends hands over first (I20), a session goes on at any node
//! (I17, see [`journal`]), and every queue has a bound (I23).

pub mod about;
pub mod accounts;
pub mod alarms;
pub mod archives;
pub mod backup;
mod bouncing;
pub mod delivery;
pub mod edge_task;
pub mod home_terms;
pub mod homes;
pub mod hub;
pub mod journal;
pub mod letters;
pub mod listening;
pub mod logging;
pub mod loopback;
pub mod membership;
pub mod metrics;
pub mod node;
pub mod outbound;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
pub mod probes;
pub mod seed;
pub mod session;
pub mod settings;
pub mod shard_task;
pub mod space;
pub mod ticks;
pub mod vital;

pub use node::{Addresses, Node};
