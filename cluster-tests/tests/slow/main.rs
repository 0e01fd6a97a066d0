//! Clusters of real processes under faults, and the proofs that the tests find planted bugs.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod chaos;
mod faults;
mod kubelet;
#[cfg(debug_assertions)]
mod planted;
mod processes;

use std::sync::RwLock;

/// The tests of `chaos` are judged by recovery times, so each takes the write lock. The tests of `faults` come next in the
/// harness's order and take the read lock, which keeps the other threads of a small machine idle meanwhile.
static MACHINE: RwLock<()> = RwLock::new(());

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_conclave-under-test");
