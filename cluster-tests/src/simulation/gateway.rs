//! Nodes that elect a gateway. Each runs the election and the lease of `conclave_cluster::gateway`, against a real home.
//!
//! ```text
//! Remote ◄── writes ── Process ── Requests ──► World: edge, replicas, log
//!                         └── heartbeats ──► Detector ── deaths ──┘
//! ```
//!
//! The journal is left out: the seed decides whether a candidate gets the snapshot of the gateway's session.

mod detector;
mod faults;
mod gray;
mod losses;
mod play;
mod process;
mod remote;
mod requests;

pub(super) use play::Play;
pub(super) use remote::Overlap;

/// The service domain.
const ROOMS: &str = "rooms.example.org";
