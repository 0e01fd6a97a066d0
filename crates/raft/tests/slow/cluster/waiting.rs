//! Waiting for a thing, with a limit.

use std::time::{Duration, Instant};

/// Between two looks.
const PAUSE: Duration = Duration::from_millis(10);

/// Looks again and again until there is something; `None` when the limit is over.
pub fn seen_within<T>(limit: Duration, mut look: impl FnMut() -> Option<T>) -> Option<T> {
    let end = Instant::now() + limit;
    loop {
        if let Some(seen) = look() {
            return Some(seen);
        }
        if Instant::now() >= end {
            return None;
        }
        std::thread::sleep(PAUSE);
    }
}

/// The same where it must happen.
pub fn within<T>(limit: Duration, what: &str, look: impl FnMut() -> Option<T>) -> T {
    seen_within(limit, look).unwrap_or_else(|| panic!("not within {limit:?}: {what}"))
}

/// Waits for a condition that must come true.
pub fn until(limit: Duration, what: &str, mut holds: impl FnMut() -> bool) {
    within(limit, what, || holds().then_some(()));
}
