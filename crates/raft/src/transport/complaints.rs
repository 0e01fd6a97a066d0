//! Rate-limited warnings about peers and rejected connections.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The maximum number of distinct warnings remembered. When it is reached, all are forgotten and may be logged again.
const KINDS_MAX: usize = 1024;

/// Logs each warning about each peer at most once per interval.
pub(super) struct Complaints {
    interval: Duration,
    said: Mutex<BTreeMap<(String, String), Instant>>,
}

impl Complaints {
    pub fn new(interval: Duration) -> Self {
        Self { interval, said: Mutex::default() }
    }

    /// Logs a warning about `who`, unless the same warning was logged less than `self.interval` ago.
    pub fn warn(&self, who: impl Display, what: &str) {
        let who = who.to_string();
        if self.is_due(&who, what) {
            tracing::warn!(who, "{what}");
        }
    }

    fn is_due(&self, who: &str, what: &str) -> bool {
        let mut said = self.said.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (who.to_owned(), what.to_owned());
        if said.get(&key).is_some_and(|at| at.elapsed() < self.interval) {
            return false;
        }
        if said.len() >= KINDS_MAX {
            said.clear();
        }
        said.insert(key, Instant::now());
        true
    }
}
