//! Tells slow work from stalled work. A snapshot takes as long as its size needs, so only a lack of progress times out.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

/// Work without progress for this long has stalled. It may wait for the state store during a whole install.
const STALL_MAX: Duration = Duration::from_secs(600);

/// How often progress is checked, and the timeout of one check.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// A number that rises while some work makes progress. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct ProgressCounter(Arc<AtomicU64>);

impl ProgressCounter {
    /// Records progress.
    pub fn advance(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// The current count.
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Returns when the count has not risen for ten minutes.
    pub async fn stalled(&self) {
        ProgressCounter::default().follow_until_stalled(|| ready(self.get())).await;
    }

    /// Advances whenever the count that `read` returns has risen. Returns when that has not happened for `STALL_MAX`.
    pub(crate) async fn follow_until_stalled<F: Future<Output = u64>>(&self, read: impl Fn() -> F) {
        let mut highest = 0;
        let mut risen_at = Instant::now();

        while risen_at.elapsed() < STALL_MAX {
            sleep(CHECK_INTERVAL).await;
            let count = timeout(CHECK_INTERVAL, read()).await.unwrap_or(0);
            if count > highest {
                highest = count;
                risen_at = Instant::now();
                self.advance();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn work_stalls_only_when_its_progress_ends() {
        let progress = ProgressCounter::default();
        let mut stalled = std::pin::pin!(progress.stalled());
        for _ in 0..10 {
            progress.advance();
            assert!(timeout(STALL_MAX / 2, &mut stalled).await.is_err());
        }
        assert!(timeout(STALL_MAX, stalled).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_answers_no_check_has_stalled() {
        let progress = ProgressCounter::default();
        assert!(timeout(2 * STALL_MAX, progress.follow_until_stalled(std::future::pending::<u64>)).await.is_ok());
        assert_eq!(progress.get(), 0);
    }
}
