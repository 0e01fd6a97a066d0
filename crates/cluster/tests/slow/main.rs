//! The slow tier: the logs of every release, and rooms with thousands of occupants.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

#[allow(dead_code, unused_imports)] // the quick tier uses the rest
#[path = "../quick/accounts"]
mod accounts {
    pub mod stanzas;
    pub mod world;
}
#[allow(dead_code)] // the quick tier uses the rest
#[path = "../quick/bench/mod.rs"]
mod bench;
mod crowded_repairs;
mod crowded_ring;
mod growth;
#[path = "../quick/released_log/mod.rs"]
mod released_log;

/// How many releases have their logs applied, beginning at the highest feature level.
const RELEASES_APPLIED: usize = usize::MAX;
