//! The archive's writer: appends records, closes full segments, and syncs.

use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Arc, RwLock};

use crate::disk::{self, File};
use crate::imported::{IMPORTED, SEGMENT_FRACTION};
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::party::{PartyNames, no_names};
use crate::reader::ArchiveReader;
use crate::record::{BODY_BYTES_MAX, HEAD_BYTES, RecordHeader};
use crate::segment::{ArchiveSegment, Index};
use crate::segment_file::{HEADER_BYTES, header};
use crate::shared::{SharedArchive, reading};
use crate::sync_mark::Synced;
use crate::{Damage, Position, Record, SegmentInfo, names};

/// The size limit of a segment. It is large enough that a busy day needs few files, and small enough that a replica fetches a
/// segment in a second or two.
pub const SEGMENT_BYTES_MAX: u64 = 32 << 20;

/// Records are written once they have this size together. A larger write saves nothing more.
const WRITE_BYTES: usize = 64 * 1024;

pub(crate) const DAY_MS: u64 = 86_400_000;

/// The day of a timestamp, counted from 1970. Each day starts a new segment, because expiry deletes only whole segments. A quiet
/// shard fills a segment slowly, and would otherwise keep expired records for a long time.
pub(crate) fn day_of(time_ms: u64) -> u64 {
    time_ms / DAY_MS
}

/// The writer of one shard's segments. A directory must have only one writer.
#[derive(Debug)]
pub struct Archive {
    pub(crate) dir: PathBuf,
    pub(crate) segment_bytes_max: u64,
    pub(crate) shared: Arc<SharedArchive>,
    pub(crate) tail: Option<Tail>,
    pub(crate) last: Option<Position>,
    /// What was last written to the file `synced`: the list of segments, and the synced length of the open one.
    pub(crate) synced: Synced,
    /// Whether installing a segment from another replica failed halfway. Appends and syncs then fail until a restart completes
    /// the installation.
    pub(crate) is_unfinished: bool,
    /// A counter that increases whenever records may have moved in the files. An increase invalidates all offsets read before it.
    pub(crate) layout: u64,
}

/// The segment to which records are appended.
#[derive(Debug)]
pub(crate) struct Tail {
    pub segment: Arc<ArchiveSegment>,
    pub file: File,
    /// The segment's length, which is the offset at which the next record is written.
    pub bytes: u64,
    /// The day of the newest record.
    pub day: u64,
    pub unwritten: Unwritten,
}

/// The records that wait for one write, each with its offset. There are none between two calls to the archive.
#[derive(Debug, Default)]
pub(crate) struct Unwritten {
    bytes: Vec<u8>,
    heads: Vec<(u64, RecordHeader, [u8; HEAD_BYTES])>,
}

impl Archive {
    /// Opens or creates the directory, and truncates any torn tail that a crash left. Damage is not fatal:
    /// [`damaged`](Self::damaged) reports it. Fails without changing anything if a newer version of this program wrote the files.
    pub fn open(dir: &Path) -> io::Result<Self> {
        Self::open_with_parties(dir, no_names)
    }

    /// The same for an archive that queries filter by [party](crate::RecordQuery::party). The indexes that [`open`](Self::open)
    /// writes let such a query read every record, until [`verify`](Self::verify) rebuilds them here.
    pub fn open_with_parties(dir: &Path, party_names: PartyNames) -> io::Result<Self> {
        Self::open_sized(dir, SEGMENT_BYTES_MAX, party_names)
    }

    /// The `(index, part)` of the last appended record, even if that record has expired since. `None` if no record was ever
    /// appended.
    pub fn last(&self) -> Option<(u64, u32)> {
        self.last
    }

    /// Appends the record without syncing. Ignores the record unless its `(index, part)` is greater than that of the last one.
    /// Such duplicates occur when a restart replays the Raft log.
    ///
    /// After an error, open the archive again.
    pub fn append(&mut self, record: &Record) -> io::Result<()> {
        self.append_all(std::slice::from_ref(record))
    }

