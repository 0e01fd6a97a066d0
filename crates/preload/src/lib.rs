//! `LD_PRELOAD` libraries for tests. A [`Disk`] loses unsynced data and fails on demand. A [`Clock`] skews the wall clock. They
//! work only on Linux, and only for programs that make their system calls through the C library.
//!
//! Both take orders while the process runs, through a small file that the process has mapped into its memory.
//!
//! [`Dice`] decide what happens to a process and when, so that a seed can repeat a test.

mod clock;
mod dice;
mod disk;

use std::ffi::OsString;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::Command;

pub use clock::Clock;
pub use dice::Dice;
pub use disk::{Disk, LimitedVolume, Lost, Orders};

/// Reads a 64-bit field of a control file.
fn word(file: &std::fs::File, at: u64) -> std::io::Result<u64> {
    let mut word = [0; 8];
    file.read_exact_at(&mut word, at)?;
    Ok(u64::from_ne_bytes(word))
}

/// Prepends a library to the command's `LD_PRELOAD`.
fn put_before(command: &mut Command, library: &str) {
    let path = PathBuf::from(concat!(env!("OUT_DIR"), "/")).join(library);
    let before = command.get_envs().find(|(name, _)| *name == "LD_PRELOAD").and_then(|(_, value)| value.map(OsString::from));
    let mut all = path.into_os_string();
    if let Some(before) = before {
        all.push(":");
        all.push(before);
    }
    command.env("LD_PRELOAD", all);
}
