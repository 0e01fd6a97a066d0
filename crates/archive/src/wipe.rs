//! Erases the bodies of records, so that they cannot be recovered from the disk.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use crate::archive::Archive;
use crate::damage::Damage;
use crate::disk::{File, is_zero};
use crate::filler::Runs;
use crate::index::stored::Stored;
use crate::index::{IndexEntry, OwnerRange};
use crate::record::{HEAD_BYTES, WIPED, WIPED_AT};
use crate::segment::{ArchiveSegment, Index};
use crate::shared::writing;
use crate::{ArchiveReader, Position, Record, RecordQuery, names, page};

/// How many records one call of `wipe_slice` handles. A call takes a few milliseconds.
const SLICE_RECORDS: usize = 2048;

/// The minimum gain for which a wipe replaces adjacent records with a placeholder (`Filler`). The replacement is costly, because
/// it reindexes the whole segment. The gain must also be at least 1/64 of the segment.
const GAIN_BYTES_MIN: u64 = 64 * 1024;

/// The progress of wiping the records of one owner, that is, one room or account.
#[derive(Debug)]
pub struct OwnerWipe {
    owner: u64,
    /// The records from here on stay.
    before: Position,
    /// The segments still to be wiped, each identified by its first log index. A segment takes two passes over the owner's
    /// records. Pass 1 replaces runs of adjacent records with placeholders (`Filler`). Pass 2 zeroes the bodies of the rest.
    segments: VecDeque<u64>,
    /// The last record handled in the current pass over a segment; `None` at the start of a pass.
    after: Option<Position>,
    /// A wipe makes two passes over each segment. The first collects runs of adjacent records here; in the second this is `None`.
    ///
    /// The `u64` is the value of `Archive::layout` when the pass began. A new layout invalidates the offsets and restarts the
    /// pass.
    runs: Option<(Runs, u64)>,
    wiped: u64,
}

/// The records to wipe in one segment.
struct Located {
    segment: Arc<ArchiveSegment>,
    entries: Vec<IndexEntry>,
    /// The same records, with their owners.
    ranges: Vec<OwnerRange>,
}

impl Archive {
    /// Overwrites a record's body with zeros, and syncs. Returns false if there is no such record.
    ///
    /// The call is idempotent. Repeat it after a restart, and after adopting another replica's copy of the record's segment.
    pub fn wipe(&mut self, owner: u64, index: u64, part: u32) -> io::Result<bool> {
        Ok(self.wipe_all(&[(owner, index, part)])? == 1)
    }

    /// Like `wipe`, for many records given as `(owner, index, part)`. It syncs per segment, not per record. Returns how many of
    /// the records exist.
    pub fn wipe_all(&mut self, records: &[(u64, u64, u32)]) -> io::Result<usize> {
        let mut found: BTreeMap<u64, Located> = BTreeMap::new();
        for &(owner, index, part) in records {
            let position = (index, part);
            let Some((segment, entry)) = self.reader().read(|view| page::locate(view, owner, position))? else { continue };

            let located = found.entry(segment.first).or_insert(Located { segment, entries: Vec::new(), ranges: Vec::new() });
            located.entries.push(entry);
            located.ranges.push(OwnerRange { owner, positions: position..=position });
        }

        for Located { segment, entries, ranges } in found.values() {
            self.wipe_in(segment, entries)?;
            self.erase_parties(segment.first, ranges)?;
        }
        Ok(found.values().map(|located| located.entries.len()).sum())
    }

    /// Wipes all records of `owner` (a room or account), and frees their space. `within` must cover their log indexes. Some
    /// records keep their header and only have their body zeroed; returns the number of those.
    ///
    /// Damaged records are skipped. Repeat the call after a restart, and after adopting another replica's copy of a segment.
    pub fn wipe_owner(&mut self, owner: u64, within: RangeInclusive<u64>) -> io::Result<u64> {
        let mut wipe = self.begin_wipe(owner, within);
        while !self.wipe_slice(&mut wipe)? {}
        Ok(wipe.wiped)
    }

