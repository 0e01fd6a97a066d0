//! Deletes the archives of replicas that have moved away.
//!
//! A voter that was replaced while it was down may have the last copy of some messages. So an archive stays, and the voters can
//! fetch from it, until most of them have all that it has.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::sleep_until;
use tracing::info;

use super::Archives;
use crate::locks::Locked;
use crate::membership::{Cluster, watches};
use crate::storage::scrub::{Handover, Holders, Scrubber, other_voters};
use crate::ticks;

/// How often the node asks the voters again while it keeps such an archive.
const LOOK: Duration = Duration::from_secs(1);

impl Archives {
    /// Runs for as long as the node does.
    pub async fn delete_leftovers(self, cluster: Cluster, scrubber: Arc<Scrubber>) {
        let mut places = watches::places(cluster.meta());
        loop {
            let meta = places.borrow_and_update().clone();
            let me = cluster.me().borrow().node;
            let mut shards: Vec<u16> = (0..meta.topology().shards()).collect();
            shards.retain(|shard| meta.topology().placement(*shard).is_some_and(|placement| !placement.has(me)));

            let leftovers = self.on_disk(shards).await;
            *self.gaps.leftovers.locked() = leftovers.iter().copied().collect();
            join_all(leftovers.iter().map(|shard| self.delete_if_spare(&cluster, &scrubber, *shard))).await;

            if !leftovers.is_empty() {
                sleep_until(ticks::next(LOOK)).await;
            } else if places.changed().await.is_err() {
                return;
            }
        }
    }

    async fn on_disk(&self, shards: Vec<u16>) -> Vec<u16> {
        let dir = self.dir.clone();
        let exists = move |shard: &u16| dir.join(shard.to_string()).is_dir();
        spawn_blocking(move || shards.into_iter().filter(exists).collect()).await.unwrap_or_default()
    }

    async fn delete_if_spare(&self, cluster: &Cluster, scrubber: &Arc<Scrubber>, shard: u16) {
        // After a restart, no replica has opened the archive.
        self.run(move |files| files.open(shard));

        let handover = Handover { shard, from: cluster.me().borrow().node };
        if cluster.keeps(shard) || !scrubber.allows(cluster, handover, &other_voters(cluster, shard), Holders::Most).await {
            return;
        }

        // The writer decides, because the shard may have come back while this job waited.
        let cluster = cluster.clone();
        let gaps = self.gaps.clone();
        self.run(move |files| {
            if !cluster.keeps(shard) && !gaps.is_in_use(shard) {
                files.forget(shard);
                info!(shard, "deleted the archive of a replica that has moved to another node");
            }
        });
    }
}
