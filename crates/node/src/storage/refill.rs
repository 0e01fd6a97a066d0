//! The pace and the progress of this node's fetches and scrubs. Archives and files share both, as they share the disk.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::copy_pace::CopyPace;
use tokio::time::{Instant, sleep};

use crate::locks::Locked;

/// After this time without a piece, a fetch has ended or stalled. Its speed then says nothing about the next one.
const IDLE_MAX: Duration = Duration::from_secs(15);

/// The speed of a slow scrub. It covers 6 TB in a week.
const SLOW_BYTES_PER_SECOND: u64 = 10_000_000;

/// A slow scrub counts each read as at least this large. Small files then cost at most 150 reads a second.
const SLOW_READ_BYTES_MIN: u64 = 64 * 1024;

/// All clones share their state.
#[derive(Clone, Default)]
pub struct Refill(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    pace: CopyPace,
    kept_bytes: u64,
    scrubbed_bytes: u64,
    handover_steps: u64,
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

    pub(super) fn scrubbed_bytes(&self) -> u64 {
        self.0.locked().scrubbed_bytes
    }

    /// Counts any progress towards the deletion of a replica or a leftover.
    pub(super) fn count_handover_step(&self) {
        self.0.locked().handover_steps += 1;
    }

    pub(crate) fn handover_steps(&self) -> u64 {
        self.0.locked().handover_steps
    }

    /// 0 if no bytes arrive.
    pub(crate) fn bytes_per_second(&self) -> u64 {
        let state = self.0.locked();
        let Some(burst) = state.burst.as_ref().filter(|burst| burst.lasts()) else { return 0 };
        let milliseconds = burst.first_at.elapsed().as_millis() as u64;
        burst.bytes * 1000 / milliseconds.max(1)
    }
}

/// The pace and the progress of one pass of the scrub. All clones share their counts.
#[derive(Clone, Default)]
pub(crate) struct ScrubPace {
    refill: Refill,
    is_slow: bool,
    read_bytes: Arc<AtomicU64>,
    damaged: Arc<AtomicU64>,
}

impl ScrubPace {
    pub(super) fn new(refill: &Refill, is_slow: bool) -> ScrubPace {
        ScrubPace { refill: refill.clone(), is_slow, ..ScrubPace::default() }
    }

    /// Counts a read, and gives way to talk.
    pub(super) async fn after(&self, bytes: u64) {
        let pause = self.count_read(bytes);
        if !pause.is_zero() {
            sleep(pause).await;
        }
    }

    /// Returns the pause that is due.
    fn count_read(&self, bytes: u64) -> Duration {
        self.read_bytes.fetch_add(bytes, Ordering::Relaxed);
        let mut state = self.refill.0.locked();
        state.scrubbed_bytes += bytes;

        let for_talk = state.pace.pause_after(bytes.try_into().unwrap_or(u32::MAX));
        if !self.is_slow {
            return for_talk;
        }
        for_talk + Duration::from_micros(bytes.max(SLOW_READ_BYTES_MIN) * 1_000_000 / SLOW_BYTES_PER_SECOND)
    }

    pub(super) fn count_damaged(&self, files: u64) {
        self.damaged.fetch_add(files, Ordering::Relaxed);
    }

    pub(super) fn read_bytes(&self) -> u64 {
        self.read_bytes.load(Ordering::Relaxed)
    }

    /// The number of damaged segments and uploaded files.
    pub(super) fn damaged(&self) -> u64 {
        self.damaged.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scrub_pauses_if_it_is_slow_and_if_talk_is_delayed() {
        for (is_slow, is_talk_delayed, bytes, pause_ms) in [
            (false, false, 1_000_000, 0),
            (false, true, 1_000_000, 4),
            (true, false, 1_000_000, 100),
            (true, true, 1_000_000, 104),
            (true, false, 1, 6),
        ] {
            let refill = Refill::default();
            refill.adjust_pace(is_talk_delayed);
            assert_eq!(ScrubPace::new(&refill, is_slow).count_read(bytes).as_millis(), pause_ms);
        }
    }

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
