//! The program `judge`; see `docs/testing.md`.

use std::process::ExitCode;

fn main() -> ExitCode {
    cluster_tests::command::judge()
}
