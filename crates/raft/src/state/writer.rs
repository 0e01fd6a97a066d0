//! Performs all writes to the state store, one at a time.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::batch::Batch;
use super::database::Database;
use super::head::{self, Head, Verified};
use super::live_bytes::LiveBytes;
use super::reader::{self, Reader};
use super::record::{First, PairLocation, encode, generation_prefix};
use super::saves::Saves;
use super::sum::Sum;
use super::{KeyChange, StateError};

/// The number of keys removed per batch when an unused copy of a group's state is deleted.
const SWEEP_KEYS: usize = 1000;

/// The database, the file that counts its writes, and a cache of its group headers.
pub(super) struct Writer {
    pub(super) database: Arc<Database>,
    pub(super) reader: Arc<Reader>,
    saves: Saves,
    /// The number of batches ever written to the state store.
    count: u64,
    heads: BTreeMap<u32, Head>,
    /// The number for the next copy of a group's state. It is higher than that of every stored copy.
    next_generation: u32,
    live: LiveBytes,
}

impl Writer {
    /// Reads the headers of all groups, and deletes unfinished and obsolete copies of their states.
    pub(super) fn new(database: Database, saves: Saves, count: u64) -> Result<Writer, StateError> {
        let mut heads = BTreeMap::new();
        for record in database.scan(head::HEAD_TAG)? {
            let (key, value) = record?;
            let (group, mut head) = Head::parse(database.path(), &key, &value)?;
            head.values = database.get(&Sum::key(group))?.and_then(|sealed| Sum::parse(group, head.hash, &sealed));
            heads.insert(group, head);
        }
        let mut marks = Vec::new();
        for mark in database.scan(head::SWEEP_TAG)? {
            let (key, value) = mark?;
            marks.push(head::parse_sweep(database.path(), &key, &value)?);
        }
        let generations = heads.values().map(|head| head.generation).chain(marks.iter().map(|(_, generation)| *generation));
        let next_generation = generations.max().map_or(1, |last| last.saturating_add(1));
        let live = LiveBytes::beside(database.path());
        let database = Arc::new(database);
        let reader = Arc::new(Reader::new(database.clone(), &heads));

        let mut writer = Writer { database, reader, saves, count, heads, next_generation, live };
        for (group, generation) in marks {
            if writer.is_current(group, generation) {
                return Err(writer.damaged(&format!("group {group}: its current state is marked for deletion")));
            }
            while writer.sweep(group, generation)? {}
        }
        writer.sync()?;
        Ok(writer)
    }

    pub(super) fn head(&self, group: u32) -> Option<&Head> {
        self.heads.get(&group)
    }

    pub(super) fn heads(&self) -> &BTreeMap<u32, Head> {
        &self.heads
    }

    /// The size of all groups' records; `None` until each group is loaded.
    pub(super) fn live_bytes(&self) -> Option<u64> {
        self.heads.values().map(|head| head.bytes).sum()
    }

    /// Completes the group's header with what its load has counted.
    pub(super) fn set_loaded(&mut self, group: u32, bytes: u64, values: Sum) {
        if let Some(head) = self.heads.get_mut(&group) {
            head.bytes = Some(bytes);
            head.values = Some(values);
        }
        self.note_live_bytes();
    }

    pub(super) fn set_verified(&mut self, group: u32, verified: Verified) {
        self.heads.entry(group).and_modify(|head| head.verified = verified);
    }

    /// Stores the sums that a load had to count, because an idle group writes no checkpoint. Sled skips unchanged ones.
    /// They need no sync: losing one only slows a start.
    pub(super) fn store_sums(&self) -> Result<(), StateError> {
        for (&group, head) in &self.heads {
            if let Some(values) = &head.values {
                self.database.insert(&Sum::key(group), &values.encode(group, head.hash))?;
            }
        }
        self.database.flush()
    }

    fn note_live_bytes(&mut self) {
        if let Some(bytes) = self.live_bytes() {
            self.live.note(bytes);
        }
    }

    /// Reads and verifies the value of one key.
    pub(super) fn read(&self, group: u32, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        let Some(head) = self.head(group) else { return Ok(None) };
        reader::read(&self.database, PairLocation::of(group, head.generation, key))
    }

    /// Writes a checkpoint as one batch, without syncing it.
    pub(super) fn save(&mut self, group: u32, index: u64, note: Bytes, changes: Vec<KeyChange>) -> Result<(), StateError> {
        let mut head = match self.heads.get(&group) {
            Some(head) => head.clone(),
            None => Head::empty(self.new_generation()),
        };
        (head.index, head.note) = (index, note);

        // If a key changes twice, only the last change counts. In the order of the ids, the lookups read each page once.
        let mut ordered = BTreeMap::new();
        for change in changes {
            ordered.insert(PairLocation::of(group, head.generation, &change.0), change);
        }

        let mut batch = Batch::default();
        for (place, (key, value)) in ordered {
            self.change(&mut batch, place, &mut head, &key, value.as_deref())?;
        }
        self.write_head(batch, group, head)
    }

    /// Adds pairs to the new copy of the group's state that `begin` started. A duplicate key is an error.
    pub(super) fn fill(&mut self, pairs: Batch) -> Result<(), StateError> {
        let had_key = self.write(pairs)?;
        if had_key { Err(StateError::refused("it has a duplicate key")) } else { Ok(()) }
    }

