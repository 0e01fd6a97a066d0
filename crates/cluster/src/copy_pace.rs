//! Decides how fast a node copies archives and files from others: at full speed, unless that delays talk.

use std::time::Duration;

/// Talk counts as delayed while the commits of a node's homes take longer than this on average. People notice about twice as much.
pub const COMMIT_SLOW: Duration = Duration::from_millis(50);

/// The shortest pause for each megabyte. The timers keep no shorter one.
const PAUSE_MIN: Duration = Duration::from_millis(4);

/// The longest pause for each megabyte, which leaves 10 MB/s. A replica must become whole even if talk is slow for other reasons.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// The pause that a copy makes for each megabyte.
#[derive(Clone, Copy, Debug, Default)]
pub struct CopyPace(Duration);

impl CopyPace {
    /// Call once a second. The pace falls faster than it recovers, so that most seconds are undisturbed.
    pub fn adjust(&mut self, is_talk_delayed: bool) {
        self.0 = if is_talk_delayed { (self.0 * 4).clamp(PAUSE_MIN, PAUSE_MAX) } else { self.0 * 3 / 4 };
        if self.0 < PAUSE_MIN {
            self.0 = Duration::ZERO;
        }
    }

    /// How long a copy pauses after a piece of this size.
    pub fn pause_after(self, bytes: u32) -> Duration {
        self.0 * bytes / 1_000_000
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_pauses_only_around_delayed_talk_and_never_stops() {
        let mut pace = CopyPace::default();
        for (seconds, is_delayed, pause_ms) in
            [(9, false, 0), (1, true, 4), (2, true, 64), (600, true, 100), (1, false, 75), (11, false, 0)]
        {
            (0..seconds).for_each(|_| pace.adjust(is_delayed));
            assert_eq!(pace.pause_after(1_000_000).as_millis(), pause_ms);
        }
    }
}
