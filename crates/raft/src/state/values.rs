//! Large values, which the application leaves on disk. A snapshot reads them from the store while checkpoints go on.
//!
//! A checkpoint that deletes a value first hands it to the snapshots in progress. Delaying the deletion instead would make the
//! state hashes of replicas differ, and a crash would leave the value in the store forever.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;

use super::writer::Writer;
use super::{KeyChange, Pair, StateError, StateStore};
use crate::node::held;
use crate::steps::is_large;

/// The most bytes of deleted values that one snapshot keeps in memory. Beyond that it may fail, and is then made again.
const DELETED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The large values of a group, including those that checkpoints have deleted since this view was made.
pub(crate) struct ValueView {
    store: StateStore,
    group: u32,
    deleted: Arc<Mutex<Deleted>>,
}

#[derive(Default)]
struct Deleted {
    values: HashMap<Bytes, Bytes>,
    bytes: usize,
}

/// The open views of a store, each with its group.
#[derive(Default)]
pub(super) struct Views(Mutex<Vec<(u32, Weak<Mutex<Deleted>>)>>);

impl ValueView {
    pub fn of(store: &StateStore, group: u32) -> ValueView {
        let (deleted, mut views) = (Arc::default(), held(&store.shared.views.0));
        views.retain(|(_, view)| view.strong_count() > 0);
        views.push((group, Arc::downgrade(&deleted)));
        ValueView { store: store.clone(), group, deleted }
    }

    /// Reads the value of a pair if the application has left it on disk. Blocks.
    pub fn complete(&self, (key, value): Pair) -> io::Result<Pair> {
        if !(is_large(&key) && value.is_empty()) {
            return Ok((key, value));
        }
        // The store comes first: in the other order, a checkpoint could move the value between the two lookups.
        let stored = self.store.read(self.group, &key).map_err(io::Error::other)?;
        match stored.or_else(|| held(&self.deleted).values.get(&key).cloned()) {
            Some(value) => Ok((key, value)),
            None => {
                // Only the sum of all values tells a deleted value from a lost one.
                self.store.shared.value_missed.notify_one();
                Err(io::Error::other(format!("the state store no longer has the value {key:?}")))
            }
        }
    }
}

impl Views {
    /// Hands the large values that `changes` is about to delete to the views of `group`.
    pub(super) fn keep_deleted(&self, writer: &Writer, group: u32, changes: &[KeyChange]) -> Result<(), StateError> {
        let views: Vec<_> = held(&self.0).iter().filter(|(of, _)| *of == group).filter_map(|(_, view)| view.upgrade()).collect();
        for view in views {
            let mut deleted = held(&view);
            for (key, _) in changes.iter().filter(|(key, value)| is_large(key) && value.is_none()) {
                if deleted.bytes < DELETED_BYTES_MAX
                    && let Some(value) = writer.read(group, key)?
                {
                    deleted.bytes += value.len();
                    deleted.values.insert(key.clone(), value);
                }
            }
        }
        Ok(())
    }
}
