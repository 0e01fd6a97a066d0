//! Clusters of real processes under faults, and the proofs that the tests find planted bugs.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod chaos;
mod faults;
mod kubelet;
#[cfg(debug_assertions)]
mod planted;
mod processes;
mod simulation;

use std::sync::RwLock;

/// Chaos runs are judged by recovery times, and one unoptimised cluster can need more than a core. So the tests that make such runs
/// take the write lock. The tests next to them in the harness's order take the read lock, which keeps a small machine free.
static MACHINE: RwLock<()> = RwLock::new(());

/// The program under test.
const PROGRAM: &str = env!("CARGO_BIN_EXE_conclave-under-test");

/// Whether the tests also play the runs that take too long for each commit. The weekly workflow sets the variable.
fn plays_every_run() -> bool {
    std::env::var_os("CONCLAVE_EVERY_RUN").is_some()
}
