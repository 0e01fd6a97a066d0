//! Writes a batch atomically, in the order of its keys.
//!
//! Sled's own batch is a hash map. A large one visits each page many times, and may read it from the disk each time. But a
//! transaction commits its trees one after the other, in one atomic write, and may name the same tree many times.

use std::collections::BTreeMap;

use sled::transaction::{ConflictableTransactionResult, TransactionError, TransactionalTree};
use sled::{IVec, Transactional, Tree};

use super::gate::Gate;
use super::head::{SAVES_KEY, encode_saves};
use super::record::CHUNK_BYTES_MAX;

/// The keys in each part of the transaction, within which the order is random. This is half of a page.
const PART_KEYS: usize = 8;

/// The new value of each key; `None` deletes it.
#[derive(Default)]
pub(super) struct Batch(BTreeMap<IVec, Option<IVec>>);

impl Batch {
    pub(super) fn insert(&mut self, key: impl Into<IVec>, value: Vec<u8>) {
        debug_assert!(value.len() <= CHUNK_BYTES_MAX, "sled may move so large a record to a file that it never syncs");
        self.0.insert(key.into(), Some(value.into()));
    }

    pub(super) fn remove(&mut self, key: impl Into<IVec>) {
        self.0.insert(key.into(), None);
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.0.contains_key(key)
    }

    /// Writes the save counter, and then the batch. `saves` must differ from the stored counter, whose change opens the gate.
    /// Returns whether the tree had any key of the batch.
    pub(super) fn apply(&self, tree: &Tree, gate: &Gate, saves: u64) -> sled::Result<bool> {
        let trees = vec![tree; 1 + self.0.len().div_ceil(PART_KEYS)];
        let applied = <[&Tree] as Transactional<sled::Error>>::transaction(&trees, |parts| {
            parts[0].insert(SAVES_KEY, encode_saves(saves))?;
            let had_key = self.stage(&parts[1..])?;

            gate.close_until_changed(tree, SAVES_KEY);
            Ok(had_key)
        });

        applied.map_err(|error| match error {
            TransactionError::Abort(cause) | TransactionError::Storage(cause) => cause,
        })
    }

    fn stage(&self, parts: &[TransactionalTree]) -> ConflictableTransactionResult<bool, sled::Error> {
        let mut had_key = false;
        for (position, (key, value)) in self.0.iter().enumerate() {
            let part = &parts[position / PART_KEYS];
            let old = match value {
                Some(value) => part.insert(key, value)?,
                None => part.remove(key)?,
            };
            had_key |= old.is_some();
        }
        Ok(had_key)
    }
}
