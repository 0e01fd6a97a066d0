//! Asks the homes to wipe direct messages.

use conclave_accounts::features::wipes::Undelivered;
use futures_util::future::join_all;

use super::Hub;

impl Hub {
    /// Returns the shards that have not confirmed. The others finish the wipe by themselves, also after a failover.
    pub async fn purge_undelivered(&self, purged: &Undelivered) -> Vec<u16> {
        let ask = |shard| async move { self.ask_home(shard, purged.clone()).await.is_none().then_some(shard) };
        join_all((0..self.map.shards()).map(ask)).await.into_iter().flatten().collect()
    }
}
