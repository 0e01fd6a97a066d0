//! Purges the log. Every replica keeps its recent entries, so that a peer returns from a short absence without a snapshot.
//! Followers keep them too: only a leader knows who lags, and leaders change. `expiry` purges what stays here for a day.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use openraft::async_runtime::watch::WatchReceiver as _;

use super::replica::{Replica, status};
use crate::Sizes;
use crate::directory::Volume;
use crate::node::{Inner, held};
use crate::opaque::Opaque;

/// How often a node looks for entries to purge, unless it writes checkpoints more often.
const PURGE_INTERVAL: Duration = Duration::from_secs(1);

/// The most bytes of entries that a node keeps for absent peers. Each start reads and verifies all of them.
const KEPT_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// Those entries also take at most `1 / FREE_PARTS` of the space above the disk reserve.
const FREE_PARTS: u64 = 10;

/// While the log is smaller than this many bytes, a leader keeps the entries that a replica needs to catch up. Without them, a
/// replica under load would need one snapshot after the other.
const CATCH_UP_BYTES_MAX: u64 = 2 * KEPT_BYTES_MAX;

/// A follower that has not answered for this long is absent, not catching up.
const SILENT_MAX: Duration = Duration::from_secs(2);

/// Each purge writes a log record, so a group waits until it can purge this many entries, or a quarter of `keep_entries`.
const BATCH_ENTRIES_MAX: u64 = 256;

/// The age of one replica's entries, for `keep_time`. Entries carry no time, so each counts as written with the first checkpoint that covers it.
/// Those from before a restart count as written at the start, because the next node of a rolling restart may need them.
#[derive(Default)]
pub(crate) struct Retention {
    /// The checkpoints within `keep_time`, oldest first; at most one for each round of purges.
    recent: VecDeque<SeenCheckpoint>,
    /// The entries below this index are older than `keep_time`.
    expired_end: u64,
}

struct SeenCheckpoint {
    at: Instant,
    end: u64,
}

/// The entries of a group that are both in its log and in its checkpoint.
type Covered = std::ops::Range<u64>;

/// The size of the entries of all groups, and its limit.
#[derive(Clone, Copy)]
struct Usage {
    bytes: u64,
    bytes_max: u64,
}

impl Usage {
    fn new(bytes: u64, free: u64, reserve: u64) -> Usage {
        let room = free.saturating_add(bytes).saturating_sub(reserve);
        Usage { bytes, bytes_max: KEPT_BYTES_MAX.min(room / FREE_PARTS) }
    }

    /// How many of its `entries` a group must give up. All groups give up the same share, and so keep about the same time.
    fn excess(self, entries: u64) -> u64 {
        let excess_bytes = self.bytes.saturating_sub(self.bytes_max);
        entries.saturating_mul(excess_bytes).div_ceil(self.bytes.max(1))
    }
}

impl Retention {
    /// Notes the group's checkpoint. If a purge is due, returns the first index to keep.
    fn plan_purge(&mut self, covered: Covered, sizes: Sizes, usage: Usage, now: Instant) -> Option<u64> {
        if covered.end > self.recent.back().map_or(self.expired_end, |newest| newest.end) {
            self.recent.push_back(SeenCheckpoint { at: now, end: covered.end });
        }
        while let Some(oldest) = self.recent.front().filter(|oldest| now >= oldest.at + sizes.keep_time) {
            self.expired_end = oldest.end;
            self.recent.pop_front();
        }

        let by_size = covered.start + usage.excess(covered.end.saturating_sub(covered.start));
        let by_count = covered.end.saturating_sub(sizes.keep_entries);
        let first_kept = self.expired_end.max(by_size).min(by_count);

        let batch = (sizes.keep_entries / 4).clamp(1, BATCH_ENTRIES_MAX);
        (first_kept >= covered.start + batch).then_some(first_kept)
    }
}

