//! Loads and verifies a group's whole state.

use bytes::{Bytes, BytesMut};

use super::record::{Assembly, generation_of, group_prefix};
use super::writer::Writer;
use super::{Pair, StateError, StateHash};
use crate::steps::is_large;

/// Loaded pairs share blocks of this size. The allocator can return those to the system, but not a million small allocations that
/// lie between long-lived ones.
const BLOCK_BYTES: usize = 1024 * 1024;

/// A group's state as its last checkpoint left it. Everything in it was verified.
#[derive(Debug)]
pub(crate) struct Stored {
    /// The index of the last entry applied to this state.
    pub(crate) index: u64,
    /// Opaque metadata that the caller saved with the checkpoint.
    pub(crate) note: Bytes,
    pub(crate) hash: StateHash,
    /// The state's key-value pairs without the large values, sorted by key. Many pairs share one allocation.
    pub(crate) pairs: Vec<Pair>,
}

/// Loads and verifies the group's last checkpoint. Returns `None` if the group has no checkpoint.
pub(super) fn load(writer: &mut Writer, group: u32) -> Result<Option<Stored>, StateError> {
    let path = writer.database.path();
    let head = writer.head(group);
    let damaged = |reason: String| StateError::damaged(path, format!("group {group}: {reason}"));
    let mut pairs = Vec::with_capacity(head.map_or(0, |head| head.count as usize));
    let (mut block, mut count) = (BytesMut::new(), 0);
    let mut hash = StateHash::default();
    let mut bytes = 0;
    let mut assembly = Assembly::default();
    for record in writer.database.scan(&group_prefix(group))? {
        let (key, chunk) = record?;
        bytes += (key.len() + chunk.len()) as u64;
        // Startup has deleted all known obsolete copies of the group's state. So a stray record means that a header was lost.
        if generation_of(&key) != head.map(|head| head.generation) {
            return Err(damaged("found records without a group header".to_owned()));
        }
        if let Some((pair, digest)) = assembly.take(&key, &chunk).map_err(damaged)? {
            hash.add(digest);
            count += 1;
            pairs.extend((!is_large(&pair.0)).then(|| pack(&mut block, &pair)));
        }
    }
    assembly.end().map_err(damaged)?;
    let Some(head) = head else { return Ok(None) };
    if count != head.count {
        return Err(damaged(format!("its header lists {} pairs, but {count} were found", head.count)));
    }
    if hash != head.hash {
        return Err(damaged(format!("its header has hash {}, but its pairs hash to {hash}", head.hash)));
    }
    // The application then builds one room or account after the other. Growing all of them at once fragments its memory.
    pairs.sort_unstable();
    let stored = Stored { index: head.index, note: head.note.clone(), hash, pairs };

    writer.set_bytes(group, bytes);
    Ok(Some(stored))
}

fn pack(block: &mut BytesMut, (key, value): &Pair) -> Pair {
    let bytes = key.len() + value.len();
    if block.capacity() < bytes {
        *block = BytesMut::with_capacity(bytes.max(BLOCK_BYTES));
    }
    let parts = [key, value].map(|part| {
        block.extend_from_slice(part);
        block.split().freeze()
    });
    parts.into()
}
