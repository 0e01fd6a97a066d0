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

/// The minimum time in which the log's writes may use up the disk's reserved space. Faster writes are throttled.
///
/// The node needs up to two seconds to notice a full disk and stop proposals. The other seconds are a margin, because archives
/// and checkpoints copy the logged data to the same disk.
const RESERVE_SECONDS: u64 = 16;

/// The lowest rate to which the log's writes are throttled, in bytes per second. That is a few thousand typical entries a second.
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

    /// The disk reserve in bytes.
    pub fn reserve(&self) -> u64 {
        self.shared().reserve.load(Ordering::Relaxed)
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
        // Applying the log's entries writes their data to disk a second time. So throttling starts early, while there is still
        // space for that copy on top of the reserve.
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
