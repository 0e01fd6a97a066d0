//! Clusters of real processes under faults, and the proofs that the tests find planted bugs.
//!
//! Some tests judge time, and need the machine to themselves. `.config/nextest.toml` names them.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod chaos;
mod faults;
mod kubelet;
#[cfg(debug_assertions)]
mod planted;
mod processes;
mod simulation;

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_conclave-under-test");
