//! Runs the commands of a released program at one of its nodes.

use std::path::Path;
use std::process::Command;

use crate::arena::wait::{START_LIMIT, within};

/// Returns the command's output.
pub(super) fn run(program: &Path, node: &Path, words: &[&str]) -> Result<String, String> {
    let output = Command::new(program).env("CONCLAVE_PASSWORD", "password").args(words).arg("--dir").arg(node).output();
    let output = output.map_err(|error| format!("{}: {error}", program.display()))?;

    if !output.status.success() {
        return Err(format!("`{}` failed: {}", words.join(" "), String::from_utf8_lossy(&output.stderr)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Repeats a command until its output contains `expected`, and returns that output.
pub(super) fn await_output(program: &Path, node: &Path, words: &[&str], expected: &str) -> Result<String, String> {
    within(START_LIMIT, &format!("{expected} in `{}`", words.join(" ")), || {
        let output = run(program, node, words)?;
        if output.contains(expected) { Ok(output) } else { Err(output) }
    })
}
