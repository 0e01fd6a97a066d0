//! Detects data written by a newer version. Such data is not corrupt and must stay untouched.
//!
//! Every file format therefore keeps its version, and a checksum that covers the version, in a fixed place. The identity file
//! uses its first and last line. Segments and snapshots use their headers.
//!
//! The state database cannot be opened without writing to it, so its version is in the separate file `state.saves`. A format
//! change inside the database must raise that version.

use std::path::Path;

use conclave_segments::SegmentError;

use crate::log;
use crate::state::{self, StateError};
use crate::{OpenError, disk};

/// Checks all format versions that can be read without writing. Call this before changing any file.
///
/// # Errors
/// [`OpenError::Newer`]. The code that opens the files reports all other faults.
pub(crate) fn refuse_newer(dir: &Path) -> Result<(), OpenError> {
    if let Err(newer @ SegmentError::Newer { .. }) = log::check_formats(&dir.join("log")) {
        return Err(disk::log_error(newer.into(), ""));
    }
    match state::check_formats(dir) {
        Err(newer @ StateError::Newer { .. }) => Err(disk::state_error(dir, newer)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fs;
    use std::path::PathBuf;

    use bytes::Bytes;
    use tempfile::TempDir;

    use crate::data_dir::DataDir;
    use crate::disk::{self, Disk};
    use crate::log::Log;
    use crate::state::{SnapshotFile, StateStore};
    use crate::transport::tests::{authority::TrialCa, settings};
    use crate::{NodeId, RaftSettings, Sizes, accept_loss, inspect};

    /// Keeps the files small enough to compare byte by byte.
    fn sizes() -> Sizes {
        Sizes { segment_bytes: 4096, ..Sizes::default() }
    }

    /// Creates the directory of a stopped node without peers, with one received and one outgoing snapshot.
    fn stopped() -> TempDir {
        let dir = tempfile::tempdir().unwrap();
        let mut data_dir = DataDir::open(dir.path(), "c", NodeId(1), "").unwrap();
        Log::create(disk::log_settings(sizes(), &data_dir)).unwrap().close();
        let state = StateStore::open(dir.path()).unwrap();
        state.replace(1, 5, Bytes::new(), std::iter::empty()).unwrap();
        state.close();
        for ending in ["install", "out"] {
            let made = SnapshotFile::write(dir.path(), 1, 5, Bytes::new(), std::iter::empty()).unwrap();
            let copy = made.path.with_file_name(format!("1-5-0000000000000001.{ending}"));
            fs::copy(&made.path, copy).unwrap();
        }
        data_dir.set_complete().unwrap();
        dir
    }

    /// All files with their content.
    fn content(dir: &std::path::Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut files = BTreeMap::new();
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                files.extend(content(&path));
            } else {
                files.insert(path.clone(), fs::read(path).unwrap());
            }
        }
        files
    }

    fn only_file(dir: PathBuf, extension: &str) -> PathBuf {
        let mut files = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        files.find(|path| path.extension().is_some_and(|found| found == extension)).unwrap()
    }

    /// Rewrites the identity file as a future version might: with a higher format version and a valid checksum.
    fn raise_identity(dir: &std::path::Path) {
        let file = dir.join("identity");
        let text = fs::read_to_string(&file).unwrap().replace("format 1", "format 2").replace("alone = ", "peers = ");
        let body = text.rsplit_once("checksum = ").unwrap().0;
        fs::write(&file, format!("{body}checksum = {:08x}\n", crc32fast::hash(body.as_bytes()))).unwrap();
    }

    fn raise_segment(dir: &std::path::Path) {
        let file = only_file(dir.join("log"), "segment");
        let mut bytes = fs::read(&file).unwrap();
        bytes[8] = 2;
        let sum = crc32fast::hash(&[&bytes[..12], &bytes[16..64]].concat());
        bytes[12..16].copy_from_slice(&sum.to_le_bytes());
        fs::write(&file, bytes).unwrap();
    }

    fn raise_saves(dir: &std::path::Path) {
        let file = dir.join("state.saves");
        let mut bytes = fs::read(&file).unwrap();
        let (count, place) = (100_u64.to_be_bytes(), [b"cnclsvs2".as_slice(), &[0; 8]].concat());
        let sum = crc32fast::hash(&[&place[..], &count].concat());
        bytes[..20].copy_from_slice(&[b"cnclsvs2".as_slice(), &sum.to_be_bytes(), &count].concat());
        fs::write(&file, bytes).unwrap();
    }

    fn raise_snapshot(dir: &std::path::Path) {
        let file = only_file(dir.join("snapshots"), "install");
        let mut bytes = fs::read(&file).unwrap();
        bytes[11] = 2;
        let sum = crc32fast::hash(&bytes[..28]);
        bytes[28..32].copy_from_slice(&sum.to_be_bytes());
        fs::write(&file, bytes).unwrap();
    }

    #[test]
    fn what_a_newer_version_wrote_is_named_and_not_touched() {
        let authority = TrialCa::new();
        let raises = [
            ("identity", raise_identity as fn(&std::path::Path)),
            (".segment", raise_segment),
            ("state.saves", raise_saves),
            (".install", raise_snapshot),
        ];
        for (file, raise) in raises {
            let dir = stopped();
            raise(dir.path());
            let before = content(dir.path());
            let defaults = settings(dir.path(), authority.identity("c", NodeId(1)));
            let settings = RaftSettings { sizes: sizes(), accept_loss: "repair".to_owned(), ..defaults };
            let errors = [
                Disk::open(&settings).err().map(|error| error.to_string()),
                inspect(dir.path()).err().map(|error| error.to_string()),
                accept_loss(dir.path()).err().map(|error| error.to_string()),
            ];
            for error in errors {
                let error = error.unwrap_or_else(|| panic!("{file}: it was opened"));
                assert!(error.contains("was written by a newer version of Conclave"), "{file}: {error}");
                assert!(error.contains(file) && !error.contains("repair"), "{file}: {error}");
            }
            assert!(content(dir.path()) == before, "{file}: something was changed");
        }
    }
}
