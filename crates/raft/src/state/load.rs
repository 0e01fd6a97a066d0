//! Loads and verifies the states of groups.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;

use bytes::{Bytes, BytesMut};

use super::database::{Database, guarded};
use super::head::Head;
use super::record::{Assembly, generation_of, group_prefix, range_end, range_prefix, value_number};
use super::sum::Sum;
use super::writer::Writer;
use super::{Pair, StateError, StateHash};
use crate::node::held;
use crate::steps::is_large;

/// Loaded pairs share blocks of this size. The allocator can return those to the system, but not a million small allocations that
/// lie between long-lived ones.
const BLOCK_BYTES: usize = 1024 * 1024;

/// A load reserves memory for at most this many pairs (256 MiB), because the header's count is not verified yet.
const RESERVED_PAIRS_MAX: u64 = 4 * 1024 * 1024;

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

/// Which records a load reads and verifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    All,
    /// Skips the large values if their stored sum and the other pairs add up to the group's header.
    WithoutValues,
}

/// What a scan has found in a group's records.
struct Found {
    pairs: Vec<Pair>,
    all: Sum,
    values: Sum,
}

/// Loads and verifies the group's last checkpoint. Returns `None` if the group has no checkpoint.
pub(super) fn load(writer: &mut Writer, group: u32) -> Result<Option<Stored>, StateError> {
    let found = scan(&writer.database, group, writer.head(group), None)?;
    Ok(finish(writer, group, found))
}

/// Loads the groups on all cores. The result lacks those without a checkpoint.
pub(super) fn load_groups(writer: &mut Writer, groups: &[u32], scope: Scope) -> Result<BTreeMap<u32, Stored>, StateError> {
    let database = &writer.database;
    let heads = writer.heads();
    let results = in_parallel(groups, |group| guarded(database.path(), || read(database, group, heads.get(&group), scope)));

    let mut loaded = BTreeMap::new();
    for (group, found) in results {
        if let Some(stored) = finish(writer, group, found?) {
            loaded.insert(group, stored);
        }
    }
    Ok(loaded)
}

/// Begins no further group after an error.
fn in_parallel(
    groups: &[u32],
    work: impl Fn(u32) -> Result<Found, StateError> + Sync,
) -> BTreeMap<u32, Result<Found, StateError>> {
    let next = AtomicUsize::new(0);
    let results = Mutex::new(BTreeMap::new());
    let run = || {
        while let Some(&group) = groups.get(next.fetch_add(1, Ordering::Relaxed)) {
            let result = work(group);
            if result.is_err() {
                next.store(groups.len(), Ordering::Relaxed);
            }
            held(&results).insert(group, result);
        }
    };

    let cores = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|threads| {
        for _ in 1..cores.min(groups.len()) {
            // If a thread cannot start, the others do its share.
            let _ = thread::Builder::new().name("state load".to_owned()).spawn_scoped(threads, run);
        }
        run();
    });
    results.into_inner().unwrap_or_else(PoisonError::into_inner)
}

fn finish(writer: &mut Writer, group: u32, found: Found) -> Option<Stored> {
    writer.set_loaded(group, found.all.bytes, found.values);

    let head = writer.head(group)?;
    Some(Stored { index: head.index, note: head.note.clone(), hash: head.hash, pairs: found.pairs })
}

fn read(database: &Database, group: u32, head: Option<&Head>, scope: Scope) -> Result<Found, StateError> {
    let skipped = head.and_then(|head| head.values).filter(|_| scope == Scope::WithoutValues);
    match scan(database, group, head, skipped) {
        // The sum may be wrong, or the id of a small pair may lie among those of the values.
        Err(StateError::Damaged { .. }) if skipped.is_some() => scan(database, group, head, None),
        found => found,
    }
}

/// Reads and verifies the group's records. If `skipped` is given, that sum stands in for the large values.
fn scan(database: &Database, group: u32, head: Option<&Head>, skipped: Option<Sum>) -> Result<Found, StateError> {
    let damaged = |reason: String| StateError::damaged(database.path(), format!("group {group}: {reason}"));
    let pairs = Vec::with_capacity(head.map_or(0, |head| head.count.min(RESERVED_PAIRS_MAX) as usize));
    let values = skipped.unwrap_or_default();
    let mut found = Found { pairs, all: values, values };

    let prefix = group_prefix(group);
    let generation = head.map_or(0, |head| head.generation);
    let skip_from = range_prefix(group, generation, 0);
    let skip_to = range_end(group, generation, 0);

    let mut block = BytesMut::new();
    let mut assembly = if skipped.is_some() { Assembly::trusting_ids() } else { Assembly::default() };

    let mut records = database.scan_from(&prefix)?;
    while let Some((key, chunk)) = records.next().transpose()?.filter(|(key, _)| key.starts_with(&prefix)) {
        if skipped.is_some() && key[..] < skip_to[..] && key.starts_with(&skip_from) {
            records = database.scan_from(&skip_to)?;
            continue;
        }

        // Startup has deleted all known obsolete copies of the group's state. So a stray record means that a header was lost.
        if generation_of(&key) != head.map(|head| head.generation) {
            return Err(damaged("found records without a group header".to_owned()));
        }

        let Some(pair) = assembly.take(&key, &chunk).map_err(damaged)? else { continue };
        // Only its first value tells a later range from the small pairs around it.
        if let Some(number) = value_number(pair.key).filter(|_| skipped.is_some())
            && key.starts_with(&range_prefix(group, generation, number.range))
        {
            records = database.scan_from(&range_end(group, generation, number.range))?;
            continue;
        }

        found.all.add(pair.sum);
        if !is_large(pair.key) {
            found.pairs.push(pack(&mut block, pair.key, pair.value));
        } else if value_number(pair.key).is_some() {
            found.values.add(pair.sum);
        }
    }

    assembly.end().map_err(damaged)?;
    if let Some(head) = head {
        compare(head, found.all).map_err(damaged)?;
    }

    // The application then builds one room or account after the other. Growing all of them at once fragments its memory.
    sort(&mut found.pairs);
    debug_assert!(found.pairs.is_sorted_by_key(|(key, _)| key), "the pairs are not in the order of their keys");
    Ok(found)
}

/// Sorts by the first bytes of the keys as numbers, and then within each run. Most comparisons so miss no CPU cache.
fn sort(pairs: &mut [Pair]) {
    let prefix = |(key, _): &Pair| {
        let mut bytes = [0; 16];
        let length = key.len().min(bytes.len());
        bytes[..length].copy_from_slice(&key[..length]);
        u128::from_be_bytes(bytes)
    };

    pairs.sort_by_cached_key(prefix);
    for run in pairs.chunk_by_mut(|one, next| prefix(one) == prefix(next)) {
        run.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    }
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
