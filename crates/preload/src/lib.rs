//! Libraries that tests load into one process before the C library. A [`Disk`] forgets what was not synced, and fails when it is
//! told to. A [`Clock`] is wrong. They work only on Linux, and only for programs that make their system calls through the C
//! library.
//!
//! Both take orders while the process runs, through a small file that the process has mapped into its memory.
//!
//! [`Dice`] decide what happens to a process and when, so that a seed can repeat a test.

mod clock;
mod dice;
mod disk;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::Command;

pub use clock::Clock;
pub use dice::Dice;
pub use disk::{Disk, LimitedVolume, Lost, Orders};

/// Puts one more library before the others.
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
