//! A whole cluster in one thread, without a clock and without a socket. It runs the drivers of `conclave_cluster`, as the server
//! does, over a simulated log and a simulated network. One seed decides everything that happens.
//!
//! ```text
//!  client ─► EdgeTask ── Net: streams that are late, cut, broken ──► ReplicaTask ─► Log: the leader, and what is committed when
//!                ▲                                                       │  ▲                        │
//!                └────────────────── frames ◄────────────────────────────┘  └────── entries ◄────────┘
//! ```
//!
//! Messages between an edge and a replica on another node are encoded and decoded. Raft itself is not simulated, but its
//! guarantees are: one sequence of entries, an order of proposals within an activation, and a barrier that only the leader
//! passes.

pub(crate) mod backend;
mod chaos;
pub mod client;
pub mod crowd;
mod edge_task;
mod gateway;
pub(crate) mod job_faults;
mod log;
mod net;
pub mod oracle;
pub mod regressions;
mod replica_task;
mod resumption;
pub mod stanzas;
mod store;
mod teams;
#[cfg(test)]
mod tests;
mod trials;
mod world;

pub use chaos::{ALL, Chaos, FaultNote, SimulatedFault};
pub use client::SimulatedClient;
pub use crowd::SimulatedCrowd;
pub use oracle::Oracle;
pub use trials::{FailedSeed, Search, TRIALS, Trial, seek};
pub use world::{World, WorldSettings};
