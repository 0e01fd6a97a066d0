//! Tells the operator of `archive_bytes_max`: by an alarm before this node evicts messages, and by the audit trail afterwards.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::{Duration, Instant};

use conclave_meta::Limit;
use conclave_node::storage::space::DiskUsage;
use conclave_node::telemetry::alarms::Alarm;
use conclave_node::telemetry::logging::escaped;
use conclave_node::{Node, ticks};
use tokio::task::spawn_blocking;

use super::changes::record;
use super::cluster::units::{DAY, bytes};

const LOOK: Duration = Duration::from_secs(1);

/// The alarm begins at this many tenths of the limit. An eviction ends at nine, so the alarm lasts while the node evicts.
const ALARM_TENTHS: u64 = 8;

/// How many archives the alarm and the row name. A row has only 512 bytes.
const NAMED_MAX: usize = 3;

/// How long a ranking of the archives is used while their size stays. Each reads the indexes of all archives.
const RANKING_AGE_MAX: Duration = Duration::from_secs(60 * 60);

/// The largest archives at one moment.
struct Ranking {
    /// A sentence that names them.
    text: String,
    at: Instant,
    /// How many tenths of the limit all archives took.
    tenths: u64,
}

struct NamedArchive {
    owner: String,
    bytes: u64,
}

/// Finds the first eviction of each day, in UTC.
#[derive(Default)]
struct EvictionDays {
    evictions: u64,
    last_day: Option<u64>,
}

/// Never returns.
pub(crate) async fn watch(node: Arc<Node>) {
    let mut looks = ticks::every(LOOK);
    let mut ranking: Option<Ranking> = None;
    let mut days = EvictionDays::default();

    loop {
        looks.tick().await;
        let limit = node.erasure.value_of(Limit::ArchiveBytesMax);
        let tenths = node.archives.disk_bytes().saturating_mul(10).checked_div(limit).unwrap_or(0);

        if tenths < ALARM_TENTHS {
            ranking = None;
        } else if ranking.as_ref().is_none_or(|known| known.tenths < tenths || known.at.elapsed() > RANKING_AGE_MAX) {
            ranking = Some(Ranking { text: largest_archives(&node).await, at: Instant::now(), tenths });
        }
        node.metrics.alarms.set(Alarm::ArchiveLimitNear, ranking.as_ref().map(|ranking| alarm_text(limit, ranking)));

        if days.begins_day(node.archives.evictions(), ticks::unix_seconds().0 / DAY) {
            let largest = largest_archives(&node).await;
            record(&node, &format!("evict the oldest messages today, because of `archive_bytes_max`; {largest}"));
        }
    }
}

fn alarm_text(limit: u64, ranking: &Ranking) -> String {
    format!(
        "the archives take over {ALARM_TENTHS}0 % of `archive_bytes_max` ({}), above which the node deletes the oldest messages \
         of all rooms and accounts; {}; raise the setting, or limit the archives by `archive_days`",
        bytes(limit),
        ranking.text
    )
}

async fn largest_archives(node: &Node) -> String {
    let dir = node.settings.dir.clone();
    let usage = spawn_blocking(move || DiskUsage::of(&dir, NAMED_MAX)).await;

    let mut largest = Vec::new();
    if let Ok(Ok(DiskUsage { rooms, accounts, feed, .. })) = usage {
        largest.extend(rooms.into_iter().map(|room| NamedArchive { owner: room.room, bytes: room.bytes }));
        largest.extend(accounts.into_iter().map(|account| NamedArchive { owner: account.account, bytes: account.bytes }));
        largest.extend(feed.map(|feed| NamedArchive { owner: "the feed of events".to_owned(), bytes: feed.bytes }));
    }
    if largest.is_empty() {
        return "`conclave disk` shows the largest".to_owned();
    }

    largest.sort_by_key(|archive| Reverse(archive.bytes));
    let named = largest.iter().take(NAMED_MAX).map(|archive| format!("{} ({})", escaped(&archive.owner), bytes(archive.bytes)));
    format!("the largest are {}", Vec::from_iter(named).join(", "))
}

impl EvictionDays {
    /// Whether the node has evicted since the last call, and for the first time on this `day`.
    fn begins_day(&mut self, evictions: u64, day: u64) -> bool {
        let has_evicted = std::mem::replace(&mut self.evictions, evictions) < evictions;
        has_evicted && self.last_day.replace(day) != Some(day)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_day_with_evictions_gets_one_row() {
        let mut days = EvictionDays::default();
        for (evictions, day, gets_row) in [(0, 1, false), (2, 1, true), (3, 1, false), (3, 2, false), (4, 2, true), (5, 2, false)]
        {
            assert_eq!(days.begins_day(evictions, day), gets_row, "{evictions} evictions on day {day}");
        }
    }
}
