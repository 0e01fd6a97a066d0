//! One clock for the tasks of this process, and ticks that fall together.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use conclave_cluster::clocks;
use conclave_xmpp::Timestamp;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// A process that runs no node uses the system's wall clock as it is.
const NOT_CHOSEN: i64 = i64::MIN;

static CHOSEN_OFFSET: AtomicI64 = AtomicI64::new(NOT_CHOSEN);

/// Ticks that fall together with all others of this process that have the same period, or a multiple of it. A node has many tasks
/// with ticks: so it wakes once for all of them, and not once for each. A missed tick is left out.
pub fn every(period: Duration) -> Interval {
    let mut ticks = interval_at(next(period), period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

/// The next of these ticks.
pub fn next(period: Duration) -> Instant {
    let period = u64::try_from(period.as_millis()).unwrap_or(u64::MAX).max(1);
    at((now() + 1).next_multiple_of(period))
}

/// Milliseconds since this process first looked at its clock.
pub fn now() -> u64 {
    u64::try_from(began().elapsed().as_millis()).unwrap_or(u64::MAX)
}

/// The moment at which [`now`] returns this.
pub fn at(now: u64) -> Instant {
    began() + Duration::from_millis(now)
}

/// The time for timestamps: the system's wall clock, unless that disagrees with the time that the node has chosen.
pub fn wall_clock() -> Timestamp {
    let (system, chosen) = (system_ms(), CHOSEN_OFFSET.load(Ordering::Relaxed));
    let chosen = if chosen == NOT_CHOSEN { system } else { chosen.saturating_add(monotonic_ms()) };
    Timestamp(u64::try_from(if clocks::agree(system, chosen) { system } else { chosen }).unwrap_or(0))
}

/// The system's wall clock, as an offset in the sense of [`clocks`].
pub(crate) fn system_offset() -> i64 {
    system_ms() - monotonic_ms()
}

/// Makes [`wall_clock`] count on from this offset, whatever the system's wall clock does.
pub(crate) fn choose_offset(offset: i64) {
    CHOSEN_OFFSET.store(offset, Ordering::Relaxed);
}

/// The base of offsets. Unlike [`now`], it is not paused in tests.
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
