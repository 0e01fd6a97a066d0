//! Lets other threads see for how long a writer has been waiting for its disk.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::node::held;

/// Times the writes and syncs of one thread. All clones share the timer.
#[derive(Clone, Debug, Default)]
pub struct SyncTimer(Arc<Mutex<Option<Instant>>>);

impl SyncTimer {
    /// Runs `write`, which must be brief on a sound disk.
    pub fn time<T>(&self, write: impl FnOnce() -> T) -> T {
        *held(&self.0) = Some(Instant::now());
        let written = write();
        *held(&self.0) = None;
        written
    }

    /// For how long the present write has been running; zero if there is none.
    pub fn age(&self) -> Duration {
        held(&self.0).map_or(Duration::ZERO, |began| began.elapsed())
    }
}
