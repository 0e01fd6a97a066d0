//! Installs a snapshot as a checkpoint of the pairs that differ from the stored state. Most pairs of a returning replica are
//! still current. A second copy of them would enlarge sled's file, which seldom shrinks.

use std::collections::HashMap;

use bytes::Bytes;

use super::record::{generation_prefix, key_and_digest};
use super::store::Shared;
use super::writer::Writer;
use super::{KeyChange, SnapshotFile, StateError, StateHash, check_lengths};

/// The most bytes of changes. They are held in memory, and written as one batch for which all other groups wait.
const CHANGES_BYTES_MAX: u64 = 32 * 1024 * 1024;

/// How many chunks a scan reads before it lets other groups use the store.
const SCAN_CHUNKS: usize = 1000;

/// The digest of each stored pair by its key; `None` once the snapshot has named the key.
type Digests = HashMap<Bytes, Option<StateHash>>;

/// Returns false, and writes nothing, if the group has no stored state or too much of it differs. The group must not queue a
/// checkpoint meanwhile.
pub(super) fn install(shared: &Shared, file: &SnapshotFile) -> Result<bool, StateError> {
    let group = file.group;
    let Some(stored) = stored_digests(shared, group)? else { return Ok(false) };
    let Some(changes) = changes(stored, file)? else { return Ok(false) };

    shared.live("install a snapshot in", |writer| {
        writer.save(group, file.index, file.note.clone(), changes)?;
        if writer.head(group).map(|head| head.hash) != Some(file.hash) {
            return Err(StateError::damaged(&shared.path, format!("group {group}: its pairs do not match its header")));
        }

        writer.sync()?;
        shared.summaries().insert(group, (file.index, file.hash));
        Ok(true)
    })
}

fn stored_digests(shared: &Shared, group: u32) -> Result<Option<Digests>, StateError> {
    let generation = shared.live("read a group's header from", |writer| {
        shared.queue.drop_group(group);
        Ok(writer.head(group).map(|head| head.generation))
    })?;
    let Some(generation) = generation else { return Ok(None) };

    let prefix = generation_prefix(group, generation);
    let mut digests = Digests::new();
    let mut next = Some(prefix.to_vec());
    while let Some(from) = next {
        next = shared.live("read a group's state from", |writer| scan(writer, &prefix, &from, &mut digests))?;
    }
    Ok(Some(digests))
}

/// Adds the pairs of up to `SCAN_CHUNKS` chunks to `digests`. Returns the key of the next chunk, if there is one.
fn scan(writer: &Writer, prefix: &[u8], from: &[u8], digests: &mut Digests) -> Result<Option<Vec<u8>>, StateError> {
    for (count, record) in writer.database.scan_from(from)?.enumerate() {
        let (chunk_key, chunk) = record?;
        if !chunk_key.starts_with(prefix) {
            break;
        }
        if count == SCAN_CHUNKS {
            return Ok(Some(chunk_key.to_vec()));
        }

        let found = key_and_digest(&chunk_key, &chunk).map_err(|reason| StateError::damaged(writer.database.path(), reason))?;
        if let Some((key, digest)) = found {
            digests.insert(key, Some(digest));
        }
    }
    Ok(None)
}

/// The changes that turn the stored state into the snapshot's; `None` if they exceed the limit or half of the snapshot.
fn changes(mut stored: Digests, file: &SnapshotFile) -> Result<Option<Vec<KeyChange>>, StateError> {
    let bytes_max = CHANGES_BYTES_MAX.min(file.size / 2);
    let mut changes = Vec::new();
    let mut bytes = 0;
    for pair in file.pairs() {
        let (key, value) = pair?;
        check_lengths(&key, Some(&value))?;

        // Without the copies, each pair would keep its whole block of the file in memory.
        let key = Bytes::copy_from_slice(&key);
        match stored.insert(key.clone(), None) {
            Some(None) => return Err(StateError::refused("it has a duplicate key")),
            Some(Some(digest)) if digest == StateHash::of_pair(&key, &value) => continue,
            _ => bytes += (key.len() + value.len()) as u64,
        }
        if bytes > bytes_max {
            return Ok(None);
        }
        changes.push((key, Some(Bytes::copy_from_slice(&value))));
    }

    for (deleted, _) in stored.into_iter().filter(|(_, digest)| digest.is_some()) {
        bytes += deleted.len() as u64;
        changes.push((deleted, None));
    }
    Ok((bytes <= bytes_max).then_some(changes))
}
