//! The union by position of the intact records in several copies of an archive. Repairs, backups and salvages all use it.
//!
//! | One copy has | Another has | The union has |
//! |---|---|---|
//! | a record | nothing, or damage | the record |
//! | a record | the filler of an eviction | the record, because each node evicts by itself |
//! | a record | the same record, wiped | the wiped record, because a wipe applies to all replicas |
//! | a record | a different record | a [`Conflict`] |

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::RangeInclusive;

use thiserror::Error;

use crate::digest::Digest;
use crate::record::{HEAD_BYTES, RecordHeader};
use crate::segment_copy::{SegmentCopy, StoredRecord};
use crate::segment_file::HEADER_BYTES;
use crate::{Position, Record};

/// Two copies have different intact records at one position. So they come from different histories of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("two copies of the archive have different records for log entry {index}")]
pub struct Conflict {
    pub index: u64,
}

/// The records of all copies that were added. It keeps them in memory, so add only a few segments at a time.
#[derive(Debug, Default)]
pub struct Merge {
    records: BTreeMap<Position, Merged>,
    conflict: Option<Conflict>,
}

#[derive(Debug, Clone)]
struct Merged {
    record: StoredRecord,
    /// The least length of the body in any copy. If `record` is longer, it is a wipe's filler, and covers the next records.
    own_length: u32,
}

impl Merge {
    pub fn add(&mut self, copy: SegmentCopy) {
        copy.records.into_iter().for_each(|record| self.add_record(record));
    }

    pub(crate) fn add_record(&mut self, record: StoredRecord) {
        self.insert(Merged { own_length: record.head.length, record });
    }

    /// Adds the records of `other` that pass `is_wanted`.
    pub(crate) fn add_from(&mut self, other: &Merge, is_wanted: impl Fn(&StoredRecord) -> bool) {
        self.conflict = self.conflict.or(other.conflict);
        for merged in other.records.values().filter(|merged| is_wanted(&merged.record)) {
            self.insert(merged.clone());
        }
    }

    fn insert(&mut self, new: Merged) {
        let known = match self.records.entry(new.record.head.position()) {
            Entry::Vacant(entry) => {
                entry.insert(new);
                return;
            }
            Entry::Occupied(entry) => entry.into_mut(),
        };

        if known.record.is_evicted() || new.record.is_evicted() {
            // Of two fillers, the shorter one has evicted less.
            let rank = |merged: &Merged| (merged.record.is_evicted(), merged.own_length);
            if rank(&new) < rank(known) {
                *known = new;
            }
        } else if is_same(&known.record, &new.record) {
            known.own_length = known.own_length.min(new.own_length);
            if new.record.head.wiped && new.record.head.length >= known.record.head.length {
                known.record = new.record;
            }
        } else {
            self.conflict.get_or_insert(Conflict { index: new.record.head.index });
        }
    }

    /// The first conflict. The record that was added first has stayed.
    pub fn conflict(&self) -> Option<Conflict> {
        self.conflict
    }

    /// Whether the records with these log indexes make a segment of exactly `bytes`. A segment of that length then lacks none.
    pub fn fills(&self, indexes: &RangeInclusive<u64>, bytes: u64) -> bool {
        let mut cover = Cover::default();
        let uncovered = self.within(indexes).filter(|merged| !cover.takes(merged));
        let records_bytes: u64 = uncovered.map(|merged| merged.record.head.whole_bytes()).sum();
        records_bytes > 0 && HEADER_BYTES as u64 + records_bytes == bytes
    }

    /// The digest of the records with these log indexes.
    pub fn digest(&self, indexes: &RangeInclusive<u64>) -> Digest {
        Digest::of(self.within(indexes).map(|merged| &merged.record))
    }

    fn within(&self, indexes: &RangeInclusive<u64>) -> impl Iterator<Item = &Merged> {
        self.records.values().filter(|merged| indexes.contains(&merged.record.head.index))
    }

    /// Removes the records before the log index `end`, and returns them in order, without the fillers of evictions.
    pub fn take_before(&mut self, end: u64) -> Vec<Record> {
        let later = self.records.split_off(&(end, 0));
        let taken = Merge { records: std::mem::replace(&mut self.records, later), conflict: None };
        let records = taken.into_segment().into_iter().filter(|record| !record.is_evicted());
        records.map(|record| record.head.with(record.body)).collect()
    }

    /// The records as one segment would hold them. The first and the last position always stay, because they give its range.
    pub(crate) fn into_segment(mut self) -> Vec<StoredRecord> {
        let last = self.records.pop_last().map(|(_, merged)| merged.record);
        let mut cover = Cover::default();
        let uncovered = self.records.into_values().filter(|merged| !cover.takes(merged));
        uncovered.map(|merged| merged.record).chain(last).collect()
    }
}

/// A wipe changes only the flag and the body, and a filler also the length.
fn is_same(one: &StoredRecord, other: &StoredRecord) -> bool {
    let lasting = |head: &RecordHeader| RecordHeader { wiped: false, length: 0, ..head.clone() };
    let is_wiped = one.head.wiped || other.head.wiped;
    lasting(&one.head) == lasting(&other.head) && (is_wiped || one.body == other.body)
}

/// Finds the records that a wipe's filler has replaced in another copy. Such a filler means that all records of its owner are
/// wiped, so no other owner's record may count as covered.
#[derive(Default)]
struct Cover {
    owner: u64,
    bytes_left: u64,
}

impl Cover {
    /// Whether the last filler covers this record. Call it for each record in order.
    fn takes(&mut self, merged: &Merged) -> bool {
        let head = &merged.record.head;
        let is_covered = head.owner == self.owner && head.whole_bytes() <= self.bytes_left;
        if is_covered {
            self.bytes_left -= HEAD_BYTES as u64 + u64::from(merged.own_length);
        } else {
            *self = Cover { owner: head.owner, bytes_left: u64::from(head.length - merged.own_length) };
        }
        is_covered
    }
}
