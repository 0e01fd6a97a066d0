//! The clock that all tasks of this process share, and periodic timers that are aligned so that they fire together.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use conclave_cluster::clocks;
use conclave_meta::UnixSeconds;
use conclave_xmpp::Timestamp;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until};

/// The value of `CHOSEN_OFFSET` until this node has derived a time from its peers' clocks. Until then, `wall_clock` returns the
/// system time.
const NOT_CHOSEN: i64 = i64::MIN;

static CHOSEN_OFFSET: AtomicI64 = AtomicI64::new(NOT_CHOSEN);

/// Returns an interval with aligned ticks, so that the node wakes once for all its periodic tasks. Two intervals tick together if
/// one period is a multiple of the other. A missed tick is skipped.
pub fn every(period: Duration) -> Interval {
    let mut ticks = interval_at(next(period), period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

/// The next instant that is a multiple of `period` on this process's clock.
pub fn next(period: Duration) -> Instant {
    let period = u64::try_from(period.as_millis()).unwrap_or(u64::MAX).max(1);
    at((now() + 1).next_multiple_of(period))
}

/// Monotonic milliseconds since this process first read this clock.
pub fn now() -> u64 {
    u64::try_from(elapsed().as_millis()).unwrap_or(u64::MAX)
}

/// Converts a value of [`now`] to an `Instant`.
pub fn at(now: u64) -> Instant {
    instant(Duration::from_millis(now))
}

/// Like [`now`], without rounding.
pub(crate) fn elapsed() -> Duration {
    began().elapsed()
}

/// Converts a value of [`elapsed`] to an `Instant`.
pub(crate) fn instant(elapsed: Duration) -> Instant {
    began() + elapsed
}

/// Waits until [`elapsed`] reaches `deadline`; for ever if that is `None`.
pub(crate) async fn reaches(deadline: Option<Duration>) {
    match deadline {
        Some(deadline) => sleep_until(instant(deadline)).await,
        None => std::future::pending().await,
    }
}

/// [`wall_clock`], for the times in meta.
pub fn unix_seconds() -> UnixSeconds {
    wall_clock().into()
}

/// The current time for timestamps. Normally this is the system clock. If that disagrees with the time chosen from the peers'
/// clocks, the chosen time is returned.
pub fn wall_clock() -> Timestamp {
    let (system, chosen) = (system_ms(), CHOSEN_OFFSET.load(Ordering::Relaxed));
    let chosen = if chosen == NOT_CHOSEN { system } else { chosen.saturating_add(monotonic_ms()) };
    Timestamp(u64::try_from(if clocks::agree(system, chosen) { system } else { chosen }).unwrap_or(0))
}

/// The system's wall clock minus the monotonic clock, in milliseconds. [`clocks`] represents each wall clock by such an offset.
pub(crate) fn system_offset() -> i64 {
    system_ms() - monotonic_ms()
}

/// Stores the time chosen from the peers' clocks, as an offset from the monotonic clock. If the system clock disagrees with the
/// chosen time, [`wall_clock`] returns the chosen time.
pub(crate) fn choose_offset(offset: i64) {
    CHOSEN_OFFSET.store(offset, Ordering::Relaxed);
}

/// Monotonic milliseconds. Adding an offset such as `system_offset` gives a wall-clock time. Unlike [`now`], this clock keeps
/// running when a test pauses tokio's time.
pub(crate) fn monotonic_ms() -> i64 {
    static BEGAN: OnceLock<std::time::Instant> = OnceLock::new();
    i64::try_from(BEGAN.get_or_init(std::time::Instant::now).elapsed().as_millis()).unwrap_or(i64::MAX)
}

fn system_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}

fn began() -> Instant {
    static BEGAN: OnceLock<Instant> = OnceLock::new();
    *BEGAN.get_or_init(Instant::now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn ticks_of_the_same_period_fall_together() {
        let period = Duration::from_millis(100);
        let mut one = every(period);
        tokio::time::advance(Duration::from_millis(30)).await;
        let mut other = every(period);
        let mut double = every(period * 2);
        let (first, second, third) = (one.tick().await, other.tick().await, double.tick().await);
        for later in [second, third] {
            assert_eq!((later - first).as_nanos() % period.as_nanos(), 0);
        }
        assert_eq!(at(now() + 5) - at(now()), Duration::from_millis(5));
    }
}
