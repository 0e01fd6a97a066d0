//! The pauses between retries.

use std::time::Duration;

use conclave_node::seed;
use tracing::{info, warn};

/// The shortest pause. It spares a receiver that is starting.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The longest pause. It bounds the delay after a long outage.
const PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Backoff {
    failures: u32,
}

impl Backoff {
    /// Logs a failure, and waits until the retry is due.
    pub async fn pause(&mut self, cause: &str) {
        let pause = pause_after(self.failures, seed::fresh()[0]);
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
