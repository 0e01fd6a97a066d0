//! Programs of released versions, for runs with nodes of two versions, and what their nodes store, for tests that open it.

mod accounts;
mod admin;
mod applications;
mod archives;
mod ban_list;
mod build;
mod certificate;
mod erasures;
mod imports;
mod keeping;
mod logs;
mod moderation;
mod names;
mod teams;
mod undoing;

pub use build::{NEWEST, build_tested, program, source};

/// Builds a released version, and lets it write the logs and the data that later versions must read. They go into the tests of
/// `conclave-cluster` and `conclave-server`.
pub fn record(commit: &str) -> Result<(), String> {
    let program = program(commit)?;
    archives::record(commit, &program)?;
    logs::record(commit, &program)
}
