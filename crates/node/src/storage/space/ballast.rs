//! A file that only takes space. When something else fills the disk to the last byte, the node deletes it, and can go on or start.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use conclave_raft::directory::Volume;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;
use tracing::{debug, warn};

use crate::membership::raft_dir;

/// In bytes: for the files of a start, and for the small segments that the log takes on a full disk.
const BYTES_MAX: u64 = 8 * 1024 * 1024;

/// The ballast is at most one of so many parts of a tiny disk.
const DISK_PARTS: u64 = 16;

/// Deletes the ballast if the disk is too full for a start. Call it before anything is written to the data directory.
pub fn make_room_to_start(dir: &Path) {
    if let Ok(volume) = Volume::of(dir) {
        adjust(dir, volume, u64::MAX);
    }
}

/// Deletes the ballast when less is free than it takes, and creates it when that leaves `enough` bytes free.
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
