//! Clusters of real processes, whose nodes are killed, frozen and started again while clients talk.

mod clocks;
mod cuts;
mod departures;
mod drain;
mod edges;
mod gray;
mod growth;
mod homes;
mod journal;
mod minority;
mod partitions;
mod races;
mod restart;
mod resuming;
mod scenarios;
mod sessions;
mod settings;
mod snapshots;
mod stall;
mod talk;
mod thousand;
mod traffic;
mod uploads;
mod weather;

use std::path::{Path, PathBuf};

use cluster_tests::ProcessCluster;
use cluster_tests::arena::runner::upgrade::scenarios::more_scenarios;

use crate::PROGRAM;

/// Three nodes with these settings.
fn three(settings: &[(&str, &str)]) -> ProcessCluster {
    ProcessCluster::start(PROGRAM, 3, settings)
}

/// The project's own scenarios.
fn spec() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../spec").canonicalize().expect("spec/ is part of the project")
}

/// Reads a number from an environment variable.
fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is a number, and not {text:?}")))
}
