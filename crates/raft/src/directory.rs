//! Directories whose names outlive a power loss: what is synced inside one is gone with it if its own name never reached the disk.
//! And the space that their disk has.

use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// Makes a directory, readable by its owner alone, and those above it that are missing; one that is there stays as it is. When this returns, the disk
/// has their names.
pub fn make(path: &Path) -> io::Result<()> {
    let parents: Vec<PathBuf> = path.ancestors().skip(1).map(named).collect();
    let missing = parents.iter().take_while(|parent| !parent.is_dir()).count();
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    // Also if it is there already: whoever made it may not have come so far.
    parents.iter().take(missing + 1).try_for_each(|parent| File::open(parent)?.sync_all())
}

fn named(path: &Path) -> PathBuf {
    if path.as_os_str().is_empty() { PathBuf::from(".") } else { path.to_owned() }
}

/// The file system of a directory, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Volume {
    /// All of it.
    pub size: u64,
    /// What a process without privileges can still use.
    pub free: u64,
}

impl Volume {
    /// Asks the system. A file system that names no size is an error.
    pub fn of(dir: &Path) -> io::Result<Volume> {
        let found = rustix::fs::statvfs(dir)?;
        let [size, free] = [found.f_blocks, found.f_bavail].map(|blocks| blocks.saturating_mul(found.f_frsize));
        if size == 0 { Err(io::Error::other("the file system does not report its size")) } else { Ok(Volume { size, free }) }
    }

    /// The free bytes, or `u64::MAX` if the system does not tell.
    pub fn free_at(dir: &Path) -> u64 {
        Volume::of(dir).map_or(u64::MAX, |volume| volume.free)
    }
}

/// In bytes: a checkpoint and a small segment of the log. If those cannot be written, the process ends.
const FREE_MIN: u64 = 2 * 1024 * 1024;

/// Refuses to let a file that the node can do without take the last space of the disk.
pub fn check_room(dir: &Path, bytes: u64) -> io::Result<()> {
    let (free, needed) = (Volume::free_at(dir), bytes.saturating_add(FREE_MIN));
    if free < needed {
        let what = format!("the disk has {free} bytes free, but {needed} are needed; free some space");
        return Err(io::Error::new(io::ErrorKind::StorageFull, what));
    }
    Ok(())
}