    /// Like [`append`](Self::append) for each record, with fewer system calls.
    pub fn append_all(&mut self, records: &[Record]) -> io::Result<()> {
        if let Some(record) = records.iter().find(|record| record.body.len() > BODY_BYTES_MAX) {
            let what =
                format!("the body of record {} has {} bytes; the limit is {BODY_BYTES_MAX}", record.index, record.body.len());
            return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
        }
        records.iter().try_for_each(|record| self.buffer(&RecordHeader::of(record), &record.body))?;
        self.tail.as_mut().map_or(Ok(()), Tail::flush)
    }

    /// Appends a record, given as the header and body that go to disk. If the record is wiped, `body` is all zeros.
    pub(crate) fn write(&mut self, head: &RecordHeader, body: &[u8]) -> io::Result<()> {
        self.buffer(head, body)?;
        self.tail.as_mut().map_or(Ok(()), Tail::flush)
    }

    fn buffer(&mut self, head: &RecordHeader, body: &[u8]) -> io::Result<()> {
        self.check_finished()?;
        if self.last.is_some_and(|last| head.position() <= last) {
            return Ok(());
        }
        if self.ends_before(head) {
            self.close()?;
        }
        match &mut self.tail {
            Some(tail) => tail.append(head, body)?,
            None => self.begin(head, body)?,
        }
        self.last = Some(head.position());
        Ok(())
    }

    fn check_finished(&self) -> io::Result<()> {
        let what = "could not finish changing the archive; the change will be completed when the archive is next opened";
        if self.is_unfinished { Err(Damage::new(&self.dir, 0, what).into()) } else { Ok(()) }
    }

    /// Whether the open segment must be closed before the record with the header `head` is appended.
    fn ends_before(&self, head: &RecordHeader) -> bool {
        let (Some(tail), Some(last)) = (&self.tail, self.last) else { return false };
        let is_imported = head.part >= IMPORTED;
        let is_full = tail.bytes + head.whole_bytes() > self.segment_bytes_max / if is_imported { SEGMENT_FRACTION } else { 1 };
        // Imported days share a segment, or each day of each room would get a file. But they must not delay the expiry of others.
        let day = day_of(head.time_ms);
        let is_other_day = if is_imported { last.1 < IMPORTED && day > tail.day } else { day != tail.day };
        // Start a new segment after a gap in this replica's records. A segment must be identical on all replicas, so it cannot
        // contain the gap.
        let is_after_gap = self.missing().is_some_and(|missing| last.0 < missing && missing < head.index);
        // Never split the records of one log entry. A segment is named after its first log index, so a split could give two
        // segments the same name.
        last.0 < head.index && (is_full || is_after_gap || is_other_day)
    }

    fn begin(&mut self, head: &RecordHeader, body: &[u8]) -> io::Result<()> {
        let path = names::path(&self.dir, head.index, names::SEGMENT);
        let file = File::create(&path)?;
        file.write(&header(head.index), 0)?;
        let index = Index::Live(RwLock::new(Live::new(self.shared.party_names)));
        let segment = Arc::new(ArchiveSegment { first: head.index, path, index });
        let mut tail = Tail {
            segment: Arc::clone(&segment),
            file,
            bytes: HEADER_BYTES as u64,
            day: day_of(head.time_ms),
            unwritten: Unwritten::default(),
        };
        tail.append(head, body)?;
        // Readers expect a record in each segment.
        tail.flush()?;
        self.tail = Some(tail);
        self.shared.change_view(|view| view.segments.push(segment));
        Ok(())
    }

    /// Syncs the open segment and writes its index. This happens before the next segment is created, so a crash can leave only
    /// the newest segment incomplete.
    fn close(&mut self) -> io::Result<()> {
        let Some(mut tail) = self.tail.take() else { return Ok(()) };
        tail.flush()?;
        tail.file.sync()?;
        let ArchiveSegment { first, path, index } = &*tail.segment;
        let index = match index {
            Index::Live(live) => Index::Stored(Stored::write(&path.with_extension(names::INDEX), &reading(live))?),
            Index::Stored(stored) => Index::Stored(stored.clone()),
            Index::Lost { damage, .. } => Index::Lost { damage: damage.clone(), last: self.last.map_or(0, |last| last.0) },
        };
        disk::sync_dir(&self.dir)?;
        self.shared.change_view(|view| view.replace(ArchiveSegment { first: *first, path: path.clone(), index }));
        Ok(())
    }