    /// Starts wiping the records of `owner` up to the end of `within`, and no later one. Its start only selects the segments.
    ///
    /// The wipe runs in [slices](Self::wipe_slice), so the writer can do other work too.
    pub fn begin_wipe(&self, owner: u64, within: RangeInclusive<u64>) -> OwnerWipe {
        let overlapping = self.overlapping(&within);
        let segments = overlapping.iter().filter(|segment| segment.may_have(owner)).map(|segment| segment.first).collect();
        let before = (within.end().saturating_add(1), 0);
        OwnerWipe { owner, before, segments, after: None, runs: Some((Runs::default(), self.layout)), wiped: 0 }
    }

    /// Runs one slice of a wipe. Returns true once the whole wipe is complete and on disk.
    pub fn wipe_slice(&mut self, wipe: &mut OwnerWipe) -> io::Result<bool> {
        let Some(&first) = wipe.segments.front() else { return Ok(true) };
        if wipe.runs.as_ref().is_some_and(|(_, layout)| *layout != self.layout) {
            (wipe.after, wipe.runs) = (None, Some((Runs::default(), self.layout)));
        }
        let slice = RecordQuery {
            owner: wipe.owner,
            after: wipe.after,
            before: Some(wipe.before),
            max: SLICE_RECORDS,
            ..RecordQuery::default()
        };
        let entries = entries(&self.reader(), first, &slice)?;
        let is_last = entries.len() < SLICE_RECORDS;
        wipe.after = entries.last().filter(|_| !is_last).map(IndexEntry::position);
        match (self.shared.view().by_first(first), wipe.runs.take()) {
            (Some(segment), Some((mut runs, layout))) if !entries.is_empty() || slice.after.is_some() => {
                self.passing_damage(add_heads(segment, &entries, &mut runs))?;
                let gain_min = segment.summary().map(|summary| GAIN_BYTES_MIN.max(summary.bytes / 64));
                let gain_min = gain_min.filter(|_| self.shared.damage_of(&segment.path).is_none());
                if !is_last {
                    wipe.runs = Some((runs, layout));
                } else if let Some(fillers) = gain_min.and_then(|bytes| runs.worth(bytes)) {
                    self.write_fillers(segment, &fillers)?;
                }
                return Ok(false);
            }
            (Some(segment), _) => {
                self.passing_damage(self.wipe_in(segment, &entries))?;

                if let (Some(oldest), Some(newest)) = (entries.first(), entries.last()) {
                    let positions = oldest.position()..=newest.position();
                    self.erase_parties(first, &[OwnerRange { owner: wipe.owner, positions }])?;
                }
            }
            (None, _) => {}
        }
        wipe.wiped += entries.len() as u64;
        if is_last {
            wipe.segments.pop_front();
            wipe.runs = Some((Runs::default(), self.layout));
        }
        Ok(wipe.segments.is_empty())
    }

    /// Reads the records of `owners`, yielding one `Vec` per segment. Visits only segments that overlap `within`, a range of log
    /// indexes. Skips missing and damaged records.
    pub fn records_of_owners(
        &self,
        owners: RangeInclusive<u64>,
        within: RangeInclusive<u64>,
    ) -> impl Iterator<Item = io::Result<Vec<Record>>> + use<> {
        let reader = self.reader();
        self.overlapping(&within).into_iter().map(move |segment| {
            let all = reader.read_if_whole(|view| view.by_first(segment.first).map_or(Ok(None), |segment| segment.owners()))?;
            let mut records = Vec::new();
            for (owner, _) in all.into_iter().flatten().filter(|(owner, _)| owners.contains(owner)) {
                for entry in entries(&reader, segment.first, &RecordQuery { owner, max: usize::MAX, ..RecordQuery::default() })? {
                    records.extend(reader.find(owner, entry.index, entry.part)?);
                }
            }
            Ok(records)
        })
    }

