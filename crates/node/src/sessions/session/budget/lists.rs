//! Limits the lists that one account gets from this node: of conversations, and of the hits of a search in many rooms. Each costs
//! up to 250 reads of archives.

use std::sync::Mutex;
use std::time::Duration;

use conclave_xmpp::timestamp::MINUTE_MS;
use conclave_xmpp::{LeakyBucket, StanzaError};
use tokio::time::timeout;

use crate::locks::Locked;

/// Enough for one device to list after each activity notice of a busy room. It also bounds the lists that wait.
const PER_MINUTE_MAX: u64 = 30;

/// Each list adds this to a leaky bucket that holds a minute.
const COST_MS: u64 = MINUTE_MS / PER_MINUTE_MAX;

/// How long a list waits for the account's earlier ones. An activity notice makes all devices ask at once.
const WAIT_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct ListLimit {
    running: tokio::sync::Mutex<()>,
    /// In milliseconds.
    bucket: Mutex<LeakyBucket<u64>>,
}

impl ListLimit {
    /// The account's next list waits until the guard is dropped.
    pub async fn begin(&self, now: u64) -> Result<tokio::sync::MutexGuard<'_, ()>, StanzaError> {
        self.count(now)?;

        let running = timeout(WAIT_MAX, self.running.lock()).await;
        running.map_err(|_| StanzaError::wait("another list or search for your account is in progress; try again"))
    }

    pub fn is_rested(&self, now: u64) -> bool {
        self.bucket.locked().is_empty(now)
    }

    fn count(&self, now: u64) -> Result<(), StanzaError> {
        if !self.bucket.locked().try_add(COST_MS, MINUTE_MS, now) {
            let text =
                format!("an account gets at most {PER_MINUTE_MAX} lists a minute, of conversations or hits; try again later");
            return Err(StanzaError::wait(text));
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_account_gets_thirty_lists_at_once_and_then_one_every_two_seconds() {
        let limit = ListLimit::default();
        for now in 0..30 {
            assert!(limit.begin(now).await.is_ok());
        }

        assert!(limit.begin(1999).await.is_err());
        assert!(limit.begin(2000).await.is_ok());
        assert!(limit.begin(3999).await.is_err());
        assert!(!limit.is_rested(MINUTE_MS));
        assert!(limit.is_rested(MINUTE_MS + 2000));
    }

    #[tokio::test(start_paused = true)]
    async fn a_second_list_waits_for_the_first_but_not_for_ever() {
        let limit = ListLimit::default();
        let first = limit.begin(0).await.unwrap();
        assert!(limit.begin(0).await.is_err());

        let mut second = Box::pin(limit.begin(0));
        assert!(second.as_mut().now_or_never().is_none());
        drop(first);
        assert!(second.await.is_ok());
    }
}
