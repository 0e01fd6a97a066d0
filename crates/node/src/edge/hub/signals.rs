//! When the edges send the signals that they hold.

use std::sync::atomic::Ordering;

use conclave_cluster::beat;

use super::Hub;
use crate::sessions::edge_task::EdgeCommand;
use crate::ticks;

impl Hub {
    /// The monotonic time of the next beat. All edges get the same value, so that they wake together: two readings of the clocks
    /// can round to different milliseconds.
    pub(crate) fn next_beat(&self) -> u64 {
        let now = ticks::now();
        if self.beat.load(Ordering::Relaxed) <= now {
            self.beat.store(beat::next(now, ticks::wall_clock()), Ordering::Relaxed);
        }
        self.beat.load(Ordering::Relaxed)
    }

    pub(crate) fn release_signals(&self, shard: u16) {
        self.send(shard, EdgeCommand::Release);
    }
}
