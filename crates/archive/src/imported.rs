//! Records that come from another server, with their old times and their old keys.
//!
//! The `part` of such a record is a hash of its key. The index of a segment has the parts anyway, so the keys take no memory.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::Ordering;

use sha2::{Digest as _, Sha256};

use crate::index::OwnerEntries;
use crate::{ArchiveReader, Damage, Position, Record, RecordQuery};

/// The lowest `part` of an imported record. No log entry has that many records.
pub(crate) const IMPORTED: u32 = 1 << 31;

/// Imported records fill only this fraction of a segment. That bounds the memory of the open segment's index, and the time of a
/// search in one segment.
pub(crate) const SEGMENT_FRACTION: u64 = 16;

/// How many records before and after the last one found are searched first. The largest page of an archive query has as many.
pub(crate) const NEAR_RECORDS: u32 = 250;

/// The `part` of the imported record with this key. It leaves room for further records of the same log entry. An owner's
/// imported records must precede its others.
pub fn imported_part(key: &str) -> u32 {
    let hash = Sha256::digest(key);
    IMPORTED | u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]) >> 2
}

impl ArchiveReader {
    /// Visits the imported records of `owners` that have one of these `parts`, until `visit` returns true. Two keys can have one
    /// part.
    pub fn find_imported(
        &self,
        owners: &[u64],
        parts: &BTreeSet<u32>,
        mut visit: impl FnMut(&Record) -> bool,
    ) -> Result<(), Damage> {
        let mut runs = Vec::new();
        for &owner in owners {
            runs.extend(self.segments_since_import(owner)?.into_iter().map(|first| (owner, first)));
        }

        // A client that pages asks for a record near the last one.
        let near = self.shared.last_found.load(Ordering::Relaxed);
        let near_segment = runs.iter().map(|(_, first)| *first).filter(|first| *first <= near).max();
        runs.sort_by_key(|(_, first)| first.abs_diff(near_segment.unwrap_or(0)));

        let nearby = runs.iter().filter(|(_, first)| Some(*first) == near_segment).map(|run| (*run, Some(near)));
        let whole = runs.iter().map(|run| (*run, None));

        let mut visited = BTreeSet::new();
        for ((owner, first), around) in nearby.chain(whole) {
            let found = self.read(|view| {
                view.by_first(first).map(|segment| segment.with_run(owner, |run| matching(run, around, parts))).transpose()
            })?;
            for (index, part) in found.into_iter().flatten().filter(|position| visited.insert((owner, *position))) {
                if self.get(owner, index, part)?.is_some_and(|record| visit(&record)) {
                    self.shared.last_found.store(index, Ordering::Relaxed);
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// The first log index of each segment that may have imported records of `owner`.
    fn segments_since_import(&self, owner: u64) -> Result<Vec<u64>, Damage> {
        let oldest = self.page(&RecordQuery { owner, max: 1, ..RecordQuery::default() })?.records.pop();
        let Some(oldest) = oldest.filter(|oldest| oldest.part >= IMPORTED) else { return Ok(Vec::new()) };

        let view = self.shared.view();
        Ok(view.segments.iter().filter(|segment| segment.last().0 >= oldest.index).map(|segment| segment.first).collect())
    }
}

/// With the log index `around`, it reads only the [`NEAR_RECORDS`] on either side of that.
fn matching(run: &mut dyn OwnerEntries, around: Option<u64>, parts: &BTreeSet<u32>) -> io::Result<Vec<Position>> {
    let mut rows = 0..run.count_while(&|entry| entry.part >= IMPORTED)?;
    if let Some(index) = around {
        let middle = run.count_while(&|entry| entry.index < index)?;
        rows = middle.saturating_sub(NEAR_RECORDS)..middle.saturating_add(NEAR_RECORDS + 1).min(rows.end);
    }

    let mut found = Vec::new();
    for at in rows {
        let entry = run.entry(at)?;
        found.extend(parts.contains(&entry.part).then(|| entry.position()));
    }
    Ok(found)
}
