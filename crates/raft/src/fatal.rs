//! The response to a disk failure: the process exits.
//!
//! After a failed write or sync, the contents of the disk are unknown: the kernel may have dropped the page and marked it clean,
//! so a successful retry proves nothing. The node restarts through recovery, which reads what is really there.

use std::fmt::Display;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use crate::node::held;

/// Exit code of a process that stopped because of its disk: `EX_IOERR` of sysexits.h.
pub const EXIT_IO: i32 = 74;

/// A directory that this process is building, and that is of no use before it is complete.
static UNFINISHED: Mutex<Option<PathBuf>> = Mutex::new(None);

/// Has this directory removed if the process has to end because of its disk; `None`: it is complete, or gone.
pub(crate) fn set_unfinished(dir: Option<PathBuf>) {
    *held(&UNFINISHED) = dir;
}

/// Ends the process. `what` is the call that failed, in the infinitive.
///
/// Nothing is unwound and no destructor runs, so no caller is told anything that could be taken for success.
pub(crate) fn stop(file: &Path, what: &str, error: &dyn Display) -> ! {
    tracing::error!(name: "disk_failed", file = %file.display(), %error, "could not {what}");
    // Straight to the descriptor: a subscriber may buffer, or there may be none. In one write, so that no other process's line comes between.
    let unfinished = held(&UNFINISHED).take();
    let end = match &unfinished {
        Some(dir) => format!("Removing the incomplete directory {}.", dir.display()),
        None => {
            "Exiting, because the data on disk is uncertain after a failed write. Fix the disk, then restart the node.".to_owned()
        }
    };
    let last = format!("conclave: could not {what} {}: {error}. {end}\n", file.display());
    let _ = std::io::stderr().write_all(last.as_bytes());
    if let Some(dir) = unfinished {
        let _ = std::fs::remove_dir_all(dir);
    }
    std::process::exit(EXIT_IO)
}
