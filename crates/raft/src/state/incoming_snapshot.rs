//! A snapshot that a peer is sending.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::block::{Subject, Whole};
use super::snapshot::{self, INSTALL, Name, PART, create_directory};
use super::{SnapshotFile, StateError};
use crate::directory::check_room;
use crate::stall::ProgressCounter;

/// A partial file that has not grown for this long is abandoned. This is twice the timeout of a chunk.
const ABANDONED_AFTER: Duration = Duration::from_secs(120);

/// A snapshot that is being received. If this value is dropped, a later transfer of the same snapshot continues where it stopped.
#[derive(Debug)]
pub(crate) struct Incoming {
    directory: PathBuf,
    path: PathBuf,
    file: Arc<File>,
    name: Name,
    size: u64,
    received: u64,
}

impl Incoming {
    /// Like [`Incoming::open`], but fails if the disk lacks the space for the snapshot. The snapshot may use the disk reserve.
    pub fn begin(dir: &Path, group: u32, name: &str, size: u64) -> Result<Incoming, StateError> {
        let incoming = Incoming::open(dir, group, name, size)?;
        // The disk needs space for the rest of the file, plus 1.5 times the file's size to install it in the state store.
        let needed_bytes = (size - incoming.received).saturating_add(size).saturating_add(size / 2);
        check_room(dir, needed_bytes).map_err(StateError::io(&incoming.path, "receive"))?;
        Ok(incoming)
    }

    /// Begins a transfer, or resumes the one with this name. Deletes the group's other partial files, and all abandoned ones.
    /// Only the free space limits `size`, and the caller must check that.
    ///
    /// # Errors
    /// [`StateError::Refused`] if `name` is not a valid snapshot name for this group. The name is checked because it comes from
    /// a peer and becomes part of a path.
    pub fn open(dir: &Path, group: u32, name: &str, size: u64) -> Result<Incoming, StateError> {
        let name = Name::parse(name).filter(|name| name.group == group);
        let name = name.ok_or_else(|| StateError::refused(format!("its name is not a valid snapshot name for group {group}")))?;
        let directory = create_directory(dir).map_err(StateError::io(dir, "create a directory for snapshots in"))?;
        let path = directory.join(name.to_string()).with_extension(PART);
        delete_others(&directory, group, &path).map_err(StateError::io(&directory, "clear"))?;
        let (file, received) = open(&path, size).map_err(StateError::io(&path, "open"))?;
        let file = Arc::new(file);
        Ok(Incoming { directory, path, file, name, size, received })
    }

    /// The bytes received so far, which is the offset of the next chunk.
    pub fn received(&self) -> u64 {
        self.received
    }

    /// Appends a chunk if `offset` equals [`Incoming::received`], and ignores it otherwise. Returns the bytes received so far.
    ///
    /// # Errors
    /// [`StateError::Refused`] if the data exceeds the announced size. After any other error, the transfer can be resumed.
    pub fn write(&mut self, offset: u64, bytes: &[u8]) -> Result<u64, StateError> {
        if offset != self.received {
            return Ok(self.received);
        }
        if bytes.len() as u64 > self.size - self.received {
            return Err(StateError::refused(format!("it is larger than the announced {} bytes", self.size)));
        }
        self.file.write_all_at(bytes, offset).map_err(StateError::io(&self.path, "write"))?;
        self.received += bytes.len() as u64;
        Ok(self.received)
    }

    /// Ends the transfer, and deletes its file.
    pub fn discard(self) {
        // After a failure, a later transfer or the next start deletes the file.
        let _ = std::fs::remove_file(&self.path);
    }

    /// Verifies and syncs the received file, and renames it to mark it as ready to install. Each pair that is read from the
    /// file, now or later, advances `progress`.
    ///
    /// # Errors
    /// [`StateError::Refused`] if the file is incomplete; the transfer can be resumed. [`StateError::Damaged`] if it is corrupt
    /// or does not match its name; it is then deleted and must be sent again.
    pub fn finish(self, progress: &ProgressCounter) -> Result<SnapshotFile, StateError> {
        if self.received < self.size {
            return Err(StateError::refused(format!("only {} of its {} bytes were received", self.received, self.size)));
        }
        let whole = self.verify(progress).inspect_err(|error| {
            if !matches!(error, StateError::Io { .. }) {
                let _ = std::fs::remove_file(&self.path);
            }
        });
        let (subject, whole) = whole?;
        let install = self.path.with_extension(INSTALL);
        let placed = self.file.sync_all().and_then(|()| std::fs::rename(&self.path, &install));
        placed.and_then(|()| File::open(&self.directory)?.sync_all()).map_err(StateError::io(&install, "write"))?;
        Ok(SnapshotFile::of(install, self.file, subject, whole).with_progress(progress))
    }

    fn verify(&self, progress: &ProgressCounter) -> Result<(Subject, Whole), StateError> {
        let (subject, whole) = snapshot::verify(&self.path, &self.file, progress)?;
        if (subject.group, subject.index) != (self.name.group, self.name.index) {
            let reason = format!("it contains group {} at index {}, which does not match its name", subject.group, subject.index);
            return Err(StateError::damaged(&self.path, reason));
        }
        Ok((subject, whole))
    }
}

fn open(path: &Path, size: u64) -> io::Result<(File, u64)> {
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(path)?;
    let received = file.metadata()?.len();
    if received > size {
        file.set_len(0)?;
        return Ok((file, 0));
    }
    Ok((file, received))
}

fn delete_others(directory: &Path, group: u32, path: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(directory)? {
        let other = entry?.path();
        if other == path || other.extension().is_none_or(|ending| ending != PART) {
            continue;
        }

        let name = other.file_stem().and_then(|name| Name::parse(name.to_str()?));
        if name.is_some_and(|name| name.group == group) || is_abandoned(&other) {
            std::fs::remove_file(other)?;
        }
    }
    Ok(())
}

fn is_abandoned(path: &Path) -> bool {
    let modified = path.metadata().and_then(|file| file.modified());
    modified.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > ABANDONED_AFTER))
}
