//! The disk reserve: how much space the node keeps free.

use std::fs;
use std::path::{Path, PathBuf};

use tracing::debug;

use crate::membership::raft_dir;

const MIB: u64 = 1024 * 1024;

/// The default disk reserve is `1 / DISK_PARTS` of the disk. The cluster status and the monitoring alerts warn earlier, at 15 %
/// free space.
const DISK_PARTS: u64 = 10;

/// The lower bound of the default reserve. After the disk alarm is raised, the node still needs space for the requests in flight,
/// the log, checkpoints and a snapshot.
const DERIVED_MIN: u64 = 64 * MIB;

/// The upper bound of the default disk reserve. This is enough even for a fast disk: the Raft log throttles its writes when the
/// free space falls below the reserve.
const DERIVED_MAX: u64 = 1024 * MIB;

/// On a tiny disk, the default reserve is at most the disk's size divided by this.
const TINY_DISK_PARTS: u64 = 3;

/// The alarm for low disk space is cleared only when the free space exceeds the reserve by `reserve / HYSTERESIS_PARTS`. This
/// keeps the alarm from flapping.
const HYSTERESIS_PARTS: u64 = 4;

#[derive(Clone, Copy)]
pub(super) struct Reserve {
    pub bytes: u64,
}

impl Reserve {
    /// The reserve for a disk of `disk_bytes`. `setting` is the configured `disk_reserve_bytes`.
    pub fn of(setting: u64, disk_bytes: u64) -> Reserve {
        let derived = (disk_bytes / DISK_PARTS).clamp(DERIVED_MIN, DERIVED_MAX).min(disk_bytes / TINY_DISK_PARTS);
        Reserve { bytes: if setting == 0 { derived } else { setting } }
    }

    /// The free bytes at which the alarm for low disk space is cleared.
    pub fn enough(self) -> u64 {
        self.bytes + self.bytes / HYSTERESIS_PARTS
    }

    /// Whether the alarm for low disk space should be on when `free` bytes are left. `is_raised` says whether it is on now.
    pub fn is_short(self, free: u64, is_raised: bool) -> bool {
        free < if is_raised { self.enough() } else { self.bytes }
    }
}

fn path(dir: &Path) -> PathBuf {
    raft_dir(dir).join("reserve")
}

/// Stores `disk_reserve_bytes` in the data directory, because `conclave disk` reads only that directory, not the settings.
pub(super) fn note_setting(dir: &Path, setting: u64) {
    if setting != noted_setting(dir)
        && let Err(cause) = fs::write(path(dir), setting.to_string())
    {
        debug!("could not write {}: {cause}", path(dir).display());
    }
}

pub(super) fn noted_setting(dir: &Path) -> u64 {
    fs::read_to_string(path(dir)).ok().and_then(|text| text.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_fits_tiny_and_huge_disks_unless_it_is_set() {
        let derived = [60, 300, 2000, 10_240, 1_000_000].map(|disk| Reserve::of(0, disk * MIB).bytes / MIB);
        assert_eq!(derived, [20, 64, 200, 1024, 1024]);
        assert_eq!(Reserve::of(7, 60 * MIB).bytes, 7);
    }

    #[test]
    fn the_alarm_is_cleared_with_more_space_than_raised_it() {
        let short = |is_raised| [99, 100, 124, 125].map(|free| Reserve::of(100, 0).is_short(free, is_raised));
        assert_eq!((short(false), short(true)), ([true, false, false, false], [true, true, true, false]));
    }
}
