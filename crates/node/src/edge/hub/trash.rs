//! Asks the homes about the rooms in their trash.

use std::time::Duration;

use conclave_cluster::delivery::trash::{TrashAnswer, TrashOutcome, TrashRequest};
use tokio::time::{sleep, timeout};

use super::Hub;

/// The timeout for a home's answer. It allows for a failover.
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// The pause after a home has answered that it is busy. That lasts for one commit.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

impl Hub {
    /// `None` if the home of `shard` does not answer in time. A change may then still take effect.
    pub async fn ask_trash(&self, shard: u16, request: TrashRequest) -> Option<TrashAnswer> {
        let ask = async {
            loop {
                let answer = self.ask_home(shard, request.clone()).await?;
                if answer.outcome != TrashOutcome::Busy {
                    return Some(answer);
                }
                sleep(RETRY_PAUSE).await;
            }
        };
        timeout(ANSWER_MAX, ask).await.ok()?
    }
}
