//! Erases what waits for an undo when a disk needs the space, and says so in the audit trail.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::trash::{TrashOutcome, TrashRequest};
use conclave_node::storage::erasure::Pressure;
use conclave_node::telemetry::alarms::Alarm;
use conclave_node::{Node, ticks};
use tracing::warn;

use super::changes;
use super::operations::trash::rooms::{self, Filter, Trashed};

/// The pause between two steps. In that time the homes erase files, and the nodes remove their copies.
const STEP: Duration = Duration::from_secs(5);

/// A smaller archive frees too little to be worth its loss.
const ARCHIVE_BYTES_MIN: u64 = 1024 * 1024;

/// How many steps skip the search after it has found no large room in the trash. Each search reads the archives' indexes.
const STEPS_WITHOUT_SEARCH: u32 = 6;

/// Never returns.
pub(crate) async fn relieve(node: Arc<Node>) {
    let mut steps = ticks::every(STEP);
    let mut recorded = BTreeSet::new();
    let mut skipped_searches = 0..0;

    loop {
        steps.tick().await;
        let pressure = pressure(&node);
        if !pressure.is_own && pressure.shards.is_empty() {
            recorded.clear();
        }

        let relieved = node.erasure.relieve(&pressure);
        for limit in relieved.iter().filter(|limit| recorded.insert(**limit)) {
            record(&node, format!("erase early what `{}` hides, because a disk is low", limit.key()));
        }

        let needs_rooms =
            relieved.is_empty() && node.metrics.alarms.is_raised(Alarm::DiskFull) && !node.erasure.period().is_zero();
        if needs_rooms && skipped_searches.next().is_none() && !erase_largest_room(&node).await {
            skipped_searches = 0..STEPS_WITHOUT_SEARCH;
        }
    }
}

fn pressure(node: &Node) -> Pressure {
    let is_own = node.erasure.is_disk_low();
    let mut low = node.probes.exchange_low_disks(is_own);
    low.extend(is_own.then(|| node.cluster.me().borrow().node));

    let meta = node.cluster.meta().borrow().clone();
    let is_affected = |shard: &u16| meta.topology().placement(*shard).is_some_and(|at| low.iter().any(|node| at.has(*node)));
    Pressure { is_own, shards: node.hub.shards().filter(is_affected).collect() }
}

/// Returns whether this node had the archive of a large room in the trash.
async fn erase_largest_room(node: &Node) -> bool {
    let mut trashed = Vec::new();
    for shard in node.hub.shards().filter(|shard| node.replicas.get(*shard).is_some()) {
        trashed.extend(rooms::of_shard(node, shard, 0, Filter::ALL, usize::MAX).await.unwrap_or_default());
    }
    trashed.retain(|trashed| trashed.archive().is_some());

    let sizes = node.erasure.measure(&Vec::from_iter(trashed.iter().filter_map(Trashed::archive))).await;
    let large = trashed.iter().zip(sizes).filter(|(_, bytes)| *bytes > ARCHIVE_BYTES_MIN);
    let Some((Trashed { shard, line }, _)) = large.max_by_key(|(_, bytes)| *bytes) else { return false };

    let answer = node.hub.ask_trash(*shard, TrashRequest::Erase(line.id)).await;
    if answer.is_some_and(|answer| answer.outcome == TrashOutcome::Done) {
        record(node, format!("erase the room {} from the trash early, because the disk is full", line.room));
    }
    true
}

fn record(node: &Node, action: String) {
    warn!(name: "erased_early", "the node had to {action}");
    changes::record(node, &action);
}
