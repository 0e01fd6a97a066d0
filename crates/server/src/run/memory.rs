//! Returns freed memory to the system. The allocator does that only while it is busy, so a quiet node would keep the peak of its
//! start or of its last snapshot.

use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// As often as checkpoints, which free most of what is freed in bulk.
const RELEASE_EVERY: Duration = Duration::from_secs(10);

pub(super) async fn release_freed() {
    loop {
        sleep(RELEASE_EVERY).await;
        let _ = spawn_blocking(|| mimalloc::collect(true)).await;
    }
}
