//! The pace and the progress of this node's fetches. Archives and files share both, as they share the disk and the network.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::copy_pace::CopyPace;
use tokio::time::{Instant, sleep};

use crate::locks::Locked;

/// After this time without a piece, a fetch has ended or stalled. Its speed then says nothing about the next one.
const IDLE_MAX: Duration = Duration::from_secs(15);

/// All clones share their state.
#[derive(Clone, Default)]
pub struct Refill(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    pace: CopyPace,
    kept_bytes: u64,
    burst: Option<Burst>,
}

/// Pieces that arrived without a long break.
struct Burst {
    first_at: Instant,
    last_at: Instant,
    /// Without the first piece, whose duration is unknown.
    bytes: u64,
}

impl Burst {
    fn lasts(&self) -> bool {
        self.last_at.elapsed() < IDLE_MAX
    }
}

impl Refill {
    pub(crate) fn adjust_pace(&self, is_talk_delayed: bool) {
        self.0.locked().pace.adjust(is_talk_delayed);
    }

    /// Gives way to talk after a piece of a copy.
    pub(super) async fn pause_after(&self, bytes: u64) {
        let pause = self.0.locked().pace.pause_after(bytes.try_into().unwrap_or(u32::MAX));
        if !pause.is_zero() {
            sleep(pause).await;
        }
    }

    pub(super) fn count_received(&self, bytes: u64) {
        let now = Instant::now();
        let mut state = self.0.locked();
        state.burst = Some(match state.burst.take().filter(Burst::lasts) {
            Some(burst) => Burst { last_at: now, bytes: burst.bytes + bytes, ..burst },
            None => Burst { first_at: now, last_at: now, bytes: 0 },
        });
    }

    /// Counts a segment or a file that is verified and on disk. A fetch that fails again and again does not raise this count.
    pub(super) fn count_kept(&self, bytes: u64) {
        self.0.locked().kept_bytes += bytes;
    }

    pub(crate) fn kept_bytes(&self) -> u64 {
        self.0.locked().kept_bytes
    }

    /// 0 if no bytes arrive.
    pub(crate) fn bytes_per_second(&self) -> u64 {
        let state = self.0.locked();
        let Some(burst) = state.burst.as_ref().filter(|burst| burst.lasts()) else { return 0 };
        let milliseconds = burst.first_at.elapsed().as_millis() as u64;
        burst.bytes * 1000 / milliseconds.max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_speed_is_that_of_the_fetch_under_way() {
        let refill = Refill::default();
        for bytes in [1000, 30] {
            for _ in 0..5 {
                sleep(Duration::from_millis(500)).await;
                refill.count_received(bytes);
            }
            assert_eq!(refill.bytes_per_second(), 2 * bytes);

            sleep(IDLE_MAX).await;
            assert_eq!(refill.bytes_per_second(), 0);
        }
    }
}
