//! Asks the homes for their events, and for the backend's settings that they have logged.

use std::time::Duration;

use conclave_cluster::delivery::pairs::LoggedBackendSettings;
use conclave_cluster::feed::{FeedQuery, ShardPage};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::Hub;
use crate::shards::home_settings::backend_settings_of;

/// The pause between two questions to a home that lacks new settings. It needs a round trip to meta's leader, and a commit.
const SETTINGS_PAUSE: Duration = Duration::from_millis(20);

impl Hub {
    /// Reads one page of a shard's feed. Cancel-safe.
    ///
    /// `None` means that the shard is unavailable: it has no home, or its home cannot read that part of the archive now. A home
    /// that has just frozen delays this answer by up to 4.5 s.
    pub async fn read_events(&self, shard: u16, query: FeedQuery) -> Option<ShardPage> {
        self.homes.of(shard)?;
        self.ask_home(shard, query).await
    }

    /// Waits until each shard has logged the backend's settings of meta. Returns the shards that have not within `limit`.
    pub async fn wait_for_backend_settings(&self, limit: Duration) -> Vec<u16> {
        let wait = |shard| async move { timeout(limit, self.wait_for_settings_of(shard)).await.is_err().then_some(shard) };
        join_all((0..self.map.shards()).map(wait)).await.into_iter().flatten().collect()
    }

    async fn wait_for_settings_of(&self, shard: u16) {
        loop {
            let logged = self.ask_home(shard, LoggedBackendSettings).await;
            let wanted = backend_settings_of(self.peers.meta.borrow().service());
            if logged == Some(wanted) {
                return;
            }
            sleep(SETTINGS_PAUSE).await;
        }
    }
}
