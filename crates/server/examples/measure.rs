//! The program `load` under its former name. It goes through cargo, because a dependency would make the tests build `load`.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

const MANIFEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../load/Cargo.toml");

fn main() -> io::Result<()> {
    let profile = if cfg!(debug_assertions) { "dev" } else { "release" };

    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["run", "--manifest-path", MANIFEST, "--profile", profile, "--"]);
    cargo.args(std::env::args_os().skip(1));
    Err(cargo.exec())
}
