//! Keeps a node's memory small, and watches its limit.

use std::ffi::c_long;
use std::time::Duration;

use conclave_node::telemetry::alarms::Alarms;
use conclave_node::telemetry::memory::MemoryLimit;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// As often as checkpoints, which free most of what is freed in bulk.
const RELEASE_EVERY: Duration = Duration::from_secs(10);

/// A freed block of this size is returned at once. It is half a log segment, which a start reads whole. The allocator would
/// otherwise zero that block for sled's unused histograms, and so keep it resident.
const RELEASE_AT_ONCE_KIB: c_long = 8 * 1024;

/// Call this before the data directory is opened.
pub fn configure() {
    mimalloc::option_set(mimalloc::sys::mi_option_arena_purge_immediate_size, RELEASE_AT_ONCE_KIB);
}

/// Raises `memory_high`, and returns freed memory to the system. The allocator does that only while it is busy, so a quiet node
/// would keep the peak of its start or of its last snapshot.
pub(super) async fn watch(alarms: Alarms) {
    loop {
        sleep(RELEASE_EVERY).await;

        let alarms = alarms.clone();
        let look = move || {
            mimalloc::collect(true);
            MemoryLimit::read().check(&alarms);
        };
        let _ = spawn_blocking(look).await;
    }
}
