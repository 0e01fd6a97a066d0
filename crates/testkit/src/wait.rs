//! Timeouts and polling.

use std::time::{Duration, Instant};

/// The timeout for steps that should be quick.
pub const STEP_LIMIT: Duration = Duration::from_secs(40);

/// How long nodes may take to start. No start time is guaranteed, and many steps of a start wait for a disk.
pub(crate) const START_LIMIT: Duration = Duration::from_secs(90);

/// Calls `look` every 5 ms until it returns a value. After `limit`, panics and names `what` the test waited for.
#[track_caller]
pub fn within<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    poll(limit, Duration::from_millis(5), || look().ok_or_else(|| format!("waiting for {what}")))
}

/// Calls `look` until it succeeds, and sleeps for `pause` between the calls. After `limit`, panics with the last error.
#[track_caller]
pub fn poll<T, E: std::fmt::Display>(limit: Duration, pause: Duration, mut look: impl FnMut() -> Result<T, E>) -> T {
    let start = Instant::now();
    loop {
        match look() {
            Ok(found) => return found,
            Err(why) => assert!(start.elapsed() < limit, "timed out after {limit:?}: {why}"),
        }
        std::thread::sleep(pause);
    }
}
