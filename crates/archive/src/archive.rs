//! The writer.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, RwLock};

use crate::disk::{self, File};
use crate::index::live::Live;
use crate::index::stored::Stored;
use crate::reader::Reader;
use crate::record::{BODY_BYTES_MAX, Head};
use crate::segment::{Index, Segment};
use crate::segment_file::{HEADER_BYTES, header};
use crate::shared::{Shared, reading};
use crate::synced::Synced;
use crate::{Damage, Position, Record, names};

/// In bytes. Large enough that a busy day has few files, small enough to fetch one again in a second or two.
pub const SEGMENT_BYTES_MAX: u64 = 32 << 20;

pub(crate) const DAY_MS: u64 = 86_400_000;

/// A segment has the records of one day. Only whole segments are forgotten, so those of a quiet shard must end, too.
pub(crate) fn day_of(time_ms: u64) -> u64 {
    time_ms / DAY_MS
}

/// All segments of one shard. There is one writer for a directory.
#[derive(Debug)]
pub struct Archive {
    pub(crate) dir: PathBuf,
    pub(crate) segment_bytes_max: u64,
    pub(crate) shared: Arc<Shared>,
    pub(crate) tail: Option<Tail>,
    pub(crate) last: Option<Position>,
    /// The mark on disk.
    pub(crate) synced: Synced,
    /// Whether a change of the files failed half way. The next start finishes it, and until then nothing may be appended.
    pub(crate) is_unfinished: bool,
    /// Grows whenever the offset of a record may have become invalid.
    pub(crate) layout: u64,
}

/// The segment to which records are appended.
#[derive(Debug)]
pub(crate) struct Tail {
    pub segment: Arc<Segment>,
    pub file: File,
    /// Where the next record begins.
    pub bytes: u64,
    pub day: u64,
}

impl Archive {
    /// Opens the directory, or makes it. Cuts off what a crash left of records that were not synced. Damage is not fatal:
    /// [`damaged`](Self::damaged) names it. Fails if a newer version of this program wrote here, and then changes nothing.
    pub fn open(dir: &Path) -> io::Result<Self> {
        Self::open_with(dir, SEGMENT_BYTES_MAX)
    }

    /// The position of the last record, None if there was none. It stays when the record is forgotten.
    pub fn last(&self) -> Option<(u64, u32)> {
        self.last
    }

    /// Appends the record, unless the archive has it: after a start, the log repeats entries. Does not sync.
    ///
    /// After an error, open the archive again.
    pub fn append(&mut self, record: &Record) -> io::Result<()> {
        if record.body.len() > BODY_BYTES_MAX {
            let what =
                format!("the body of record {} has {} bytes; the limit is {BODY_BYTES_MAX}", record.index, record.body.len());
            return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
        }
        self.write(&Head::of(record), &record.body)
    }

    /// Appends a record with the body as it is in the file, which is zeros if it was wiped.
    pub(crate) fn write(&mut self, head: &Head, body: &[u8]) -> io::Result<()> {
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

    /// Whether this record has to begin another segment.
    fn ends_before(&self, head: &Head) -> bool {
        let (Some(tail), Some(last)) = (&self.tail, self.last) else { return false };
        let is_full = tail.bytes + head.whole_bytes() > self.segment_bytes_max;
        // Segments with the same first record have the same bytes on all replicas, so none has a gap.
        let is_behind_gap = self.missing().is_some_and(|missing| last.0 < missing && missing < head.index);
        // All records of an entry are in one segment, so that no two segments have the same name.
        last.0 < head.index && (is_full || is_behind_gap || day_of(head.time_ms) != tail.day)
    }

    fn begin(&mut self, head: &Head, body: &[u8]) -> io::Result<()> {
        let path = names::path(&self.dir, head.index, names::SEGMENT);
        let file = File::create(&path)?;
        file.write(&header(head.index), 0)?;
        let segment = Arc::new(Segment { first: head.index, path, index: Index::Live(RwLock::new(Live::new())) });
        let mut tail = Tail { segment: Arc::clone(&segment), file, bytes: HEADER_BYTES as u64, day: day_of(head.time_ms) };
        tail.append(head, body)?;
        self.tail = Some(tail);
        self.shared.change_view(|view| view.segments.push(segment));
        Ok(())
    }

    /// Syncs the segment and writes its index. Only then the next one may begin: a segment with a successor is whole.
    fn close(&mut self) -> io::Result<()> {
        let Some(tail) = self.tail.take() else { return Ok(()) };
        tail.file.sync()?;
        let Segment { first, path, index } = &*tail.segment;
        let index = match index {
            Index::Live(live) => Index::Stored(Stored::write(&path.with_extension(names::INDEX), &reading(live))?),
            Index::Stored(stored) => Index::Stored(stored.clone()),
            Index::Lost { damage, .. } => Index::Lost { damage: damage.clone(), last: self.last.map_or(0, |last| last.0) },
        };
        disk::sync_dir(&self.dir)?;
        self.shared.change_view(|view| view.replace(Segment { first: *first, path: path.clone(), index }));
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

    /// What other threads use to read meanwhile.
    pub fn reader(&self) -> Reader {
        Reader { shared: Arc::clone(&self.shared) }
    }

    /// All damage that was met since the archive was opened, and that is still there.
    pub fn damaged(&self) -> Vec<Damage> {
        self.shared.damaged()
    }
}

impl Tail {
    fn append(&mut self, head: &Head, body: &[u8]) -> io::Result<()> {
        if self.bytes > u64::from(u32::MAX) {
            let what = format!("the records of index {} exceed the maximum segment size", head.index);
            return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
        }
        let head_bytes = head.write(self.segment.first, self.bytes);
        self.file.write(&[&head_bytes[..], body].concat(), self.bytes)?;
        self.segment.add(self.bytes, head, &head_bytes);
        self.bytes += head.whole_bytes();
        Ok(())
    }
}
