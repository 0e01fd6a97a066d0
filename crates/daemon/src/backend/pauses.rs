//! Notices whether the node itself pauses during a call, as under a snapshot of its machine. A timeout then says nothing about the
//! backend: the question may be unsent, or its answer unread.

use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, timeout};

/// The longest gap between two wake-ups that counts as ordinary scheduling. A call lasts that much longer than the backend's 2 s, and
/// the home allows for 200 ms.
pub(super) const PAUSE_MAX: Duration = Duration::from_millis(150);

/// How often a waiting call wakes up. It is well below [`PAUSE_MAX`], and most answers come sooner.
const WAKE_EVERY: Duration = Duration::from_millis(25);

pub(super) struct Pauses {
    last_awake: Instant,
    longest: Duration,
}

impl Pauses {
    pub fn from_now() -> Pauses {
        Pauses { last_awake: Instant::now(), longest: Duration::ZERO }
    }

    /// Runs `call` to its end.
    pub async fn measure<T>(&mut self, call: impl Future<Output = T>) -> T {
        let mut call = pin!(call);
        loop {
            let outcome = timeout(WAKE_EVERY, &mut call).await;

            let now = Instant::now();
            self.longest = self.longest.max(now - self.last_awake);
            self.last_awake = now;

            if let Ok(output) = outcome {
                return output;
            }
        }
    }

    pub fn has_paused(&self) -> bool {
        self.longest > PAUSE_MAX
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_is_noticed_at_any_point_and_a_slow_call_is_none() {
        let ms = Duration::from_millis;
        for (start, length, is_noticed) in
            [(0, 0, false), (500, 100, false), (0, 2300, true), (10, 1900, true), (1990, 200, true)]
        {
            let mut pauses = Pauses::from_now();
            let pause = async {
                sleep(ms(start)).await;
                advance(ms(length)).await;
            };

            tokio::join!(pauses.measure(sleep(ms(2000))), pause);
            assert_eq!(pauses.has_paused(), is_noticed, "{length} ms after {start} ms");
        }
    }
}
