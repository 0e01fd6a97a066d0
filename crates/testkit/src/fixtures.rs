//! What released versions wrote, packed as one `COMMIT.tar.gz` for each release.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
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
        unpack(&archive, dir.path()).unwrap_or_else(|error| panic!("{}: {error}", archive.display()));
        Some(Fixture { commit, dir })
    })
}

/// Packs the contents of `from` as the archive of `commit` in `dir`.
///
/// # Errors
///
/// If a file cannot be read, or the archive cannot be written.
pub fn pack(from: &Path, dir: &Path, commit: &str) -> io::Result<()> {
    let file = File::create(dir.join(format!("{commit}{SUFFIX}")))?;
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    archive.append_dir_all(".", from)?;
    archive.into_inner()?.finish()?;
    Ok(())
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

fn unpack(archive: &Path, dir: &Path) -> io::Result<()> {
    tar::Archive::new(GzDecoder::new(File::open(archive)?)).unpack(dir)
}