    /// Waits until all records are on disk.
    pub fn sync(&mut self) -> io::Result<()> {
        self.check_finished()?;
        let open = self.tail.as_ref().map_or((0, 0), |tail| (tail.segment.first, tail.bytes));
        let segments = self.shared.view().segments.iter().map(|segment| segment.first).collect();
        let synced = Synced { last: self.last, open, day: self.tail.as_ref().map_or(0, |tail| tail.day), segments };
        if synced == self.synced {
            return Ok(());
        }
        if let Some(tail) = &self.tail {
            debug_assert!(tail.unwritten.heads.is_empty(), "the sync mark would cover unwritten records");
            tail.file.sync()?;
        }
        self.mark(synced)
    }

    pub(crate) fn mark(&mut self, synced: Synced) -> io::Result<()> {
        synced.write(&self.dir)?;
        self.shared.forget_damage(&Synced::path(&self.dir));
        self.synced = synced;
        Ok(())
    }

    /// A handle through which other threads can query the archive while it is written.
    pub fn reader(&self) -> ArchiveReader {
        ArchiveReader { shared: Arc::clone(&self.shared) }
    }

    /// All segments without known damage, the oldest first.
    pub fn segments(&self) -> Vec<SegmentInfo> {
        self.reader().segments()
    }

    /// All segments, the oldest first.
    pub fn all_segments(&self) -> Vec<SegmentInfo> {
        self.shared.view().segments.iter().map(|segment| self.info(segment)).collect()
    }

    pub(crate) fn info(&self, segment: &ArchiveSegment) -> SegmentInfo {
        if let Some(info) = segment.info() {
            return SegmentInfo { is_damaged: self.shared.damage_of(&segment.path).is_some(), ..info };
        }

        let tail = self.tail.as_ref().filter(|tail| tail.segment.first == segment.first);
        SegmentInfo {
            name: names::segment_name(segment.first),
            first: segment.first,
            last: self.end(segment),
            bytes: tail.map_or_else(|| disk::length(&segment.path), |tail| tail.bytes),
            closed: tail.is_none(),
            hash: [0; 32],
            is_damaged: true,
        }
    }

    /// The log index of a segment's last record; an upper bound if its index is lost.
    pub(crate) fn end(&self, segment: &ArchiveSegment) -> u64 {
        segment.last().min(self.last.unwrap_or_default()).0.max(segment.first)
    }

    /// The segments that may have records with these log indexes.
    pub(crate) fn overlapping(&self, indexes: &RangeInclusive<u64>) -> Vec<Arc<ArchiveSegment>> {
        let mut segments = self.shared.view().overlapping(indexes);
        segments.retain(|segment| self.end(segment) >= *indexes.start());
        segments
    }

    /// The unrepaired damage that was found since the archive was opened.
    pub fn damaged(&self) -> Vec<Damage> {
        self.shared.damaged()
    }
}

impl Tail {
    fn append(&mut self, head: &RecordHeader, body: &[u8]) -> io::Result<()> {
        debug_assert_eq!(body.len(), head.length as usize, "readers find the next record by this length");

        if self.bytes > u64::from(u32::MAX) {
            let what = format!("the records of index {} exceed the maximum segment size", head.index);
            return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
        }
        let head_bytes = head.write(self.segment.first, self.bytes);
        [&head_bytes[..], body].into_iter().for_each(|part| self.unwritten.bytes.extend_from_slice(part));
        self.unwritten.heads.push((self.bytes, head.clone(), head_bytes));
        self.bytes += head.whole_bytes();
        self.day = self.day.max(day_of(head.time_ms));
        if self.unwritten.bytes.len() < WRITE_BYTES { Ok(()) } else { self.flush() }
    }

    /// Readers follow the index, so it gets the records only after the file.
    fn flush(&mut self) -> io::Result<()> {
        let Unwritten { bytes, heads } = std::mem::take(&mut self.unwritten);
        let Some((start, ..)) = heads.first() else { return Ok(()) };
        debug_assert_eq!(start + bytes.len() as u64, self.bytes, "the write must end where the next record begins");

        self.file.write(&bytes, *start)?;
        for (offset, head, head_bytes) in &heads {
            let body_at = (offset - start) as usize + HEAD_BYTES;
            self.segment.add(*offset, head, head_bytes, &bytes[body_at..body_at + head.length as usize]);
        }
        Ok(())
    }
}
