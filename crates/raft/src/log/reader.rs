//! Reading entries: from memory, or from their files.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use conclave_segments::segment::Segment;

use super::error::LogError;
use super::index::{EntryLocation, Index};
use super::op::read_entry;
use super::shared::{Shared, State};

/// Consecutive entries of a group that are also adjacent in one file, so that a single read fetches them.
pub(super) struct Run {
    pub group: u32,
    pub first: u64,
    segment: Arc<Segment>,
    places: Vec<EntryLocation>,
}

/// A part of a read: one cached entry, or adjacent entries in a file.
enum Part {
    Memory(u64, Bytes),
    File(Run),
}

/// Implements [`Log::read`](super::Log::read).
pub(super) fn read(shared: &Shared, group: u32, range: Range<u64>, bytes_max: usize) -> Result<Vec<(u64, Bytes)>, LogError> {
    let parts = find(&shared.lock(), group, range, bytes_max)?;
    let mut entries = Vec::new();
    for part in parts {
        match part {
            Part::Memory(index, entry) => entries.push((index, entry)),
            Part::File(run) => entries.extend((run.first..).zip(run.read()?)),
        }
    }

    debug_assert!(entries.is_sorted_by(|(index, _), (next, _)| index + 1 == *next), "a read skips or repeats an entry");
    Ok(entries)
}

impl Run {
    pub fn new(segment: Arc<Segment>, group: u32, first: u64, place: EntryLocation) -> Self {
        Self { group, first, segment, places: vec![place] }
    }

    /// Adds an entry to this `Run` if it directly follows the last one, in the log and in the file. Returns whether it did.
    pub fn extend(&mut self, group: u32, index: u64, place: EntryLocation) -> bool {
        let is_next = group == self.group
            && index == self.first + self.places.len() as u64
            && self.places.last().is_some_and(|last| last.joins(&place));
        if is_next {
            self.places.push(place);
        }
        is_next
    }

    /// The total size of the entries in this `Run`, including their headers.
    pub fn bytes(&self) -> usize {
        self.places.iter().map(|place| place.whole() as usize).sum()
    }

    /// Reads the entries of this run from the file, and verifies each.
    pub fn read(&self) -> Result<Vec<Bytes>, LogError> {
        let offset = self.places.first().map_or(0, |place| u64::from(place.offset));
        let mut bytes = Bytes::from(self.segment.read(offset, self.bytes())?);
        (self.first..).zip(&self.places).map(|(index, place)| self.entry(index, place, &mut bytes)).collect()
    }

    fn entry(&self, index: u64, place: &EntryLocation, bytes: &mut Bytes) -> Result<Bytes, LogError> {
        let mut whole = bytes.split_to(place.whole() as usize);
        read_entry(self.group, index, &mut whole).filter(|_| whole.is_empty()).ok_or_else(|| {
            let reason = format!("checksum mismatch in entry {index} of group {}", self.group);
            LogError::damaged(&self.segment.path, place.offset.into(), reason)
        })
    }
}

impl Index {
    /// Finds the entries of all groups whose file location satisfies `wanted`. Joins adjacent entries into `Run`s of up to about
    /// `bytes_max` bytes.
    pub fn runs(&self, bytes_max: usize, wanted: impl Fn(&EntryLocation) -> bool) -> Vec<Run> {
        let (mut runs, mut bytes) = (Vec::<Run>::new(), 0);
        for (group, stored) in &self.groups {
            for (index, place) in (stored.span.first..stored.span.next).zip(&stored.places).filter(|(_, place)| wanted(place)) {
                let Some(held) = self.segments.get(&place.segment) else { continue };
                bytes += place.whole() as usize;
                if bytes > bytes_max || !runs.last_mut().is_some_and(|run| run.extend(*group, index, *place)) {
                    bytes = place.whole() as usize;
                    runs.push(Run::new(held.segment.clone(), *group, index, *place));
                }
            }
        }
        runs
    }
}

fn find(state: &State, group: u32, range: Range<u64>, bytes_max: usize) -> Result<Vec<Part>, LogError> {
    let Some(seen) = state.groups.get(&group) else { return Ok(Vec::new()) };
    let (mut parts, mut bytes) = (Vec::new(), 0_usize);
    for index in range.start.max(seen.span.first)..range.end.min(seen.span.next) {
        let found = match seen.recent(index) {
            Some(entry) => Ok(entry),
            // Entries leave the cache only after they are written, so this one must be in a file.
            None => Err(state.index.place(group, index).ok_or(LogError::Hole { group, index, expected: seen.span.first })?),
        };
        bytes = bytes.saturating_add(found.map_or_else(|place| place.length as usize, Bytes::len));
        if bytes > bytes_max && !parts.is_empty() {
            break;
        }
        match found {
            Ok(entry) => parts.push(Part::Memory(index, entry.clone())),
            Err(place) => add(&mut parts, state, group, index, place)?,
        }
    }
    Ok(parts)
}

fn add(parts: &mut Vec<Part>, state: &State, group: u32, index: u64, place: EntryLocation) -> Result<(), LogError> {
    if let Some(Part::File(run)) = parts.last_mut()
        && run.extend(group, index, place)
    {
        return Ok(());
    }
    let held = state.index.segments.get(&place.segment).ok_or(LogError::Hole { group, index, expected: index })?;
    parts.push(Part::File(Run::new(held.segment.clone(), group, index, place)));
    Ok(())
}
