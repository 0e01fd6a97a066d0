//! Lets reads pass a batch that sled is writing.
//!
//! A batch holds a process-wide lock of sled, for seconds if it is large, and `Tree::get` waits for that. The lock isolates
//! readers from unfinished batches; the tree itself is lock-free. A transaction's view of a tree reads without the lock, and a
//! value that never changes needs no isolation.
//!
//! Reads must stay out for one moment. A batch begins by reserving a log buffer, which stays unwritten until the batch ends
//! (`pin_log`). A read may split or merge a page. If that page went into the reserved buffer and left the cache, the batch would
//! wait for it forever. So reads wait from just before the commit until its first write. All this holds for sled 0.34.7, whose
//! version is pinned.

use std::sync::Mutex;

use sled::transaction::UnabortableTransactionError;
use sled::{IVec, Subscriber, Transactional, Tree};

use crate::node::held;

#[derive(Default)]
pub(super) struct Gate {
    /// Reports the first write of the latest batch; `None` once a read has seen it. Each read holds this lock.
    first_write: Mutex<Option<Subscriber>>,
}

impl Gate {
    /// Waits for the running read, and holds further reads back until `key` changes. If that write fails, the process must exit.
    pub(super) fn close_until_changed(&self, tree: &Tree, key: &[u8]) {
        *held(&self.first_write) = Some(tree.watch_prefix(key));
    }

    /// May see a part of an unfinished batch.
    pub(super) fn get(&self, tree: &Tree, key: &[u8]) -> sled::Result<Option<IVec>> {
        let mut first_write = held(&self.first_write);
        if let Some(mut events) = first_write.take() {
            events.next();
        }

        let overlay = <Tree as Transactional>::make_overlay(tree)?;
        let view = <Tree as Transactional>::view_overlay(&overlay);
        view.get(key).map_err(|error| match error {
            UnabortableTransactionError::Storage(cause) => cause,
            UnabortableTransactionError::Conflict => sled::Error::ReportableBug("a read reported a conflict".to_owned()),
        })
    }
}
