//! Admits the sessions that move to this node. [`conclave_cluster::journal::window`] has the rules.

use conclave_cluster::journal::window::{self, BYTES_MAX, MOVES_MAX};
use conclave_raft::RaftNode;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

/// The permits of a whole window. A move takes fewer of them the wider the window is.
const PERMITS: usize = MOVES_MAX * 1024;

/// Bounds the moves to this node. Each holds its place until it drops the permits.
pub struct MoveWindow {
    raft: RaftNode,
    all: Places,
    /// Half of the window. The other half is left to clients that resume.
    unclaimed: Places,
    /// A further quarter, for remote sessions whose stanzas wait.
    urgent: Places,
    /// A separate window for a standby that adopts from its own copies, so that it takes no place from a client.
    own_copies: Places,
    bytes: Semaphore,
    /// The half of `bytes` that those adoptions may take.
    own_copy_bytes: Semaphore,
}

struct Places {
    permits: Semaphore,
    /// Only the first move in the queue measures the window, because the round trip can change while the others wait.
    first_in_queue: Mutex<()>,
}

impl MoveWindow {
    pub(crate) fn new(raft: RaftNode) -> MoveWindow {
        let part = |parts| Places { permits: Semaphore::new(PERMITS / parts), first_in_queue: Mutex::default() };
        MoveWindow {
            raft,
            all: part(1),
            unclaimed: part(2),
            urgent: part(4),
            own_copies: part(1),
            bytes: Semaphore::new(BYTES_MAX),
            own_copy_bytes: Semaphore::new(BYTES_MAX / 2),
        }
    }

    /// Waits for a place.
    pub(crate) async fn admit(&self) -> Option<SemaphorePermit<'_>> {
        self.admit_to(&self.all).await
    }

    /// Waits for a place for a session that moves without its client.
    pub async fn admit_unclaimed(&self) -> [Option<SemaphorePermit<'_>>; 2] {
        [self.admit_to(&self.unclaimed).await, self.admit().await]
    }

    /// Waits for a place beside the usual ones.
    pub async fn admit_urgent(&self) -> Option<SemaphorePermit<'_>> {
        self.admit_to(&self.urgent).await
    }

    /// Waits for a place for an orphan that needs no fetch.
    pub(crate) async fn admit_own_copy(&self) -> Option<SemaphorePermit<'_>> {
        let _first = self.own_copies.first_in_queue.lock().await;
        let width = window::width_for_own_copies(self.raft.answer_time());
        acquire(&self.own_copies.permits, PERMITS / width).await
    }

    /// Waits until the queued stanzas of such an orphan fit into their half. Call this before `admit_bytes`.
    pub(crate) async fn admit_own_copy_bytes(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        acquire(&self.own_copy_bytes, window::weight(bytes)).await
    }

    /// Waits until the queued stanzas of a fetched session fit.
    pub(crate) async fn admit_bytes(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        acquire(&self.bytes, window::weight(bytes)).await
    }

    async fn admit_to<'a>(&self, places: &'a Places) -> Option<SemaphorePermit<'a>> {
        let _first = places.first_in_queue.lock().await;
        acquire(&places.permits, PERMITS / window::width(self.raft.answer_time())).await
    }
}

/// The result is never `None`: no semaphore here is closed, and each count fits.
async fn acquire(semaphore: &Semaphore, permits: usize) -> Option<SemaphorePermit<'_>> {
    semaphore.acquire_many(u32::try_from(permits).ok()?).await.ok()
}
