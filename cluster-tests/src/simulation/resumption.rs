//! A cluster of two shards with rooms and accounts, whose clients resume their sessions at any node (XEP-0198).
//!
//! ```text
//! Phone, Device ── Line ──► Process ──► a World for each shard: edge, replicas, log
//!                              │
//!                              └── calls ──► other processes: standby, former holder, target of a migration
//! ```
//!
//! A process runs the machines of `conclave_cluster::journal`, as a node does. Its tasks are futures, which the [`Play`] polls in a
//! fixed order after each step of the clock. The handover between the connections of one node is only a model of the node's.

mod adoption;
mod blocking;
mod checks;
mod client_stream;
mod cluster;
mod connection;
mod contacts;
#[cfg(test)]
mod counts;
mod device;
mod dispatch;
mod faults;
mod join_requests;
mod lifetime;
mod mailboxes;
mod meta;
mod moves;
mod phone;
mod play;
mod private_group;
mod process;
mod remote_room;
mod replication;
mod router;
mod session;
mod tasks;

pub(super) use blocking::BlockingPlay;
pub(super) use contacts::ContactsPlay;
pub(super) use join_requests::AskedRoom;
pub(super) use mailboxes::Mailboxes;
pub(super) use meta::CREDENTIALS;
pub(super) use play::{Play, Talk};
pub(super) use private_group::PrivateGroup;
pub(super) use remote_room::RemoteRoomPlay;

/// The room of each shard.
const ROOMS: [&str; 2] = ["second@rooms.example.org", "first@rooms.example.org"];
