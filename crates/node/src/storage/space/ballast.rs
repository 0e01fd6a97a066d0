//! The ballast is a placeholder file that only occupies disk space. If the disk fills up completely, the node deletes the file to
//! gain enough space to run or start.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use conclave_raft::directory::Volume;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;
use tracing::{debug, warn};

use crate::membership::raft_dir;

/// The size of the placeholder file. On a full disk, the node deletes this file to free space. That space must hold the files
/// written at startup, and the Raft log's segments, which are small on a full disk.
const BYTES_MAX: u64 = 8 * 1024 * 1024;

/// On a tiny disk, the placeholder file takes at most the disk's size divided by this.
const DISK_PARTS: u64 = 16;

/// If the disk is too full for the node to start, frees space by deleting the placeholder file. Call this before writing to the
/// data directory.
pub fn make_room_to_start(dir: &Path) {
    if let Ok(volume) = Volume::of(dir) {
        adjust(dir, volume, u64::MAX);
    }
}

/// Deletes or creates the placeholder file, which reserves disk space. Deletes it if the free space is less than its size.
/// Creates it only if at least `enough` bytes would stay free.
pub(super) fn adjust(dir: &Path, volume: Volume, enough: u64) {
    let (path, bytes) = (path(dir), BYTES_MAX.min(volume.size / DISK_PARTS));
    if volume.free < bytes {
        if fs::remove_file(&path).is_ok() {
            warn!(name: "ballast_deleted", "the disk has only {} bytes free; deleted {} to go on", volume.free, path.display());
        }
    } else if volume.free - bytes >= enough.max(2 * bytes)
        && !fs::metadata(&path).is_ok_and(|file| file.len() >= bytes)
        && let Err(cause) = create(&path, bytes)
    {
        debug!("could not create {}: {cause}", path.display());
    }
}

fn path(dir: &Path) -> PathBuf {
    raft_dir(dir).join("ballast")
}

fn create(path: &Path, bytes: u64) -> io::Result<()> {
    match fallocate(File::create(path)?, FallocateFlags::empty(), 0, bytes) {
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => fs::write(path, vec![0; bytes as usize]),
        done => Ok(done?),
    }
}
