//! The program `chaos`; see `docs/internals/testing.md`.

use std::process::ExitCode;

fn main() -> ExitCode {
    cluster_tests::command::chaos()
}
