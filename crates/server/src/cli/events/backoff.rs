//! The pauses between retries.

use std::time::Duration;

use conclave_daemon::terminal;
use conclave_node::seed;
use tracing::{info, warn};

/// The shortest pause. It spares a receiver that is starting.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The longest pause. It bounds the delay after a long outage.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// The longest pause that a receiver can ask for, so that one wrong header does not stop the webhooks for days.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);

/// How often a command retries before it gives up. The pauses add up to 15 s or more, and a failover takes less.
const RETRIES_MAX: u32 = 4;

#[derive(Default)]
pub(super) struct Backoff {
    failures: u32,
}

impl Backoff {
    /// Logs a failure, and waits until the retry is due.
    pub async fn pause(&mut self, cause: &str) {
        self.pause_at_least(Duration::ZERO, cause).await;
    }

    /// Like [`Backoff::pause`], but returns `cause` as the error after too many failures in a row.
    pub async fn pause_or_give_up(&mut self, cause: &str) -> Result<(), String> {
        if self.failures >= RETRIES_MAX {
            return Err(terminal::escaped(cause));
        }

        self.pause(cause).await;
        Ok(())
    }

    pub async fn pause_at_least(&mut self, retry_after: Duration, cause: &str) {
        let pause = pause_after(self.failures, seed::fresh()[0]).max(retry_after.min(RETRY_AFTER_MAX));
        self.failures = self.failures.saturating_add(1);
        warn!("{cause}; retrying in {pause:.1?}");
        tokio::time::sleep(pause).await;
    }

    pub fn succeeded(&mut self) {
        if self.failures > 0 {
            info!(failures = self.failures, "the retry has succeeded");
        }
        self.failures = 0;
    }
}

fn pause_after(earlier_failures: u32, jitter: u8) -> Duration {
    let shortest = PAUSE_MIN.saturating_mul(2_u32.saturating_pow(earlier_failures)).min(PAUSE_MAX / 2);
    shortest + shortest * u32::from(jitter) / u32::from(u8::MAX)
}

#[test]
fn pauses_double_from_a_second_to_a_minute() {
    let seconds = |jitter| [0, 1, 4, 5, u32::MAX].map(|failures| pause_after(failures, jitter).as_secs());
    assert_eq!(seconds(0), [1, 2, 16, 30, 30]);
    assert_eq!(seconds(u8::MAX), [2, 4, 32, 60, 60]);
}

#[tokio::test(start_paused = true)]
async fn a_receiver_can_lengthen_a_pause_up_to_an_hour() {
    for (asked, expected) in [(0, 1..=2), (120, 120..=120), (u64::MAX, 3600..=3600)] {
        let start = tokio::time::Instant::now();
        Backoff::default().pause_at_least(Duration::from_secs(asked), "busy").await;
        assert!(expected.contains(&start.elapsed().as_secs()), "{asked}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_command_gives_up_after_15_to_30_seconds() {
    let start = tokio::time::Instant::now();
    let mut backoff = Backoff::default();
    while backoff.pause_or_give_up("no home").await.is_ok() {
        assert!(start.elapsed().as_secs() <= 30);
    }
    assert!(start.elapsed().as_secs() >= 15);
}