    /// Rounds a log index down to the start of a segment; 0 if all segments start later.
    pub fn segment_start(&self, index: u64) -> u64 {
        let view = self.shared.view();
        view.segments.iter().map(|segment| segment.first).rfind(|first| *first <= index).unwrap_or(0)
    }

    /// If `result` reports damage, records the damage so that the segment is fetched again, and returns `T::default()`. Passes
    /// any other result on.
    pub(crate) fn passing_damage<T: Default>(&self, result: io::Result<T>) -> io::Result<T> {
        result.or_else(|error| {
            self.shared.note(Damage::lasting(error)?);
            Ok(T::default())
        })
    }

    fn wipe_in(&self, segment: &ArchiveSegment, entries: &[IndexEntry]) -> io::Result<()> {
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
        // Sync the headers' `wiped` flags before zeroing. After a power loss, a zeroed body without the flag would look like
        // damage.
        self.overwrite(&file, &bodies, |body| file.write(&WIPED, body.offset - HEAD_BYTES as u64 + WIPED_AT))?;
        self.overwrite(&file, &bodies, |body| file.zero(body.offset, body.length))
    }

    /// Erases the parties of wiped records from the index of the segment that begins at `first`. This must follow the wipe: a
    /// query may rebuild the index at any time, and would bring back the parties of intact records.
    fn erase_parties(&self, first: u64, records: &[OwnerRange]) -> io::Result<()> {
        match self.overwrite_parties(first, records) {
            Ok(changed) => changed.map_or(Ok(()), |file| file.sync()),
            Err(error) => {
                Damage::lasting(error)?;
                self.passing_damage(self.shared.mend(first))
            }
        }
    }

    /// Returns the index file if it has changed.
    fn overwrite_parties(&self, first: u64, records: &[OwnerRange]) -> io::Result<Option<File>> {
        let _files = writing(&self.shared.files);
        let view = self.shared.view();
        let Some(segment) = view.by_first(first) else { return Ok(None) };

        match &segment.index {
            Index::Stored(stored) => stored.erase_parties(records),
            Index::Live(live) => {
                records.iter().try_for_each(|records| writing(live).erase_parties(records))?;

                // The open segment has an index file too, if a start has opened it again after it had closed.
                match Stored::open(&segment.path.with_extension(names::INDEX)) {
                    Ok(stored) => stored.erase_parties(records),
                    Err(error) => Damage::lasting(error).map(|_| None),
                }
            }
            Index::Lost { .. } => Ok(None),
        }
    }

    fn overwrite(&self, file: &File, bodies: &[Body], write: impl Fn(&Body) -> io::Result<()>) -> io::Result<()> {
        {
            let _files = writing(&self.shared.files);
            bodies.iter().try_for_each(write)?;
        }
        file.sync()
    }
}

/// Looks up `query` in one segment's index. `first` identifies the segment by its first log index. Returns no entries if the
/// segment was removed or its index entries are lost.
fn entries(reader: &ArchiveReader, first: u64, query: &RecordQuery) -> io::Result<Vec<IndexEntry>> {
    let selected = reader.read_if_whole(|view| view.by_first(first).map(|segment| segment.select(query, query.max)).transpose());
    Ok(selected?.unwrap_or_default().entries)
}

fn add_heads(segment: &ArchiveSegment, entries: &[IndexEntry], runs: &mut Runs) -> io::Result<()> {
    let file = File::open(&segment.path)?;
    for entry in entries {
        runs.add(entry.offset.into(), segment.head_of(&file, entry)?);
    }
    Ok(())
}

/// The location of a record body that is still to be wiped.
struct Body {
    offset: u64,
    length: usize,
}

fn find_body(segment: &ArchiveSegment, file: &File, entry: &IndexEntry) -> io::Result<Option<Body>> {
    let at = u64::from(entry.offset);
    let head = segment.head_of(file, entry)?;
    let body = Body { offset: at + HEAD_BYTES as u64, length: head.length as usize };
    let is_done = head.wiped && is_zero(&file.read(body.offset, body.length)?);
    Ok((!is_done).then_some(body))
}
