//! The file in which the forwarder keeps its cursor. A crash leaves the old cursor or the new one.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use conclave_config::read_lines;
use conclave_raft::directory::{DEFAULT_MODE, Durability, replace_file};

const FLAG: &str = "--cursor-file";

pub(super) struct CursorFile {
    path: PathBuf,
    /// A file of its own, because each save replaces the cursor's file.
    _lock: File,
}

impl CursorFile {
    /// Fails if another forwarder has the file. Two would post each event twice, and out of order.
    pub fn lock(path: &Path) -> Result<CursorFile, String> {
        let lock_path = with_suffix(path, ".lock");
        let failed = |cause: io::Error| format!("`{FLAG}`: cannot lock {}: {cause}", lock_path.display());
        let lock = File::options().create(true).append(true).open(&lock_path).map_err(failed)?;

        match lock.try_lock() {
            Ok(()) => Ok(CursorFile { path: std::path::absolute(path).map_err(failed)?, _lock: lock }),
            Err(TryLockError::WouldBlock) => Err(format!("`{FLAG}`: another forwarder uses {}", path.display())),
            Err(TryLockError::Error(cause)) => Err(failed(cause)),
        }
    }

    /// `None` if the file does not exist.
    pub fn read(&self) -> Result<Option<String>, String> {
        if self.path.try_exists().is_ok_and(|exists| !exists) {
            return Ok(None);
        }

        read_lines(FLAG, &self.path, |lines| match lines {
            [(_, cursor)] => Ok(Some((*cursor).to_owned())),
            _ => Err("must have one line, with a cursor; check the path, or delete the file to start over".to_owned()),
        })
    }

    pub fn save(&self, cursor: &str) -> Result<(), String> {
        let line = format!("{cursor}\n");
        let saved = replace_file(&self.path, line.as_bytes(), DEFAULT_MODE, Durability::Synced);
        saved.map_err(|cause| format!("`{FLAG}`: cannot write {}: {cause}", self.path.display()))
    }

    /// Renews the time of the file, so that its age tells a stuck forwarder from a quiet feed.
    pub fn touch(&self, cursor: &str) -> Result<(), String> {
        File::open(&self.path).and_then(|file| file.set_modified(SystemTime::now())).or_else(|_| self.save(cursor))
    }
}

pub(super) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_touch_creates_the_file_or_renews_its_time() {
        let dir = tempfile::tempdir().unwrap();
        let file = CursorFile::lock(&dir.path().join("cursor")).unwrap();
        file.touch("one").unwrap();
        File::open(&file.path).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();

        file.touch("one").unwrap();
        assert!(fs::metadata(&file.path).unwrap().modified().unwrap() > SystemTime::UNIX_EPOCH);
        assert_eq!(file.read(), Ok(Some("one".to_owned())));
    }

    #[test]
    fn a_save_keeps_the_lock_and_a_failed_one_keeps_the_cursor() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("cursor");
        let file = CursorFile::lock(&path).unwrap();
        assert_eq!(file.read(), Ok(None));

        file.save("one").unwrap();
        assert!(CursorFile::lock(&path).err().unwrap().contains("another forwarder"));

        fs::create_dir(dir.path().join("cursor.new")).unwrap();
        assert!(file.save("two").is_err());
        assert_eq!(file.read(), Ok(Some("one".to_owned())));

        fs::write(&path, "").unwrap();
        assert!(file.read().unwrap_err().contains("must have one line"));
    }
}
