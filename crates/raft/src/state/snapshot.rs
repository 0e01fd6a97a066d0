//! Snapshot files. Each holds a Raft group's whole state at one log index, and can be sent to a peer.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use super::block::{self, Subject, Whole};
use super::pairs::Pairs;
use super::{Pair, StateError, StateHash};
use crate::directory::check_room;
use crate::stall::ProgressCounter;

/// The snapshot writer checks the free space each time it has written this many bytes.
const CHECK_ROOM_BYTES: u64 = 256 * 1024;

/// The subdirectory of the data directory that holds snapshot files.
const DIRECTORY: &str = "snapshots";

/// The extensions of snapshot files, in this order: outgoing, partly received, and ready to install.
const OUT: &str = "out";
pub(super) const PART: &str = "part";
pub(super) const INSTALL: &str = "install";

/// A complete snapshot file. The file is deleted when the last clone is dropped. So a running transfer can finish even after a
/// newer snapshot is made. [`super::leftovers`] handles files left by a crash.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    pub(crate) path: PathBuf,
    pub(crate) group: u32,
    /// The index of the last entry applied to this state.
    pub(crate) index: u64,
    /// Opaque metadata that the caller saved with the snapshot.
    pub(crate) note: Bytes,
    /// The size of the snapshot file, in bytes.
    pub(crate) size: u64,
    /// The number of key-value pairs in the snapshot.
    pub(crate) count: u64,
    pub(crate) hash: StateHash,
    name: String,
    progress: ProgressCounter,
    kept: Arc<Kept>,
}

impl SnapshotFile {
    /// Writes a snapshot to `dir/snapshots`. It buffers one block: 64 KiB or the longest value.
    ///
    /// The file is not synced. After a crash, the node writes a new file under another name, and the receiver verifies what it
    /// gets.
    ///
    /// # Errors
    /// An error of `pairs` or of the file system, or `InvalidInput` if a key, a value or the metadata in `note` is too long.
    pub fn try_write(
        dir: &Path,
        group: u32,
        index: u64,
        note: Bytes,
        pairs: impl Iterator<Item = io::Result<Pair>>,
    ) -> io::Result<SnapshotFile> {
        let mut random = [0; 8];
        getrandom::fill(&mut random).map_err(|error| io::Error::other(error.to_string()))?;
        let name = Name { group, index, random: u64::from_be_bytes(random) }.to_string();
        let path = create_directory(dir)?.join(&name).with_extension(OUT);
        let file = OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(&path)?;
        let subject = Subject { group, index, note };
        let mut unchecked = 0;
        let pairs = pairs.map(|pair| {
            let pair = pair?;
            unchecked += (pair.0.len() + pair.1.len()) as u64;
            if unchecked >= CHECK_ROOM_BYTES {
                check_room(dir, std::mem::take(&mut unchecked))?;
            }
            Ok(pair)
        });
        let written = block::write(&file, &subject, pairs);
        let whole = written.inspect_err(|_| drop(std::fs::remove_file(&path)))?;
        Ok(SnapshotFile::of(path, Arc::new(file), subject, whole))
    }

    /// Wraps a file that is known to be complete and valid.
    pub(super) fn of(path: PathBuf, file: Arc<File>, subject: Subject, whole: Whole) -> SnapshotFile {
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let (Subject { group, index, note }, Whole { count, hash, size }) = (subject, whole);
        let kept = Arc::new(Kept { file, path: path.clone() });
        SnapshotFile { path, group, index, note, size, count, hash, name, progress: ProgressCounter::default(), kept }
    }

    /// Lets [`SnapshotFile::pairs`] advance `progress` with each pair.
    pub fn with_progress(self, progress: &ProgressCounter) -> SnapshotFile {
        SnapshotFile { progress: progress.clone(), ..self }
    }

    /// The snapshot's unique name: group, index, and 16 random hexadecimal digits. An interrupted transfer resumes by this name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Reads up to `bytes_max` bytes at `offset`. The result is shorter at the end of the file, and empty past the end.
    pub fn chunk(&self, offset: u64, bytes_max: usize) -> io::Result<Bytes> {
        let bytes = self.size.saturating_sub(offset).min(bytes_max as u64) as usize;
        let mut chunk = BytesMut::zeroed(bytes);
        self.kept.file.read_exact_at(&mut chunk, offset)?;
        Ok(chunk.freeze())
    }

    /// Reads the snapshot's key-value pairs, and verifies the file again. If the file is corrupt, the last item is an error.
    pub fn pairs(&self) -> impl Iterator<Item = Result<Pair, StateError>> + use<> {
        let (pairs, error) = match Pairs::open(&self.path, &self.kept.file) {
            Ok((_, pairs)) => (Some(pairs.with_known_hash(self.hash)), None),
            Err(error) => (None, Some(Err(error))),
        };

        let progress = self.progress.clone();
        pairs.into_iter().flatten().inspect(move |_| progress.advance()).chain(error)
    }
}

/// Reads and verifies a whole file. `path` is only for error messages.
pub(super) fn verify(path: &Path, file: &Arc<File>, progress: &ProgressCounter) -> Result<(Subject, Whole), StateError> {
    let (subject, mut pairs) = Pairs::open(path, file)?;
    pairs.by_ref().try_for_each(|pair| pair.map(|_| progress.advance()))?;
    let whole = pairs.whole.ok_or_else(|| StateError::damaged(path, "its trailer is missing"))?;
    Ok((subject, whole))
}

/// An open handle to a snapshot's file. The handle stays readable even after the file is unlinked.
#[derive(Debug)]
struct Kept {
    file: Arc<File>,
    path: PathBuf,
}

impl Drop for Kept {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_file(&self.path) {
            tracing::warn!(path = %self.path.display(), error = %crate::fatal::explained(&error), "could not delete a snapshot that is no longer needed");
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Name {
    pub(super) group: u32,
    pub(super) index: u64,
    random: u64,
}

impl Name {
    /// Parses a snapshot's name. Returns `None` unless `text` has exactly the form in which a [`Name`] is displayed.
    pub(super) fn parse(text: &str) -> Option<Name> {
        let mut parts = text.splitn(3, '-');
        let (group, index, random) = (parts.next()?, parts.next()?, parts.next()?);
        let random = u64::from_str_radix(random, 16).ok()?;
        let name = Name { group: group.parse().ok()?, index: index.parse().ok()?, random };
        (name.to_string() == text).then_some(name)
    }
}

impl std::fmt::Display for Name {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}-{:016x}", self.group, self.index, self.random)
    }
}

pub(super) fn directory(dir: &Path) -> PathBuf {
    dir.join(DIRECTORY)
}

pub(super) fn create_directory(dir: &Path) -> io::Result<PathBuf> {
    let path = directory(dir);
    crate::directory::make(&path)?;
    Ok(path)
}
