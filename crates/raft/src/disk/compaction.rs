//! Compacts the log when the disk is short of space. Ordinary checkpoints and purges may come too late then, and they keep a
//! number of entries whatever their size.

use std::time::Duration;

use futures_util::future::join_all;

use crate::directory::Volume;
use crate::{Group, Later, RaftNode, consensus};

/// Unpurged entries may take `1 / ROOM_PARTS` of the disk space available to the log. The segment files can be twice as large,
/// because they also hold purged entries.
const ROOM_PARTS: u64 = 4;

/// How long compaction waits for a group's checkpoint. After that, it skips the group.
const CHECKPOINT_MAX: Duration = Duration::from_secs(5);

/// How often compaction checks whether a group has purged its log. It stops waiting after `PURGE_MISSES_MAX` checks.
const PURGE_PAUSE: Duration = Duration::from_millis(5);
const PURGE_MISSES_MAX: u32 = 20;

impl RaftNode {
    /// Sets the disk reserve. The log throttles its writes when fewer than `bytes` are free.
    pub fn set_disk_reserve(&self, bytes: u64) {
        self.0.disk.log.set_reserve(bytes);
    }

    /// If the log is too large for the remaining disk space, makes all groups write checkpoints and purge their entries. This
    /// ignores [`Sizes::keep_entries`](crate::Sizes::keep_entries). Returns whether the log is small enough afterwards.
    pub fn compact_log(&self, reserve: u64) -> Later<'_, bool> {
        Box::pin(async move {
            let log = &self.0.disk.log;
            let room = || Volume::free_at(&self.0.settings.dir).saturating_add(log.stats().disk_bytes);
            let fits = || log.live_bytes() <= live_bytes_max(room(), reserve);
            if fits() {
                return true;
            }
            join_all(self.0.replicas.all().into_iter().map(|replica| compact(Group::new(replica)))).await;
            fits()
        })
    }
}

/// The maximum bytes of unpurged entries. `room` is the disk space available to the log. The limit is a fraction of the space
/// above the reserve or of the space within it, whichever is larger.
fn live_bytes_max(room: u64, reserve: u64) -> u64 {
    room.saturating_sub(reserve).max(room.min(reserve)) / ROOM_PARTS
}

async fn compact(group: Group) {
    let Ok(Some(saved)) = tokio::time::timeout(CHECKPOINT_MAX, group.checkpoint()).await else { return };
    // A snapshot would need more disk space than the entries that a follower lacks.
    let upto = saved.min(consensus::first_needed(&group.0).saturating_sub(1));

    // The request is repeated, because openraft may not know of the checkpoint yet.
    for _ in 0..PURGE_MISSES_MAX {
        if group.status().purged >= Some(upto) || group.0.raft.trigger().purge_log(upto).await.is_err() {
            return;
        }
        tokio::time::sleep(PURGE_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_leaves_most_of_the_reserve_to_others() {
        assert_eq!([10_000, 300, 150, 100, 40].map(|room| live_bytes_max(room, 100)), [2475, 50, 25, 25, 10]);
    }
}
