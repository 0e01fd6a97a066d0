//! The ballast: a file that only occupies space. If the disk fills up completely, the node deletes it, so that it can still run
//! or start.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use conclave_raft::directory::Volume;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;
use tracing::{debug, warn};

use crate::membership::raft_dir;

/// The size of the ballast. It covers the files written at startup, and the small segments that the log uses on a full disk.
const BYTES_MAX: u64 = 8 * 1024 * 1024;

/// On a tiny disk, the ballast is at most `size / DISK_PARTS`.
const DISK_PARTS: u64 = 16;

/// Deletes the ballast if the disk is too full for a start. Call it before anything is written to the data directory.
pub fn make_room_to_start(dir: &Path) {
    if let Ok(volume) = Volume::of(dir) {
        adjust(dir, volume, u64::MAX);
    }
}

/// Deletes the ballast when the free space is less than the ballast's size. Creates it when `enough` bytes would remain free.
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
