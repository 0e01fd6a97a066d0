//! What released versions wrote, packed as one `COMMIT.tar.gz` for each release. The system's `tar` does the work.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

const SUFFIX: &str = ".tar.gz";

/// One release, unpacked into a temporary directory.
pub struct Fixture {
    /// The commit of the release.
    pub commit: String,
    dir: TempDir,
}

impl Fixture {
    /// The directory with the unpacked files.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

/// Unpacks each archive in `dir` when the iterator reaches it.
///
/// # Panics
///
/// If `dir` or an archive cannot be read.
pub fn unpack_all(dir: &Path) -> impl Iterator<Item = Fixture> + use<> {
    files_in(dir).into_iter().filter_map(|archive| {
        let commit = archive.file_name()?.to_str()?.strip_suffix(SUFFIX)?.to_owned();
        let dir = tempfile::tempdir().expect("a temporary directory");
        tar("-xozf", &archive, dir.path(), &[]).unwrap_or_else(|error| panic!("{error}"));
        Some(Fixture { commit, dir })
    })
}

/// Packs the contents of `from` as the archive of `commit` in `dir`.
///
/// # Errors
///
/// If `tar` is missing or fails.
pub fn pack(from: &Path, dir: &Path, commit: &str) -> io::Result<()> {
    tar("-czf", &dir.join(format!("{commit}{SUFFIX}")), from, &["--numeric-owner", "."])
}

/// The paths in `dir`, sorted.
///
/// # Panics
///
/// If `dir` cannot be read.
pub fn files_in(dir: &Path) -> Vec<PathBuf> {
    let listed = std::fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<PathBuf> = listed.unwrap_or_else(|error| panic!("{}: {error}", dir.display()));
    paths.sort();
    paths
}

fn tar(mode: &str, archive: &Path, dir: &Path, more: &[&str]) -> io::Result<()> {
    let failed = |why: String| io::Error::other(format!("tar {mode} {}: {why}", archive.display()));
    let output = Command::new("tar").arg(mode).arg(archive).arg("-C").arg(dir).args(more).output();
    let output = output.map_err(|error| failed(error.to_string()))?;
    if output.status.success() { Ok(()) } else { Err(failed(String::from_utf8_lossy(&output.stderr).into_owned())) }
}
