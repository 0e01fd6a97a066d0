//! Compacts the log when the disk is short of space. Ordinary checkpoints and purges may come too late then: they depend on the
//! number of entries, and ignore their size.

use std::time::Duration;

use futures_util::future::join_all;

use crate::directory::Volume;
use crate::{Group, Later, RaftNode};

/// Unpurged entries may take `1 / ROOM_PARTS` of the disk space available to the log. The segment files can be twice as large,
/// because they also hold purged entries.
const ROOM_PARTS: u64 = 4;

/// If a follower has answered within this time, the leader keeps the entries that the follower lacks. Sending it a snapshot
/// instead would need more disk space.
const SILENT_MAX: Duration = Duration::from_secs(2);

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
            join_all(self.0.replicas.all().into_iter().map(|replica| compact(Group(replica)))).await;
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
    let status = group.status();
    let followers = status.matched.iter().filter(|(node, _)| status.silent_for.get(node).is_some_and(|time| *time < SILENT_MAX));
    // Ignore a follower that needs entries which are already purged. It must get a snapshot anyway.
    let matched = followers.map(|(_, matched)| *matched).filter(|matched| *matched >= status.purged);
    let upto = matched.map(|matched| matched.unwrap_or(0)).fold(saved, u64::min);
    let first = || group.status().purged.map_or(0, |purged| purged + 1);
    let (raft, mut misses) = (&group.0.raft, 0);
    while misses < PURGE_MISSES_MAX {
        let from = first();
        // openraft may postpone our request and schedule its own purge of `purge_batch_size` entries. That purge must reach at
        // least as far as our request, so request no more entries than that.
        if from > upto || raft.trigger().purge_log(upto.min(from + raft.config().purge_batch_size - 1)).await.is_err() {
            return;
        }
        tokio::time::sleep(PURGE_PAUSE).await;
        misses += u32::from(first() == from);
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
