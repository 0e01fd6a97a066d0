//! The queue of letters, which are stanzas from rooms to accounts. Homes and edges fill it; `sessions::letters` delivers them.

use std::any::Any;
use std::sync::Arc;

use conclave_muc::Letter;
use tokio::sync::mpsc;
use tracing::warn;

#[derive(Debug)]
pub struct Posted {
    pub(crate) letter: Letter,
    /// The id by which the receiving shard detects a duplicate; see [`conclave_cluster::journal::numbers::of_letter`]. Duplicates
    /// arise when the request that caused the letter is retried. `None` if that cannot happen.
    pub(crate) id: Option<u64>,
    /// Dropped after the letter is delivered or has bounced. Until then, the stanza that caused the letter does not count as
    /// handled (XEP-0198).
    pub(crate) _turn: Option<Arc<dyn Any + Send + Sync>>,
}

/// Queues a letter whose delivery no request waits for. Drops the letter if the queue is full.
pub(super) fn post(queue: &mpsc::Sender<Posted>, letter: Letter) {
    if let Err(refused) = queue.try_send(Posted { letter, id: None, _turn: None }) {
        warn!(
            room = %refused.into_inner().letter.room,
            "the queue of messages from rooms to accounts is full; dropping a message"
        );
    }
}
