//! Exits the process when the disk fails.
//!
//! After a failed write or sync, the contents of the disk are unknown. The kernel may have dropped the page and marked it clean,
//! so a successful retry proves nothing. On restart, recovery reads what is really on disk.

use std::fmt::Display;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock};

use rustix::io::Errno;

use crate::node::held;

/// Exit code of a process that stopped because of its disk: `EX_IOERR` of sysexits.h.
pub const EXIT_IO: i32 = 74;

/// The directory of a restore in progress. It is useless until complete, so a fatal disk failure removes it.
static UNFINISHED: Mutex<Option<PathBuf>> = Mutex::new(None);

/// Registers an unfinished directory, which is removed if a disk failure ends the process. `None` clears the registration.
pub(crate) fn set_unfinished(dir: Option<PathBuf>) {
    *held(&UNFINISHED) = dir;
}

type Diagnosis = Box<dyn Fn() -> Option<String> + Send + Sync>;

static DIAGNOSIS: OnceLock<Diagnosis> = OnceLock::new();

/// Registers the search for a path of the data directory that the process cannot use. Many errors do not name their path. Only the
/// first call counts.
pub fn diagnose_refusals(diagnosis: impl Fn() -> Option<String> + Send + Sync + 'static) {
    let _ = DIAGNOSIS.set(Box::new(diagnosis));
}

/// The text of an error in the data directory. After a refusal, it also names the path and the command that mends it.
pub fn explained(error: &dyn Display) -> String {
    let diagnosis = DIAGNOSIS.get().filter(|_| Cause::of(error) == Cause::Refused).and_then(|diagnosis| diagnosis());
    diagnosis.map_or_else(|| error.to_string(), |diagnosis| format!("{error}; {diagnosis}"))
}

/// The cause of a failed file operation. It selects the advice for the operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The disk or the quota is full.
    Full,
    /// The process or the system has no file descriptor left.
    OpenFiles,
    /// The permissions of a path forbid the operation.
    Refused,
    /// Any other I/O error.
    Disk,
}

impl Cause {
    /// Finds the OS error number in the error's text, because sled passes on some errors only as `Debug` output.
    pub fn of(error: &dyn Display) -> Cause {
        let text = error.to_string();
        let names = |errno: Errno| {
            let number = errno.raw_os_error();
            text.contains(&format!("(os error {number})")) || text.contains(&format!("code: {number},"))
        };
        if names(Errno::NOSPC) || names(Errno::DQUOT) {
            Cause::Full
        } else if names(Errno::MFILE) || names(Errno::NFILE) {
            Cause::OpenFiles
        } else if names(Errno::ACCESS) {
            Cause::Refused
        } else {
            Cause::Disk
        }
    }

    fn advice(self) -> &'static str {
        match self {
            Cause::Full => {
                "Exiting, because the disk is full. Restart the node, which keeps some space back for that, and then free more: \
                 `conclave disk` shows what uses it. If the start fails too, enlarge the volume."
            }
            Cause::OpenFiles => {
                "Exiting, because too many files are open. Raise the limit (`LimitNOFILE`, `ulimit -n`) or lower \
                 `connections_max`, then restart the node."
            }
            Cause::Refused => "Exiting. Mend the permissions, then restart the node.",
            Cause::Disk => {
                "Exiting, because the data on disk is uncertain after a failed write. Fix the disk, then restart the node."
            }
        }
    }
}

/// Logs the failure and exits the process. `what` is a verb that completes "could not ...".
///
/// Nothing unwinds and no destructor runs, so no caller can mistake the failed operation for a success.
pub fn stop(file: &Path, what: &str, error: &dyn Display) -> ! {
    let (cause, error) = (Cause::of(error), explained(error));
    match cause {
        Cause::OpenFiles => tracing::error!(name: "open_files_exhausted", file = %file.display(), %error, "could not {what}"),
        Cause::Full | Cause::Refused | Cause::Disk => {
            tracing::error!(name: "disk_failed", file = %file.display(), %error, "could not {what}")
        }
    }
    // Write to stderr directly: a tracing subscriber may buffer or be absent. One write keeps the line in one piece.
    let unfinished = held(&UNFINISHED).take();
    let end = match &unfinished {
        Some(dir) => format!("Removing the incomplete directory {}.", dir.display()),
        None => cause.advice().to_owned(),
    };
    let last = format!("conclave: could not {what} {}: {error}. {end}\n", file.display());
    let _ = std::io::stderr().write_all(last.as_bytes());
    if let Some(dir) = unfinished {
        let _ = std::fs::remove_dir_all(dir);
    }
    std::process::exit(EXIT_IO)
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[test]
    fn a_lack_of_space_or_of_descriptors_is_no_bad_disk() {
        let causes = [(Errno::NOSPC, Cause::Full), (Errno::MFILE, Cause::OpenFiles), (Errno::NFILE, Cause::OpenFiles)];
        for (errno, cause) in causes.into_iter().chain([(Errno::ACCESS, Cause::Refused), (Errno::IO, Cause::Disk)]) {
            let error = io::Error::from(errno);
            assert_eq!((Cause::of(&error), Cause::of(&format!("sled: {error:?}"))), (cause, cause));
            assert_eq!(cause.advice().contains("Fix the disk"), cause == Cause::Disk);
        }
    }
}
