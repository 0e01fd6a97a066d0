//! Reads large values without the writer's lock, so that no checkpoint or install delays them.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use bytes::Bytes;

use super::StateError;
use super::database::Database;
use super::head::Head;
use super::record::{Assembly, PairLocation};
use crate::node::held;

pub(super) struct Reader {
    /// `None` once the store is closed.
    database: RwLock<Option<Arc<Database>>>,
    /// The generation in each group's header.
    generations: Mutex<BTreeMap<u32, u32>>,
}

impl Reader {
    pub(super) fn new(database: Arc<Database>, heads: &BTreeMap<u32, Head>) -> Reader {
        let generations = heads.iter().map(|(group, head)| (*group, head.generation)).collect();
        Reader { database: RwLock::new(Some(database)), generations: Mutex::new(generations) }
    }

    pub(super) fn set_generation(&self, group: u32, generation: u32) {
        held(&self.generations).insert(group, generation);
    }

    pub(super) fn forget(&self, group: u32) {
        held(&self.generations).remove(&group);
    }

    /// `None` proves nothing, because a deletion or an install between two chunks looks like damage. The caller must then read
    /// again under the writer's lock.
    pub(super) fn try_read(&self, group: u32, key: &[u8]) -> Option<Bytes> {
        let generation = *held(&self.generations).get(&group)?;
        let place = PairLocation::of(group, generation, key);

        let open = self.database.read().unwrap_or_else(PoisonError::into_inner);
        let database = open.as_deref()?;
        match catch_unwind(AssertUnwindSafe(|| read(database, place))) {
            Ok(Ok(value)) => value,
            _ => None,
        }
    }

    /// Waits for the running reads, and releases the database.
    pub(super) fn close(&self) {
        *self.database.write().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Reads and verifies the value of one pair.
pub(super) fn read(database: &Database, place: PairLocation) -> Result<Option<Bytes>, StateError> {
    let damaged = |reason: String| StateError::damaged(database.path(), reason);

    let mut assembly = Assembly::default();
    for chunk_key in (0..).map(|number| place.chunk_key(number)) {
        let Some(chunk) = database.get_uncommitted(&chunk_key)? else { break };
        if let Some(pair) = assembly.take(&chunk_key, &chunk).map_err(damaged)? {
            return Ok(Some(Bytes::copy_from_slice(pair.value)));
        }
    }
    assembly.end().map(|()| None).map_err(damaged)
}
