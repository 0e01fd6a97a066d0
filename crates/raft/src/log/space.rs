//! Adapts the log to a nearly full disk: it uses smaller segments and throttles writes.

use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_segments::frame::ALIGN_BYTES;

use super::writer::Writer;
use super::{Log, LogSettings};
use crate::directory::Volume;

/// A new segment takes at most `1 / FREE_PARTS` of the free space. Several segments must fit, because even a nearly empty log may
/// keep five.
const FREE_PARTS: u64 = 32;

/// The minimum segment size, even on a nearly full disk. Smaller segments would be costly: each takes three syncs and a file
/// descriptor.
const SEGMENT_BYTES_MIN: u64 = 256 * 1024;

/// The writer checks the free space each time it has written this many bytes.
const LOOK_BYTES: usize = 64 * 1024;

/// Writes are throttled so that using up the disk's reserve takes at least this long. The node needs up to two seconds to notice
/// a full disk and stop proposals. The rest is a margin, because archives and checkpoints write the logged data to the same disk
/// again.
const RESERVE_SECONDS: u64 = 16;

/// Throttling never slows the log's writes below this rate, in bytes per second. It allows a few thousand typical entries.
const RATE_MIN: u64 = 1024 * 1024;

impl LogSettings {
    /// The size for a new segment, given the current free space.
    pub(super) fn next_segment_bytes(&self) -> u64 {
        segment_bytes(self.segment_bytes, Volume::free_at(&self.dir))
    }
}

fn segment_bytes(wanted: u64, free: u64) -> u64 {
    wanted.min((free / FREE_PARTS).max(SEGMENT_BYTES_MIN).next_multiple_of(ALIGN_BYTES as u64))
}

impl Log {
    /// Sets the disk reserve. Writes are throttled when fewer than `bytes` are free.
    pub fn set_reserve(&self, bytes: u64) {
        self.shared().reserve.store(bytes, Ordering::Relaxed);
    }

    /// The total size of the log entries that are not purged yet.
    pub fn live_bytes(&self) -> u64 {
        self.shared().lock().index.live_bytes()
    }
}

impl Writer {
    /// If the disk is nearly full, sleeps in proportion to the `bytes` just written. Without this, fast writes would use up the
    /// disk's reserve before the node notices.
    pub fn throttle(&mut self, bytes: usize) {
        self.unthrottled += bytes;
        if self.unthrottled < LOOK_BYTES {
            return;
        }
        let (bytes, reserve) = (std::mem::take(&mut self.unthrottled), self.shared.reserve.load(Ordering::Relaxed));
        let free = Volume::free_at(&self.shared.settings.dir);
        // Start throttling before the reserve is reached: applying the unpurged entries may take as much disk space again as they
        // take in the log.
        if free < reserve.saturating_add(self.shared.lock().index.live_bytes()) {
            std::thread::sleep(Duration::from_millis(bytes as u64 * 1000 / RATE_MIN.max(reserve / RESERVE_SECONDS)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segments_shrink_with_the_free_space() {
        const MIB: u64 = 1 << 20;
        let sizes = [u64::MAX, 512 * MIB, 64 * MIB, MIB, 0].map(|free| segment_bytes(16 * MIB, free));
        assert_eq!(sizes, [16 * MIB, 16 * MIB, 2 * MIB, MIB / 4, MIB / 4]);
        assert_eq!(segment_bytes(4096, 0), 4096);
    }
}
