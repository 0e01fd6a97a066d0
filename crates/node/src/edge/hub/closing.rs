//! An administrator closes sessions, on whichever nodes they are.

use std::time::Duration;

use conclave_cluster::delivery::answer::BoundAt;
use conclave_xmpp::Jid;
use tokio::time::{Instant, sleep};

use super::Hub;

/// The timeout for closing sessions. Closing takes a few seconds if a client does not read the end of its stream.
const END_MAX: Duration = Duration::from_secs(10);

/// How often the operation that closes sessions checks whether they have all ended.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

impl Hub {
    /// Closes the sessions that exist now, and returns their number. Sessions opened meanwhile are not affected.
    pub async fn close_sessions(&self, jid: &Jid) -> Result<u64, String> {
        let first = self.list_sessions(jid).await?;
        let until = Instant::now() + END_MAX;

        let mut left = first.clone();
        while !left.is_empty() {
            if Instant::now() > until {
                let nodes: Vec<String> =
                    left.iter().map(|bound| format!("{} on node {}", bound.session.jid, bound.node)).collect();
                return Err(format!("timed out waiting for these sessions to close: {}", nodes.join(", ")));
            }

            // The request is lost if the connection to the session's node breaks, so retry until the session is gone.
            self.end_sessions(left.into_iter().map(|bound| bound.session).collect()).await;
            sleep(LOOK_AGAIN).await;
            left = self.list_sessions(jid).await?;
            left.retain(|bound| first.iter().any(|first| first.session == bound.session));
        }
        Ok(first.len() as u64)
    }

    async fn list_sessions(&self, jid: &Jid) -> Result<Vec<BoundAt>, String> {
        let bound = self.sessions_of(jid.clone()).await;
        bound.map_err(|_| format!("cannot list the sessions of {jid}: its home is not responding; retry"))
    }
}
