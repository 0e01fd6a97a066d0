//! Decides whether the uploaded files fit into a backup. A daily job keeps many backups, and each has all files again.

use crate::storage::space::low_bytes;

/// With its files, a backup may take one of this many parts of the space. A job deletes old backups only after it has written a
/// new one, so the next must fit too.
const BACKUP_PARTS: u64 = 2;

/// Files always fit if they take at most one of this many parts of what the backup leaves. Leaving them out would save nothing.
const SMALL_FILES_PARTS: u64 = 100;

/// The space on the disk that gets a backup.
#[derive(Clone, Copy, Debug)]
pub struct Destination {
    free_bytes: u64,
    /// What the node needs free to accept uploads.
    needed_bytes: u64,
    /// What must stay free so that, in addition, no alert fires.
    wanted_bytes: u64,
    /// How many further backups must fit, without their files, before the job deletes an old one.
    further_backups: u64,
}

impl Destination {
    /// For a backup without a check of the space.
    pub const UNLIMITED: Destination = Destination::separate(u64::MAX);

    /// A disk that the node does not use.
    pub const fn separate(free_bytes: u64) -> Destination {
        Destination { free_bytes, needed_bytes: 0, wanted_bytes: 0, further_backups: 0 }
    }

    /// The disk of the node's data directory.
    pub fn shared(free_bytes: u64, size_bytes: u64, reserve_bytes: u64) -> Destination {
        let needed_bytes = reserve_bytes.saturating_mul(2);
        Destination {
            free_bytes,
            needed_bytes,
            wanted_bytes: needed_bytes.max(low_bytes(size_bytes, reserve_bytes)),
            further_backups: 0,
        }
    }

    pub fn with_room_for(self, further_backups: u64) -> Destination {
        Destination { further_backups, ..self }
    }

    /// Checks that `file_bytes` fit after the backup's `other_bytes`. The error is for the operator.
    pub(super) fn check(self, other_bytes: u64, file_bytes: u64) -> Result<(), String> {
        let left = self.free_bytes.saturating_sub(self.needed_bytes).saturating_sub(other_bytes);
        let kept_free = other_bytes.saturating_mul(self.further_backups).saturating_add(self.wanted_bytes);
        let enough = other_bytes.saturating_add(file_bytes).saturating_mul(BACKUP_PARTS).saturating_add(kept_free);
        if file_bytes <= left / SMALL_FILES_PARTS || enough <= self.free_bytes {
            return Ok(());
        }

        Err(format!(
            "{} MB of uploaded files did not fit: the backup's disk had {} MB free, and needs {} MB. Free space or use another \
             disk, and back up again; `conclave backup create --files` adds them without this check",
            file_bytes.div_ceil(1_000_000),
            self.free_bytes / 1_000_000,
            enough.div_ceil(1_000_000),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::space::is_low;

    #[test]
    fn files_fit_if_the_next_backup_does_too_or_if_they_are_small() {
        for (destination, other_bytes, file_bytes_max) in [
            (Destination::separate(1000), 100, 400),
            (Destination::separate(1000), 700, 3),
            (Destination::separate(0), 100, 0),
            (Destination::shared(1000, 2000, 10), 100, 250),
            (Destination::shared(1000, 2000, 300), 100, 100),
            (Destination::shared(1000, 2000, 500), 100, 0),
        ] {
            assert!(destination.check(other_bytes, file_bytes_max).is_ok(), "{destination:?}");
            assert!(destination.check(other_bytes, file_bytes_max + 1).is_err(), "{destination:?}");
        }
    }

    #[test]
    fn two_weeks_of_backups_leave_the_nodes_disk_above_its_alert() {
        let [size, reserve, other_bytes] = [100_000, 1000, 2000];

        for file_bytes in (1000..50_000).step_by(1000) {
            let mut free = size - file_bytes;
            for further in (0..15).rev() {
                let fits = Destination::shared(free, size, reserve).with_room_for(further).check(other_bytes, file_bytes).is_ok();
                free -= other_bytes + if fits { file_bytes } else { 0 };
            }
            assert!(!is_low(free, size, reserve), "{file_bytes} bytes of files leave {free}");
        }
    }
}
