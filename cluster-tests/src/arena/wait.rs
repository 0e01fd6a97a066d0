//! Waits for something that should happen: looks again and again until it has happened, or until the time is over.

use std::time::{Duration, Instant};

use conclave_testkit::SET_UP_TIMED_OUT;

/// The limit for things that should happen at once. It is long, because the machines that run the tests are slow and shared.
pub const LIMIT: Duration = Duration::from_secs(20);

/// How long nodes may take to start and to form a cluster. The service guarantees nothing about that, and each of the many steps
/// waits for a disk.
pub const START_LIMIT: Duration = Duration::from_secs(90);

/// The longest and the shortest pause between two looks. The first pauses are short, because most things happen soon.
const PAUSE_MAX: Duration = Duration::from_millis(20);
const PAUSE_MIN: Duration = Duration::from_millis(1);

/// Each error of [`within`] has these words.
const NOT_WITHIN: &str = ": not within ";

/// Calls `look` until it succeeds. An error of `look` says what is lacking.
///
/// # Errors
///
/// A sentence with the last error of `look`, if the time is over.
pub fn within<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Result<T, String>) -> Result<T, String> {
    let (start, mut pause) = (Instant::now(), PAUSE_MIN);
    loop {
        match look() {
            Ok(found) => return Ok(found),
            Err(why) if start.elapsed() >= limit => {
                return Err(format!("{what}{NOT_WITHIN}{:.1} s: {why}", limit.as_secs_f32()));
            }
            Err(_) => std::thread::sleep(pause),
        }
        pause = PAUSE_MAX.min(pause * 2);
    }
}

/// Marks the error of a wait for set-up if it is a timeout, so that CI may repeat the test.
pub(super) fn mark_set_up_timeout(error: String) -> String {
    if error.contains(NOT_WITHIN) { format!("{SET_UP_TIMED_OUT}: {error}") } else { error }
}

/// Calls `look` until it finds something, for as long as [`LIMIT`].
///
/// # Panics
///
/// If it has found nothing by then.
#[track_caller]
pub fn awaited<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    awaited_while(what, || look().ok_or_else(|| "it is not there".to_owned()))
}

/// As [`awaited`], but an error of `look` says what is lacking.
///
/// # Panics
///
/// If `look` has not succeeded by then.
#[track_caller]
pub fn awaited_while<T>(what: &str, look: impl FnMut() -> Result<T, String>) -> T {
    within(LIMIT, what, look).unwrap_or_else(|error| panic!("{error}"))
}
