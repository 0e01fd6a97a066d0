//! Replaces a group's whole state: writes the new records beside the old ones, switches the group's header atomically, and then
//! deletes the old records. Other groups can write checkpoints in between.

use bytes::Bytes;

use super::batch::Batch;
use super::head::Head;
use super::record::{First, PairLocation, encode};
use super::store::Shared;
use super::{NOTE_BYTES_MAX, Pair, StateError, StateHash, StateStore, check_length, check_lengths};

/// The new state is written in batches of about this size. A batch exceeds it by at most one key-value pair.
const BATCH_BYTES: usize = 1024 * 1024;

/// Pairs are sorted by their ids in pieces that take this much memory. Ids are hashes, so each piece visits nearly every page.
const PIECE_BYTES: usize = if cfg!(test) { 2 * BATCH_BYTES } else { 64 * BATCH_BYTES };

impl StateStore {
    /// Replaces a group's whole state atomically, even across a crash, and discards its queued checkpoint. Blocks until the sync.
    ///
    /// # Errors
    /// An error from `pairs`, an oversized item, or a duplicate key. The old state then remains.
    pub fn replace(
        &self,
        group: u32,
        index: u64,
        note: Bytes,
        pairs: impl Iterator<Item = Result<Pair, StateError>>,
    ) -> Result<StateHash, StateError> {
        check_length("note", note.len(), NOTE_BYTES_MAX)?;
        let shared = &self.shared;
        let generation = shared.live("start a generation in", |writer| {
            shared.queue.drop_group(group);
            writer.begin(group)
        })?;
        let mut head = Head { index, note, ..Head::empty(generation) };
        if let Err(error) = fill(shared, group, &mut head, pairs) {
            sweep(shared, group, generation)?;
            return Err(error);
        }
        let hash = head.hash;
        let old = shared.live("replace a group's state in", |writer| {
            shared.queue.drop_group(group);
            // Sync the new records before `switch` makes the group's header point to them.
            writer.sync()?;
            let old = writer.switch(group, head)?;
            writer.sync()?;
            shared.summaries().insert(group, (index, hash));
            Ok(old)
        })?;
        old.map_or(Ok(()), |old| sweep(shared, group, old))?;
        Ok(hash)
    }

    /// Deletes a group's whole state. Blocks until the deletion is synced to disk.
    pub fn forget(&self, group: u32) -> Result<(), StateError> {
        let shared = &self.shared;
        let old = shared.live("delete a group from", |writer| {
            shared.queue.drop_group(group);
            let old = writer.forget(group)?;
            writer.sync()?;
            shared.summaries().remove(&group);
            Ok(old)
        })?;
        old.map_or(Ok(()), |old| sweep(shared, group, old))
    }
}

fn fill(
    shared: &Shared,
    group: u32,
    head: &mut Head,
    pairs: impl Iterator<Item = Result<Pair, StateError>>,
) -> Result<(), StateError> {
    let mut piece = Vec::new();
    let mut bytes = 0;
    for pair in pairs {
        let (key, value) = pair?;
        check_lengths(&key, Some(&value))?;
        bytes += key.len() + value.len() + size_of::<Pair>() + size_of::<PairLocation>();
        piece.push((key, value));

        if bytes >= PIECE_BYTES {
            write_sorted(shared, group, head, &mut piece)?;
            piece.clear();
            bytes = 0;
        }
    }
    write_sorted(shared, group, head, &mut piece)
}

fn write_sorted(shared: &Shared, group: u32, head: &mut Head, pairs: &mut [Pair]) -> Result<(), StateError> {
    pairs.sort_by_cached_key(|(key, _)| PairLocation::of(group, head.generation, key));

    let mut first = 0;
    let mut bytes = 0;
    for (last, (key, value)) in pairs.iter().enumerate() {
        bytes += key.len() + value.len();
        if bytes >= BATCH_BYTES {
            write(shared, group, head, &pairs[first..=last])?;
            first = last + 1;
            bytes = 0;
        }
    }
    write(shared, group, head, &pairs[first..])
}

/// Writes one batch. It is encoded without the writer's lock, which gives checkpoints their turn.
pub(super) fn write(shared: &Shared, group: u32, head: &mut Head, pairs: &[Pair]) -> Result<(), StateError> {
    let mut batch = Batch::default();
    for (key, value) in pairs {
        let place = PairLocation::of(group, head.generation, key);
        if batch.contains(&place.chunk_key(0)) {
            return Err(StateError::refused("it has a duplicate key"));
        }

        let first = First::of(key, value);
        head.add(key, first.sum());
        for (chunk_key, chunk) in encode(place, first.digest, key, value) {
            batch.insert(chunk_key.as_slice(), chunk);
        }
    }
    shared.live("write a group's state to", |writer| writer.fill(batch))
}

fn sweep(shared: &Shared, group: u32, generation: u32) -> Result<(), StateError> {
    while shared.live("remove old state from", |writer| writer.sweep(group, generation))? {}
    Ok(())
}
