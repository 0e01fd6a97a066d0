//! Loads and verifies a group's whole state.

use bytes::Bytes;

use super::head::Head;
use super::record::{Assembly, generation_of, generation_prefix, group_prefix};
use super::writer::Writer;
use super::{Pair, StateError, StateHash};
use crate::steps::is_large;

/// A group's state as its last checkpoint left it. Everything in it was verified.
#[derive(Debug)]
pub(crate) struct Stored {
    /// The index of the last entry applied to this state.
    pub(crate) index: u64,
    /// Opaque metadata that the caller saved with the checkpoint.
    pub(crate) note: Bytes,
    pub(crate) hash: StateHash,
    /// The state's key-value pairs without the large values, in arbitrary order. A pair's key and value share one allocation.
    pub(crate) pairs: Vec<Pair>,
}

/// Loads and verifies the group's last checkpoint. Returns `None` if the group has no checkpoint.
pub(super) fn load(writer: &Writer, group: u32) -> Result<Option<Stored>, StateError> {
    let path = writer.database.path();
    let head = writer.head(group);
    check_strays(writer, group, head)?;
    let Some(head) = head else { return Ok(None) };
    let damaged = |reason: String| StateError::damaged(path, format!("group {group}: {reason}"));
    let (mut pairs, mut count) = (Vec::new(), 0);
    let mut hash = StateHash::default();
    let mut assembly = Assembly::default();
    for record in writer.database.scan(&generation_prefix(group, head.generation))? {
        let (key, chunk) = record?;
        if let Some((pair, digest)) = assembly.take(&key, &chunk).map_err(damaged)? {
            hash.add(digest);
            count += 1;
            pairs.extend((!is_large(&pair.0)).then_some(pair));
        }
    }
    assembly.end().map_err(damaged)?;
    if count != head.count {
        return Err(damaged(format!("its header lists {} pairs, but {count} were found", head.count)));
    }
    if hash != head.hash {
        return Err(damaged(format!("its header has hash {}, but its pairs hash to {hash}", head.hash)));
    }
    Ok(Some(Stored { index: head.index, note: head.note.clone(), hash, pairs }))
}

/// Fails if the state store has records of `group` that do not belong to the group header `head`. Startup has already deleted all
/// known obsolete copies of the group's state. So a stray record means that a group header was lost.
fn check_strays(writer: &Writer, group: u32, head: Option<&Head>) -> Result<(), StateError> {
    let database = &writer.database;
    for record in database.scan(&group_prefix(group))? {
        let (key, _) = record?;
        if generation_of(&key) != head.map(|head| head.generation) {
            return Err(StateError::damaged(database.path(), format!("group {group}: found records without a group header")));
        }
    }
    Ok(())
}