/// Purges old entries and deletes unused snapshot files until the node stops.
pub(crate) async fn run(node: Opaque<Inner>) {
    let sizes = node.settings.sizes;
    let pause = PURGE_INTERVAL.min(sizes.checkpoint_interval);
    while node.stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_some() {
        let log = &node.disk.log;
        let usage = Usage::new(log.live_bytes(), Volume::free_at(&node.settings.dir), log.reserve());
        for replica in node.replicas.all() {
            replica.outgoing.expire(Instant::now());
            // A group that hangs must not keep the others from purging.
            let _ = tokio::time::timeout(pause, purge(&replica, sizes, usage)).await;
        }
    }
}

async fn purge(replica: &Replica, sizes: Sizes, usage: Usage) {
    let covered = covered(replica);
    let planned = held(&replica.retention).plan_purge(covered, sizes, usage, Instant::now());
    if let Some(first_kept) = planned {
        purge_before(replica, first_kept, usage.bytes).await;
    }
}

/// Purges the entries before `first_kept`, as far as the checkpoint covers them and no running replica needs them. `log_bytes` is
/// the size of the entries of all groups.
pub(super) async fn purge_before(replica: &Replica, first_kept: u64, log_bytes: u64) {
    let mut first_kept = first_kept.min(covered(replica).end);
    if log_bytes < CATCH_UP_BYTES_MAX {
        if replica.outgoing.is_being_sent() {
            return;
        }
        first_kept = first_kept.min(first_needed(replica));
    }

    if let Some(upto) = first_kept.checked_sub(1) {
        // This fails only if the group has stopped.
        let _ = replica.raft.trigger().purge_log(upto).await;
    }
}

fn covered(replica: &Replica) -> Covered {
    let metrics = replica.metrics.borrow_watched();
    let start = metrics.purged.map_or(0, |id| id.index + 1);
    let end = metrics.snapshot.map_or(0, |id| id.index + 1);
    start..end
}

/// On a leader, the first entry that a responsive replica lacks; otherwise `u64::MAX`.
pub(crate) fn first_needed(replica: &Replica) -> u64 {
    let status = status(replica);
    let responsive = status.silent_for.iter().filter(|(node, time)| **time < SILENT_MAX && !replica.transport.is_dead(**node));
    let matched = responsive.filter_map(|(node, _)| status.matched.get(node).copied());

    // A replica that lacks purged entries gets a snapshot anyway.
    let in_reach = matched.filter(|matched| *matched >= status.purged);
    in_reach.map(|matched| matched.map_or(0, |index| index + 1)).min().unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);
    const ROOMY: Usage = Usage { bytes: 1, bytes_max: 100 };

    #[test]
    fn entries_stay_for_30_minutes_after_their_checkpoint_or_after_the_start() {
        let start = Instant::now();
        let mut retention = Retention::default();
        for (minute, covered, first_kept) in [
            (0, 0..50_000, None),
            (10, 0..60_000, None),
            (29, 0..70_000, None),
            (30, 0..70_000, Some(50_000)),
            (39, 50_000..70_000, None),
            (40, 50_000..70_000, Some(60_000)),
            (59, 60_000..70_000, Some(69_000)),
            (999, 69_000..70_000, None),
        ] {
            let planned = retention.plan_purge(covered, Sizes::default(), ROOMY, start + minute * MINUTE);
            assert_eq!(planned, first_kept, "minute {minute}");
        }
    }

    #[test]
    fn the_byte_limit_shortens_the_time_and_a_set_count_overrides_both() {
        let limited = |bytes_max| Usage { bytes: 100, bytes_max };
        for (sizes, usage, first_kept) in [
            (Sizes::default(), limited(100), None),
            (Sizes::default(), limited(75), Some(20_000)),
            (Sizes::default(), limited(0), Some(49_000)),
            (Sizes::keeping(1000), ROOMY, Some(49_000)),
            (Sizes::keeping(0), ROOMY, Some(50_000)),
            (Sizes::keeping(1_000_000), limited(0), None),
        ] {
            assert_eq!(Retention::default().plan_purge(10_000..50_000, sizes, usage, Instant::now()), first_kept);
        }
    }

    #[test]
    fn the_byte_limit_is_a_tenth_of_the_space_above_the_reserve() {
        let limits = [u64::MAX, 1400, 100].map(|free| Usage::new(100, free, 500).bytes_max);
        assert_eq!(limits, [KEPT_BYTES_MAX, 100, 0]);
    }
}