    /// Starts a new copy of the group's state, and returns the copy's number. The next startup deletes the copy unless `switch`
    /// has made it current.
    pub(super) fn begin(&mut self, group: u32) -> Result<u32, StateError> {
        let generation = self.new_generation();
        let mut batch = Batch::default();
        mark(&mut batch, group, generation);
        self.write(batch)?;
        Ok(generation)
    }

    /// Switches the group to a new copy of its state, described by `head`. Marks the old copy for deletion and returns its
    /// number. Returns `None` if there was no old copy.
    pub(super) fn switch(&mut self, group: u32, head: Head) -> Result<Option<u32>, StateError> {
        debug_assert!(!self.is_current(group, head.generation), "the switch would mark the new state for deletion");

        let mut batch = Batch::default();
        batch.remove(head::sweep_key(group, head.generation));
        let old = self.heads.get(&group).map(|old| old.generation);
        if let Some(old) = old {
            mark(&mut batch, group, old);
        }
        self.write_head(batch, group, head)?;
        Ok(old)
    }

    /// Removes a group's header, and marks the group's records for deletion. Returns the number to pass to `sweep`, or `None` if
    /// the group had no header.
    pub(super) fn forget(&mut self, group: u32) -> Result<Option<u32>, StateError> {
        let Some(old) = self.heads.remove(&group) else { return Ok(None) };
        self.reader.forget(group);

        let mut batch = Batch::default();
        batch.remove(Head::key(group));
        batch.remove(Sum::key(group));
        mark(&mut batch, group, old.generation);
        self.write(batch)?;
        self.note_live_bytes();
        Ok(Some(old.generation))
    }

    /// Deletes one batch of records from an unused copy of a group's state, and returns true. If no records are left, removes the
    /// copy's deletion marker and returns false.
    pub(super) fn sweep(&mut self, group: u32, generation: u32) -> Result<bool, StateError> {
        debug_assert!(!self.is_current(group, generation), "the sweep would delete the current state");

        let mut batch = Batch::default();
        let mut found = 0;
        for record in self.database.scan(&generation_prefix(group, generation))?.take(SWEEP_KEYS) {
            batch.remove(record?.0);
            found += 1;
        }
        if found == 0 {
            batch.remove(head::sweep_key(group, generation));
        }
        self.write(batch)?;
        Ok(found > 0)
    }

    /// Syncs the database. Then stores the number of writes in the file `state.saves`, and syncs that too.
    pub(super) fn sync(&self) -> Result<(), StateError> {
        self.database.sync()?;
        self.saves.write(self.count)
    }

    /// Adds the write or deletion of one key to the batch, and updates the record count and state hash in `head`.
    fn change(
        &self,
        batch: &mut Batch,
        place: PairLocation,
        head: &mut Head,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), StateError> {
        let old = self.first(place)?;
        let new = value.map(|value| (First::of(key, value), value));
        if let (Some(old), Some((first, _))) = (&old, &new)
            && old.digest == first.digest
        {
            return Ok(());
        }

        let mut chunks = 0;
        if let Some((first, value)) = new {
            for (key, chunk) in encode(place, first.digest, key, value) {
                batch.insert(key.as_slice(), chunk);
            }
            chunks = first.chunks();
            head.add(key, first.sum());
        }

        if let Some(old) = &old {
            if head.count == 0 {
                return Err(self.damaged("a group has more pairs than its header lists"));
            }
            (chunks..old.chunks()).for_each(|number| batch.remove(place.chunk_key(number).as_slice()));
            head.subtract(key, old.sum());
        }
        Ok(())
    }

    fn first(&self, place: PairLocation) -> Result<Option<First>, StateError> {
        let key = place.chunk_key(0);
        let Some(chunk) = self.database.get(&key)? else { return Ok(None) };
        First::parse(&key, &chunk).map(|(first, _)| Some(first)).map_err(|reason| self.damaged(&reason))
    }

    fn damaged(&self, reason: &str) -> StateError {
        StateError::damaged(self.database.path(), reason)
    }

    fn is_current(&self, group: u32, generation: u32) -> bool {
        self.head(group).is_some_and(|head| head.generation == generation)
    }

    fn new_generation(&mut self) -> u32 {
        let generation = self.next_generation;
        self.next_generation = generation.saturating_add(1);
        generation
    }

    fn write_head(&mut self, mut batch: Batch, group: u32, head: Head) -> Result<(), StateError> {
        batch.insert(Head::key(group), head.encode(group));
        if let Some(values) = &head.values {
            batch.insert(Sum::key(group), values.encode(group, head.hash));
        }

        self.write(batch)?;
        self.reader.set_generation(group, head.generation);
        self.heads.insert(group, head);
        self.note_live_bytes();
        Ok(())
    }

    /// Returns whether the database had any key of the batch.
    fn write(&mut self, batch: Batch) -> Result<bool, StateError> {
        self.count += 1;
        self.database.write(&batch, self.count)
    }
}

fn mark(batch: &mut Batch, group: u32, generation: u32) {
    let key = head::sweep_key(group, generation);
    let value = super::record::seal(&key, &[]);
    batch.insert(key, value);
}
