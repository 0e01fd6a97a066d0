//! Builds the program of a released version from the project's own history.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The commit of the newest released version. Clusters of that version must be able to upgrade to the present one.
pub const NEWEST: &str = "e3ef3f80";

/// Everything of a released version is below this directory of the workspace.
const BUILT: &str = "target/released";

/// The program `conclave` of a released version, optimised like that of [`build_tested`]. The first call for a commit builds it,
/// which takes some minutes.
pub fn program(commit: &str) -> Result<PathBuf, String> {
    let source = source(commit)?;
    let program = target(&source).join("release/conclave");
    if !program.exists() {
        println!("building the released version {commit}, once; this takes some minutes");
        succeed(cargo_in(&source).args(["build", "--locked", "--release", "--package", "conclave-server", "--bin", "conclave"]))?;
    }
    Ok(program)
}

/// Builds this tree's program as operators run it, and returns its path. An upgrade is judged by its pauses, and three nodes without
/// optimisation saturate a small machine.
pub fn build_tested() -> Result<PathBuf, String> {
    let (mut cargo, target) = (cargo(), workspace().join("target"));
    cargo.args(["build", "--locked", "--release", "--package", "conclave-server", "--target-dir"]).arg(&target);
    succeed(cargo.current_dir(workspace())).map(|()| target.join("release/conclave"))
}

/// Cargo in the source of a released version.
pub(super) fn cargo_in(source: &Path) -> Command {
    let mut cargo = cargo();
    // Without what debuggers need, everything is built sooner, and it is never built again.
    cargo.env("CARGO_TARGET_DIR", target(source)).env("CARGO_PROFILE_DEV_DEBUG", "none").env("CARGO_INCREMENTAL", "0");
    cargo.current_dir(source);
    cargo
}

/// Where cargo builds a released version. Each version has its own directory, so it stays built.
fn target(source: &Path) -> PathBuf {
    source.with_file_name("target")
}

/// Cargo as people call it. `cargo run` sets variables that describe this package, and some build scripts run again when these
/// change. Then half of the dependencies would be built again, each time.
fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let describes_us = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| describes_us(&name.to_string_lossy())) {
        cargo.env_remove(name);
    }
    cargo
}

/// The source of a released version, as a worktree of this repository.
pub fn source(commit: &str) -> Result<PathBuf, String> {
    let source = workspace().join(BUILT).join(commit).join("source");
    if !source.join("Cargo.toml").exists() {
        // Git may still know a worktree whose directory was deleted with `target`. `--force` replaces it.
        let mut git = Command::new("git");
        git.args(["worktree", "add", "--force", "--detach"]).arg(&source).arg(commit).current_dir(workspace());
        let advice = "build the released version elsewhere, and name its program with --old or CONCLAVE_OLD";
        succeed(&mut git).map_err(|error| format!("{error}: {advice}"))?;
    }
    Ok(source)
}

/// The directory of the whole project.
pub(super) fn workspace() -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.parent().unwrap_or(package).to_owned()
}

pub(super) fn succeed(command: &mut Command) -> Result<(), String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let ended = command.status().map_err(|error| format!("{name} cannot be started: {error}"))?;
    if ended.success() { Ok(()) } else { Err(format!("{name} failed ({ended})")) }
}
