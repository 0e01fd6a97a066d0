//! The queue of letters, which are stanzas from rooms to accounts. Homes and edges fill it; `edge::letters` delivers them.

use std::any::Any;
use std::sync::Arc;

use conclave_muc::Letter;
use tokio::sync::mpsc;
use tracing::warn;

#[derive(Debug)]
pub struct Posted {
    pub(crate) letter: Letter,
    /// The id that lets the receiving shard detect a duplicate letter; see [`conclave_cluster::journal::numbers::of_letter`]. A
    /// retried request can produce the same letter twice. `None` if no duplicate can occur.
    pub(crate) id: Option<u64>,
    /// A guard that is dropped once the letter is delivered or has bounced. Until then, the client's original stanza does not
    /// count as handled (XEP-0198).
    pub(crate) _turn: Option<Arc<dyn Any + Send + Sync>>,
}

/// Queues a letter for delivery in the background; no request waits for it. Drops the letter if the queue is full.
pub(super) fn post(queue: &mpsc::Sender<Posted>, letter: Letter) {
    if let Err(refused) = queue.try_send(Posted { letter, id: None, _turn: None }) {
        warn!(
            room = %refused.into_inner().letter.room,
            "the queue of messages from rooms to accounts is full; dropping a message"
        );
    }
}
