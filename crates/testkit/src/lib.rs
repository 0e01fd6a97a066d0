//! What the tests of several crates share: it starts nodes, runs commands and waits. No program for users links this crate.
//!
//! A function without a `Result` panics if it fails, which fails the test.

#![allow(clippy::unwrap_used)]

mod admin;
pub mod authority;
mod clock;
mod cluster;
mod dev;
pub mod fixtures;
mod isolation;
mod live_drill;
mod log;
pub mod loopback;
pub mod mock_backend;
pub mod mock_bucket;
pub mod mock_directory;
pub mod mock_issuer;
pub mod name_server;
pub mod net;
mod panics;
mod process;
mod program;
mod serve;
mod wait;

// The manifest says why these are here.
use {data_encoding as _, proptest as _, yaml_rust2 as _};

pub use admin::Admin;
pub use clock::ignore_stalls;
pub use cluster::{Cluster, Machine};
pub use dev::{Dev, EndedDev};
pub use isolation::{in_own_network, in_own_process};
pub use live_drill::NodeCommands;
pub use panics::assert_fails_with;
pub use process::{KillOnDrop, is_gone, send_signal};
pub use program::{Execute, Finished, Program};
pub use serve::{Serving, WITHOUT_TLS};
pub use wait::{CLUSTER_LIMIT, SET_UP_TIMED_OUT, STEP_LIMIT, await_set_up, poll, within};
