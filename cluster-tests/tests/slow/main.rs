//! Clusters of real processes under faults, and the proofs that the tests find planted bugs.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

mod chaos;
mod faults;
mod kubelet;
#[cfg(debug_assertions)]
mod planted;
mod processes;
