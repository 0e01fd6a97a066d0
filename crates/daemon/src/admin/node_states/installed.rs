//! Detects whether the running executable was replaced on disk, and by which version.
//!
//! After a package upgrade, the node runs the old executable until it is restarted. Conclave spawns no processes, so it does not
//! run the new executable to get its version. It searches the file for an embedded version string.

use std::ffi::OsStr;
use std::fs::{File, Metadata, metadata};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// The prefix of the version string that is embedded in every Conclave executable.
const BEFORE: &[u8] = b"this is conclave, version=";

/// The version string embedded in this executable. `#[used]` keeps it in the file although no code reads it.
#[used]
static MARK: &str = concat!("this is conclave, version=", env!("CARGO_PKG_VERSION"), ";");

/// The maximum length of a version. Cargo allows longer ones, but they do not occur in practice.
const VERSION_BYTES_MAX: usize = 64;

/// The size of the chunks in which a file is searched.
const PIECE_BYTES: usize = 1024 * 1024;

/// A link to the running executable, which works even if the file was renamed or deleted.
const RUNNING: &str = "/proc/self/exe";

/// Linux appends this to the path of a deleted executable (proc_pid_exe(5)).
const DELETED: &[u8] = b" (deleted)";

/// A file's device, inode and modification time (seconds, nanoseconds).
type Identity = (u64, u64, i64, i64);

/// Caches the last executable that was searched, and the version found in it.
static LAST: Mutex<Option<(Identity, String)>> = Mutex::new(None);

/// If this program's executable was replaced on disk, returns the new file's version; otherwise `None`. The string is empty if
/// the new version is unknown.
pub(super) async fn instead_of_this_program() -> Option<String> {
    let (path, new) = replaced(&path()?, Path::new(RUNNING))?;
    let identity = (new.dev(), new.ino(), new.mtime(), new.mtime_nsec());
    let known = LAST.lock().unwrap_or_else(PoisonError::into_inner).clone();
    if let Some((_, version)) = known.filter(|(of, _)| *of == identity) {
        return Some(version);
    }
    let searched = tokio::task::spawn_blocking(move || File::open(path).and_then(version_in)).await;
    let version = searched.ok().and_then(Result::ok).flatten().unwrap_or_default();
    *LAST.lock().unwrap_or_else(PoisonError::into_inner) = Some((identity, version.clone()));
    Some(version)
}

/// The path by which this program was started. An absolute `argv[0]` is preferred, because it may be a symlink that now points to
/// another version.
fn path() -> Option<PathBuf> {
    let asked = std::env::args_os().next().map(PathBuf::from).filter(|path| path.is_absolute());
    asked.or_else(|| {
        let known = std::env::current_exe().ok()?.into_os_string();
        let bytes = known.as_bytes();
        Some(PathBuf::from(OsStr::from_bytes(bytes.strip_suffix(DELETED).unwrap_or(bytes))))
    })
}

/// Returns `path` and its metadata if it is a different file from the running executable. `None` if it is the same file, or on an
/// error.
fn replaced(path: &Path, running: &Path) -> Option<(PathBuf, Metadata)> {
    let (new, running) = (metadata(path).ok()?, metadata(running).ok()?);
    ((new.dev(), new.ino()) != (running.dev(), running.ino())).then(|| (path.to_owned(), new))
}

/// Searches an executable for its embedded version string.
fn version_in(mut file: impl Read) -> io::Result<Option<String>> {
    let overlap = BEFORE.len() + VERSION_BYTES_MAX;
    let mut bytes = Vec::new();
    loop {
        let read = file.by_ref().take(PIECE_BYTES as u64).read_to_end(&mut bytes)?;
        if let Some(version) = find(&bytes) {
            return Ok(Some(version));
        }
        if read == 0 {
            return Ok(None);
        }
        // Keep the end of this chunk, because the version string may span two chunks.
        bytes.drain(..bytes.len().saturating_sub(overlap));
    }
}

/// Finds the version that follows the prefix `BEFORE`. Skips matches without a version, because the constant `BEFORE` is itself
/// stored in the executable.
fn find(bytes: &[u8]) -> Option<String> {
    let starts = bytes.windows(BEFORE.len()).enumerate().filter(|(_, window)| *window == BEFORE);
    let mut versions = starts.filter_map(|(at, _)| version_at(&bytes[at + BEFORE.len()..]));
    versions.next()
}

fn version_at(rest: &[u8]) -> Option<String> {
    let length = rest.iter().take(VERSION_BYTES_MAX).position(|byte| *byte == b';')?;
    let version = std::str::from_utf8(&rest[..length]).ok()?;
    let fits = |letter: char| letter.is_ascii_alphanumeric() || ".-+".contains(letter);
    (version.starts_with(|first: char| first.is_ascii_digit()) && version.chars().all(fits)).then(|| version.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_names_its_version_wherever_the_mark_lies() {
        let mark = |version: &str| [BEFORE, version.as_bytes(), b";"].concat();
        for at in [0, 7, PIECE_BYTES - 30, PIECE_BYTES - 1, PIECE_BYTES, 2 * PIECE_BYTES - 3] {
            let file = [&vec![b't'; at][..], &mark("0.3.0-rc.1"), &[0; 99]].concat();
            assert_eq!(version_in(&file[..]).unwrap().as_deref(), Some("0.3.0-rc.1"), "at {at}");
        }
        let twice = [&mark("none")[..], BEFORE, &mark("1.2.3")].concat();
        assert_eq!(version_in(&twice[..]).unwrap().as_deref(), Some("1.2.3"));
        assert_eq!(version_in(&b"another program"[..]).unwrap(), None);
    }

    #[test]
    fn this_program_has_its_mark() {
        let itself = File::open(std::env::current_exe().unwrap()).unwrap();
        assert_eq!(version_in(itself).unwrap().as_deref(), Some(env!("CARGO_PKG_VERSION")));
    }

    #[test]
    fn a_file_of_the_same_name_is_a_new_program() {
        let dir = tempfile::tempdir().unwrap();
        let (path, running) = (dir.path().join("conclave"), dir.path().join("running"));
        std::fs::write(&path, "old").unwrap();
        std::fs::hard_link(&path, &running).unwrap();
        assert!(replaced(&path, &running).is_none());
        std::fs::remove_file(&path).unwrap();
        assert!(replaced(&path, &running).is_none(), "a program that was removed has no new version");
        std::fs::write(&path, "new").unwrap();
        assert!(replaced(&path, &running).is_some());
    }
}
