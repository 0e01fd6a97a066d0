//! The requests of the node itself that concern push registrations (XEP-0357).

use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::features::push::PushRequest;
use conclave_xmpp::BareJid;
use tokio::time::{sleep, timeout};

use super::Hub;
use crate::tasks;

/// How long a caller waits for the home. After that, the request goes on in the background.
const WAITING_MAX: Duration = Duration::from_secs(1);

/// How long a request is retried. This outlasts a failover and the grace period.
const RETRYING_MAX: Duration = Duration::from_secs(120);
const RETRY_AFTER: Duration = Duration::from_secs(1);

impl Hub {
    /// Sends a request to the home of `account`, and retries it in the background.
    pub async fn tell_push(self: &Arc<Self>, account: &BareJid, request: PushRequest) {
        let (hub, shard) = (self.clone(), self.shard_of(account));
        let told = timeout(RETRYING_MAX, async move {
            while hub.ask_home(shard, request.clone()).await.is_none() {
                sleep(RETRY_AFTER).await;
            }
        });
        _ = timeout(WAITING_MAX, tasks::spawn(told)).await;
    }
}
