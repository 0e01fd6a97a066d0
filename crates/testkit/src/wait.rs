//! Timeouts and polling.

use std::fmt::Display;
use std::time::{Duration, Instant};

/// The timeout for steps that should be quick.
pub const STEP_LIMIT: Duration = Duration::from_secs(40);

/// How long a cluster may take to start or to recover. No time is guaranteed, and a new disk alone waits for a minute.
pub const CLUSTER_LIMIT: Duration = Duration::from_secs(120);

/// Begins the panic message of a wait for a test's precondition. CI retries only such failures. A wait for a message or for stored
/// data must never print it, because a retry would hide the loss.
pub const SET_UP_TIMED_OUT: &str = "SET-UP TIMED OUT";

/// Between these bounds, a pause is a tenth of the time waited so far. Many polls start a process, which takes CPU from the nodes.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Calls `look` until it returns a value. After `limit`, panics and names `what` the test waited for.
#[track_caller]
pub fn within<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    poll(limit, PAUSE_MIN, || look().ok_or_else(|| format!("waiting for {what}")))
}

/// Like [`within`], for a precondition: see [`SET_UP_TIMED_OUT`].
#[track_caller]
pub fn await_set_up<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    match retry(limit, PAUSE_MIN, || look().ok_or(())) {
        Ok(found) => found,
        Err(()) => fail_set_up(limit, format!("waiting for {what}")),
    }
}

/// Calls `look` until it succeeds, and sleeps for at least `pause` between the calls. After `limit`, panics with the last error.
#[track_caller]
pub fn poll<T, E: Display>(limit: Duration, pause: Duration, look: impl FnMut() -> Result<T, E>) -> T {
    match retry(limit, pause, look) {
        Ok(found) => found,
        Err(why) => panic!("timed out after {limit:?}: {why}"),
    }
}

#[track_caller]
pub(crate) fn fail_set_up(limit: Duration, why: impl Display) -> ! {
    panic!("{SET_UP_TIMED_OUT} after {limit:?}: {why}")
}

/// Like [`poll`], but returns the last error.
pub(crate) fn retry<T, E>(limit: Duration, pause: Duration, mut look: impl FnMut() -> Result<T, E>) -> Result<T, E> {
    let start = Instant::now();
    loop {
        let result = look();
        let waited = start.elapsed();
        if result.is_ok() || waited >= limit {
            return result;
        }

        std::thread::sleep((waited / 10).min(PAUSE_MAX).max(pause));
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn only_a_wait_for_set_up_prints_the_marker() {
        let message = |wait: fn()| *catch_unwind(wait).unwrap_err().downcast::<String>().unwrap();

        assert_eq!(message(|| await_set_up(Duration::ZERO, "a port", || None)), "SET-UP TIMED OUT after 0ns: waiting for a port");
        assert_eq!(message(|| within(Duration::ZERO, "a message", || None)), "timed out after 0ns: waiting for a message");
    }
}
