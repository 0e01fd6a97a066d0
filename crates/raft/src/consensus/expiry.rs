//! Takes old entries out of the log's files. They hold the text of messages, which may have been erased everywhere else.
//!
//! Once a day, the node does a *round*. It purges each group up to the mark of the last round, replaces all segments, and marks
//! each group's present end. So an entry stays for at least one day, and its bytes for at most two. The marks and their time are in
//! the log, so that a restart does not begin the day again. A crash repeats the round.
//!
//! Only the wall clock counts downtime. If it is wrong, entries go early, and an absent replica gets a snapshot in their place.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use tokio::time::{sleep, timeout};

use super::log_store::EXPIRY;
use super::retention::purge_before;
use crate::directory::Volume;
use crate::log::{Log, sync_signal};
use crate::node::Inner;
use crate::opaque::Opaque;
use crate::{GroupId, planted};

const DAY_SECONDS: u64 = 24 * 60 * 60;

/// How often the node looks at the clock. It is also the pause between two steps of a round, which leaves the disk to commits.
const LOOK: Duration = Duration::from_secs(1);

/// How long a round waits for the groups' purges. One that still lacks a checkpoint or sends a snapshot then has another day.
const PURGE_WAIT_MAX: Duration = Duration::from_secs(10 * 60);

/// The slot with the time of the last round, in seconds since 1970. The other slots are group ids, and hold their marks.
const TIME_SLOT: u64 = u64::MAX;

/// By group id: the index after the last entry.
type Marks = BTreeMap<u32, u64>;

/// Which entries are a day old.
#[derive(PartialEq, Eq, Debug)]
enum Expired {
    Marked,
    /// The node was down when the round was due, and for a further day.
    All,
}

/// Never returns, unless the node keeps its entries.
pub(crate) async fn run(node: Opaque<Inner>) {
    let log = &node.disk.log;
    if !node.settings.sizes.expires_daily {
        return;
    }
    if stored(log, TIME_SLOT).is_none() || planted::is_log_age_reset() {
        mark(log).await;
    }

    loop {
        sleep(LOOK).await;
        let Some(expired) = expired(stored(log, TIME_SLOT).unwrap_or(0), unix_seconds()) else { continue };

        let marks = match expired {
            Expired::Marked => ends(log).into_keys().filter_map(|group| Some((group, stored(log, group.into())?))).collect(),
            Expired::All => ends(log),
        };
        purge(&node, marks).await;
        replace_segments(&node).await;
        mark(log).await;
    }
}

/// `None` until the next round is due. A time in the future comes from a wrong clock, and must not delay the rounds for long.
fn expired(last_round: u64, now: u64) -> Option<Expired> {
    if now.saturating_sub(last_round) >= 2 * DAY_SECONDS {
        return Some(Expired::All);
    }
    (now.abs_diff(last_round) >= DAY_SECONDS).then_some(Expired::Marked)
}

async fn purge(node: &Inner, mut marks: Marks) {
    let log = &node.disk.log;
    let began = Instant::now();

    loop {
        marks.retain(|group, mark| {
            let extent = log.extent(*group);
            extent.last.is_some() && extent.first < *mark
        });
        if marks.is_empty() || began.elapsed() > PURGE_WAIT_MAX {
            return;
        }

        for replica in node.replicas.all() {
            if let Some(mark) = marks.get(&replica.group.0) {
                // A group that hangs must not keep the others from purging.
                let _ = timeout(LOOK, purge_before(&replica, *mark, log.live_bytes())).await;
            }
        }
        sleep(LOOK).await;
    }
}

/// All groups share the segments, so one recent entry would keep the bytes of all purged ones.
async fn replace_segments(node: &Inner) {
    let log = &node.disk.log;
    let newest = *log.segments().end();

    while *log.segments().start() <= newest {
        // A full disk needs its reserve for commits.
        if Volume::free_at(&node.settings.dir) > log.reserve() {
            log.vacate(newest);
        }
        sleep(LOOK).await;
    }
}

/// Stores the end of each group, and then the time. The writes fail only if the node is stopping.
async fn mark(log: &Log) {
    let encoded = |value: u64| Bytes::copy_from_slice(&value.to_be_bytes());
    for (group, end) in ends(log) {
        let _ = log.set(EXPIRY, group.into(), encoded(end), None);
    }

    let (done, synced) = sync_signal();
    let _ = log.set(EXPIRY, TIME_SLOT, encoded(unix_seconds()), done);
    let _ = synced.await;
}

fn stored(log: &Log, slot: u64) -> Option<u64> {
    let value = log.slot(EXPIRY, slot)?;
    Some(u64::from_be_bytes(value.as_ref().try_into().ok()?))
}

/// Omits the groups without entries.
fn ends(log: &Log) -> Marks {
    let groups = log.groups().into_iter().filter(|group| *group < GroupId::RESERVED);
    groups.filter_map(|group| Some((group, log.extent(group).last? + 1))).collect()
}

fn unix_seconds() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_is_due_after_a_day_and_takes_everything_after_two() {
        for (hour, expected) in [
            (100, None),
            (123, None),
            (124, Some(Expired::Marked)),
            (147, Some(Expired::Marked)),
            (148, Some(Expired::All)),
            (99, None),
            (0, Some(Expired::Marked)),
        ] {
            assert_eq!(expired(100 * 3600, hour * 3600), expected, "hour {hour}");
        }
    }
}
