//! One member of a cluster: it takes part in the logs, drives the homes and edges of its shards, and keeps the sessions of its
//! clients.
//!
//! This crate does the I/O for the machines of `conclave_cluster`, and has no rule of a room or an account. Its folders are
//! layers. Each imports only the small modules at the root and the folders above it, which the test `purity` enforces.
//!
//! ```text
//! telemetry    the log, metrics and alarms
//! membership   the node's identity, its Raft groups and meta
//! accounts     the accounts in meta: logins, invitations and groups
//! storage      archives, backups and disk space
//! shards       the tasks of replicas, and the streams between them and the edges
//! sessions     the clients' sessions, their resumption, and the task of each edge
//! edge         the hub, which carries requests to the homes; it shares a layer with `sessions`
//! node         all parts together
//! ```
//!
//! Invariants of `docs/reference/guarantees.md` that this crate keeps: a stopping node hands over first (I20), a session can
//! resume at any node (I17), and every queue has a bound (I23).

pub mod accounts;
pub mod edge;
pub mod listeners;
pub mod locks;
pub mod loopback;
pub mod membership;
pub mod node;
pub mod peer_calls;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
mod rare_events;
pub mod seed;
pub mod sessions;
pub mod shards;
pub mod start_gate;
pub mod storage;
pub mod telemetry;
pub mod ticks;
pub mod vital;

pub use conclave_raft::{crypto_provider, tasks};
pub use node::Node;
