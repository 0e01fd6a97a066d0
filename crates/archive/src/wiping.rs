//! Bodies that nobody may read any more.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::File;
use crate::index::Entry;
use crate::record::{HEAD_BYTES, Head, WIPED, WIPED_AT};
use crate::segment::Segment;
use crate::shared::writing;
use crate::{Query, Reader, Record, page};

impl Archive {
    /// Overwrites the body of a record with zeros. When this returns, they are on disk. False if there is no such record. Wiping
    /// again does nothing, so repeat it after a start, and after adopting a segment that holds the record.
    pub fn wipe(&mut self, owner: u64, index: u64, part: u32) -> io::Result<bool> {
        Ok(self.wipe_all(&[(owner, index, part)])? == 1)
    }

    /// The same for many records, each with its owner, index and part. The disk is waited for once for each of their segments. Gives the number of those that
    /// there are.
    pub fn wipe_all(&mut self, records: &[(u64, u64, u32)]) -> io::Result<usize> {
        let mut found: BTreeMap<u64, (Arc<Segment>, Vec<Entry>)> = BTreeMap::new();
        for (owner, index, part) in records {
            if let Some((segment, entry)) = self.reader().read(|view| page::locate(view, *owner, (*index, *part)))? {
                found.entry(segment.first).or_insert_with(|| (segment, Vec::new())).1.push(entry);
            }
        }
        found.values().try_for_each(|(segment, entries)| self.wipe_in(segment, entries))?;
        Ok(found.values().map(|(_, entries)| entries.len()).sum())
    }

    /// Wipes all records of an owner that has none outside of these indexes, and gives their number. Damage is passed over, so
    /// repeat it as [`wipe`](Self::wipe).
    pub fn wipe_owner(&mut self, owner: u64, within: RangeInclusive<u64>) -> io::Result<u64> {
        let mut count = 0;
        for segment in self.segments_within(within) {
            let entries = entries(&self.reader(), &segment, owner)?;
            self.passing_damage(self.wipe_in(&segment, &entries))?;
            count += entries.len() as u64;
        }
        Ok(count)
    }

    /// The records of these owners, one segment at a time, in the segments that have any of these indexes. Gaps and damage are
    /// passed over.
    pub fn records_of_owners(
        &self,
        owners: RangeInclusive<u64>,
        within: RangeInclusive<u64>,
    ) -> impl Iterator<Item = io::Result<Vec<Record>>> + use<> {
        let reader = self.reader();
        self.segments_within(within).into_iter().map(move |segment| {
            let all = reader.read_if_whole(|view| view.by_first(segment.first).map_or(Ok(None), |segment| segment.owners()))?;
            let mut records = Vec::new();
            for (owner, _) in all.into_iter().flatten().filter(|(owner, _)| owners.contains(owner)) {
                for entry in entries(&reader, &segment, owner)? {
                    records.extend(reader.find(owner, entry.index, entry.part)?);
                }
            }
            Ok(records)
        })
    }

    fn segments_within(&self, indexes: RangeInclusive<u64>) -> Vec<Arc<Segment>> {
        let overlaps = |segment: &&Arc<Segment>| segment.first <= *indexes.end() && segment.last().0 >= *indexes.start();
        self.shared.view().segments.iter().filter(overlaps).cloned().collect()
    }

    /// Damage is noted, so that the segment is fetched again. Other failures stay errors.
    fn passing_damage<T: Default>(&self, result: io::Result<T>) -> io::Result<T> {
        result.or_else(|error| {
            self.shared.note(Damage::lasting(error)?);
            Ok(T::default())
        })
    }

    fn wipe_in(&self, segment: &Segment, entries: &[Entry]) -> io::Result<()> {
        if entries.is_empty() {
            return Ok(());
        }
        let file = File::open_to_write(&segment.path)?;
        let mut bodies = Vec::new();
        for entry in entries {
            bodies.extend(self.passing_damage(find_body(segment, &file, entry))?);
        }
        if bodies.is_empty() {
            return Ok(());
        }
        // The marks come first, or a power loss in between would look like damage.
        self.overwrite(&file, bodies.iter().map(|body| (body.offset - HEAD_BYTES as u64 + WIPED_AT, WIPED.to_vec())))?;
        self.overwrite(&file, bodies.iter().map(|body| (body.offset, vec![0; body.length])))
    }

    fn overwrite(&self, file: &File, mut writes: impl Iterator<Item = (u64, Vec<u8>)>) -> io::Result<()> {
        {
            let _files = writing(&self.shared.files);
            writes.try_for_each(|(offset, bytes)| file.write(&bytes, offset))?;
        }
        file.sync()
    }
}

/// The entries of an owner in one segment; none if its index is lost.
fn entries(reader: &Reader, segment: &Segment, owner: u64) -> io::Result<Vec<Entry>> {
    let all = Query { owner, max: usize::MAX, ..Query::default() };
    let selected =
        reader.read_if_whole(|view| view.by_first(segment.first).map(|segment| segment.select(&all, all.max)).transpose());
    Ok(selected?.unwrap_or_default().entries)
}

/// A body that is still to be wiped.
struct Body {
    offset: u64,
    length: usize,
}

fn find_body(segment: &Segment, file: &File, entry: &Entry) -> io::Result<Option<Body>> {
    let at = u64::from(entry.offset);
    let head = Head::read(&file.read(at, HEAD_BYTES)?, segment.first, at);
    let head = head.map_err(|what| Damage::new(&segment.path, at, what))?;
    let body = Body { offset: at + HEAD_BYTES as u64, length: head.length as usize };
    let is_done = head.wiped && file.read(body.offset, body.length)?.iter().all(|byte| *byte == 0);
    Ok((!is_done).then_some(body))
}
