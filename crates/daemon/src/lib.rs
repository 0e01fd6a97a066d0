//! One node as a running process: its start and stop, its admin socket and HTTP listeners, its certificates, and its client for
//! the backend.
//!
//! `conclave_node` is the member of the cluster, and `conclave_streams` has its connections. This crate puts them together. The
//! commands that talk to it are in `conclave_server`.

#[cfg(test)]
extern crate self as conclave_daemon;

pub mod acme;
pub mod admin;
pub mod args;
pub mod backend;
pub mod coturn;
#[cfg(test)]
mod fixtures;
pub mod http;
mod open_rooms;
mod restart;
pub mod restored;
pub mod run;
pub mod sheet;
pub mod stun;
pub mod terminal;
pub mod upload_host;

/// A busy node spends an eighth of its CPU time in glibc's allocator. This one is set in the library, so that tests use it too.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
