//! Creates directories durably, replaces files atomically, and measures free disk space.
//!
//! A power loss can remove a directory, including its synced files, unless its parent directory was synced too.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// Creates a directory and its missing parents with mode 0700, and syncs their names to disk. An existing directory is unchanged.
pub fn make(path: &Path) -> io::Result<()> {
    let parents: Vec<PathBuf> = path.ancestors().skip(1).map(named).collect();
    let missing = parents.iter().take_while(|parent| !parent.is_dir()).count();
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    // Sync even if the directory existed: its creator may have crashed before the sync.
    parents.iter().take(missing + 1).try_for_each(|parent| File::open(parent)?.sync_all())
}

/// The mode that `File::create` uses. Only the umask restricts it.
pub const DEFAULT_MODE: u32 = 0o666;

/// What a power loss can do to a file that [`replace_file`] has written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// The new content survives.
    Synced,
    /// The file may be old, empty, cut short or missing.
    Unsynced,
}

/// Replaces or creates a file through the temporary name `PATH.new`, so that no reader sees a part of `bytes`.
pub fn replace_file(path: &Path, bytes: &[u8], mode: u32, durability: Durability) -> io::Result<()> {
    let temporary = path.with_added_extension("new");
    let mut file = File::options().write(true).create(true).truncate(true).mode(mode).open(&temporary)?;
    file.write_all(bytes)?;

    match durability {
        Durability::Synced => {
            file.sync_all()?;
            fs::rename(&temporary, path)?;
            sync_parent(path)
        }
        Durability::Unsynced => fs::rename(&temporary, path),
    }
}

/// Syncs the directory that holds `path`. Until then, a power loss can undo a rename to `path`.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = named(path.parent().unwrap_or(path));
    File::open(parent)?.sync_all()
}

fn named(path: &Path) -> PathBuf {
    if path.as_os_str().is_empty() { PathBuf::from(".") } else { path.to_owned() }
}

/// The size and free space of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Volume {
    /// The total size of the file system, in bytes.
    pub size: u64,
    /// The bytes that an unprivileged process can still use.
    pub free: u64,
}

impl Volume {
    /// Measures the file system that holds `dir`. Fails if it reports a size of zero.
    pub fn of(dir: &Path) -> io::Result<Volume> {
        let found = rustix::fs::statvfs(dir)?;
        let [size, free] = [found.f_blocks, found.f_bavail].map(|blocks| blocks.saturating_mul(found.f_frsize));
        if size == 0 { Err(io::Error::other("the file system does not report its size")) } else { Ok(Volume { size, free }) }
    }

    /// The free bytes on the file system that holds `dir`; `u64::MAX` if they cannot be measured.
    pub fn free_at(dir: &Path) -> u64 {
        Volume::of(dir).map_or(u64::MAX, |volume| volume.free)
    }
}

/// The bytes kept free for a checkpoint and a small log segment. The process exits if it cannot write those.
pub(crate) const FREE_MIN: u64 = 2 * 1024 * 1024;

/// Fails if writing `bytes` would leave too little space for the log and checkpoints. Call this before any non-essential write.
pub fn check_room(dir: &Path, bytes: u64) -> io::Result<()> {
    let (free, needed) = (Volume::free_at(dir), bytes.saturating_add(FREE_MIN));
    if free < needed {
        let what = format!("the disk has {free} bytes free, but {needed} are needed; free some space");
        return Err(io::Error::new(io::ErrorKind::StorageFull, what));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_replaced_file_has_the_new_content_and_mode() {
        for durability in [Durability::Synced, Durability::Unsynced] {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("key.pem");
            fs::write(&path, "the old content").unwrap();

            replace_file(&path, b"new", 0o600, durability).unwrap();

            assert_eq!(fs::read_to_string(&path).unwrap(), "new");
            assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
            assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file stays");
        }
    }

    #[test]
    fn a_failed_replacement_keeps_the_old_content() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("key.pem");
        fs::write(&path, "old").unwrap();
        fs::create_dir(dir.path().join("key.pem.new")).unwrap();

        assert!(replace_file(&path, b"new", DEFAULT_MODE, Durability::Synced).is_err());
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
    }

    #[test]
    fn the_parent_of_a_bare_name_is_the_working_directory() {
        sync_parent(Path::new("links.csv")).unwrap();
    }
}
