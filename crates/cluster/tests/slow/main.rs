//! The slow tier: the logs of every release.

#![allow(clippy::unwrap_used)] // a test that cannot go on has failed

#[path = "../quick/released_log/mod.rs"]
mod released_log;

/// How many releases have their logs applied, beginning at the highest feature level.
const RELEASES_APPLIED: usize = usize::MAX;
