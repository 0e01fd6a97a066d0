//! A cluster of two shards, whose clients resume their sessions at any node (XEP-0198).
//!
//! ```text
//! Phone ── Line ──► Process ──► a World for each shard: edge, replicas, log
//!                      │
//!                      └── calls ──► other processes: standby, former holder, target of a migration
//! ```
//!
//! A process runs the machines of `conclave_cluster::journal`, as a node does. Its tasks are futures, which the [`Play`] polls in a
//! fixed order after each step of the clock. The handover between the connections of one node is only a model of the node's.

mod checks;
mod cluster;
mod connection;
mod faults;
mod moves;
mod phone;
mod play;
mod process;
mod replication;
mod session;
mod tasks;

pub(super) use play::{Play, Talk};

/// The room of each shard.
const ROOMS: [&str; 2] = ["first@rooms.example.org", "second@rooms.example.org"];
