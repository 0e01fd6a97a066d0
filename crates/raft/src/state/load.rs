//! Loads and verifies a group's whole state.

use bytes::{Bytes, BytesMut};

use super::database::Database;
use super::head::Head;
use super::record::{Assembly, generation_of, group_prefix, value_number};
use super::sum::Sum;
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

/// What a scan has found in a group's records.
#[derive(Default)]
struct Found {
    pairs: Vec<Pair>,
    all: Sum,
    values: Sum,
}

/// Loads and verifies the group's last checkpoint. Returns `None` if the group has no checkpoint.
pub(super) fn load(writer: &mut Writer, group: u32) -> Result<Option<Stored>, StateError> {
    let found = scan(&writer.database, group, writer.head(group))?;
    Ok(finish(writer, group, found))
}

fn finish(writer: &mut Writer, group: u32, found: Found) -> Option<Stored> {
    writer.set_loaded(group, found.all.bytes, found.values);

    let head = writer.head(group)?;
    Some(Stored { index: head.index, note: head.note.clone(), hash: head.hash, pairs: found.pairs })
}

fn scan(database: &Database, group: u32, head: Option<&Head>) -> Result<Found, StateError> {
    let damaged = |reason: String| StateError::damaged(database.path(), format!("group {group}: {reason}"));
    let mut found = Found { pairs: Vec::with_capacity(head.map_or(0, |head| head.count as usize)), ..Found::default() };

    let mut block = BytesMut::new();
    let mut assembly = Assembly::default();
    for record in database.scan(&group_prefix(group))? {
        let (key, chunk) = record?;
        // Startup has deleted all known obsolete copies of the group's state. So a stray record means that a header was lost.
        if generation_of(&key) != head.map(|head| head.generation) {
            return Err(damaged("found records without a group header".to_owned()));
        }

        let Some(pair) = assembly.take(&key, &chunk).map_err(damaged)? else { continue };
        found.all.add(pair.sum);
        if !is_large(&pair.key) {
            found.pairs.push(pack(&mut block, &pair.key, &pair.value));
        } else if value_number(&pair.key).is_some() {
            found.values.add(pair.sum);
        }
    }

    assembly.end().map_err(damaged)?;
    if let Some(head) = head {
        compare(head, found.all).map_err(damaged)?;
    }

    // The application then builds one room or account after the other. Growing all of them at once fragments its memory.
    found.pairs.sort_unstable();
    Ok(found)
}

fn compare(head: &Head, found: Sum) -> Result<(), String> {
    if found.count != head.count {
        return Err(format!("its header lists {} pairs, but {} were found", head.count, found.count));
    }
    if found.hash != head.hash {
        return Err(format!("its header has hash {}, but its pairs hash to {}", head.hash, found.hash));
    }
    Ok(())
}

fn pack(block: &mut BytesMut, key: &[u8], value: &[u8]) -> Pair {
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
