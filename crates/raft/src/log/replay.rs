//! Reads and verifies a whole log without changing it.

use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use conclave_segments::frame::{self, Binding, DiskFrame, FrameKind, HEAD_BYTES};
use conclave_segments::segment::{self, HEADER_BYTES, Header, Segment};

use super::LogSettings;
use super::error::LogError;
use super::index::Index;
use super::op::{self, Op};

/// Reads the log from disk and accumulates the result. After a corruption error, it still holds everything read up to that point.
pub(super) struct Replay<'a> {
    settings: &'a LogSettings,
    pub index: Index,
    /// The expected number of the next segment frame; `None` until one has been read.
    pub next_frame: Option<u64>,
}

/// The position at which an undamaged log ends, and at which writing continues.
#[derive(Debug)]
pub(super) struct Tail {
    pub segment: Arc<Segment>,
    /// The offset for the next write.
    pub end: u64,
    /// The offset at which the segment's trailing zeros begin. The bytes from `end` up to this offset are the log's end marker, a
    /// torn write, or both.
    pub rubbish_end: u64,
    pub next_frame: u64,
    /// The number of a leftover, unused segment, if any. The process created it, but stopped before closing the previous segment.
    pub unused: Option<u64>,
}

/// A segment with its whole content in memory.
pub(super) struct Loaded {
    pub bytes: Bytes,
    pub segment: Arc<Segment>,
    pub binding: Binding,
}

/// How a segment ends.
enum End {
    Last,
    Open { end: usize, content_end: usize },
}

impl<'a> Replay<'a> {
    pub fn new(settings: &'a LogSettings) -> Self {
        Self { settings, index: Index::default(), next_frame: None }
    }

    pub fn all(&mut self) -> Result<Tail, LogError> {
        let dir = &self.settings.dir;
        let numbers = segment::list(dir)?;
        let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else {
            return Err(LogError::damaged(dir, 0, "this directory contains no log segments"));
        };
        if let Some((_, missing)) = numbers.iter().zip(*first..).find(|(number, expected)| *number != expected) {
            let reason = "this segment is missing, but earlier and later segments exist";
            return Err(LogError::damaged(&segment::path(dir, missing), 0, reason));
        }
        for number in *first..=*last {
            let loaded = Loaded::load(self.settings, number)?;
            match self.segment(&loaded)? {
                End::Last if number == *last => {
                    let missing = segment::path(dir, number + 1);
                    return Err(LogError::damaged(&missing, 0, "this segment is missing, but the previous segment refers to it"));
                }
                End::Last => {}
                End::Open { end, content_end } => return self.tail(&loaded, end, content_end, *last),
            }
        }
        unreachable!("the last segment ends in one way or the other");
    }

    /// Handles a segment that does not end with `FrameKind::Last`. That is valid only for the final segment, or if just one
    /// unused segment follows.
    fn tail(&self, loaded: &Loaded, end: usize, content_end: usize, last: u64) -> Result<Tail, LogError> {
        if end + HEAD_BYTES > loaded.bytes.len() {
            return Err(loaded.damaged(end, "the segment has no room for its end marker"));
        }

        let number = loaded.segment.number;
        let unused = match last - number {
            0 => None,
            1 if self.is_unused(number + 1)? => Some(last),
            _ => return Err(loaded.damaged(end, "the last frame is missing, but later segments exist")),
        };
        let (end, rubbish_end, next_frame) = (end as u64, content_end.max(end) as u64, self.next_frame.unwrap_or(1));
        Ok(Tail { segment: loaded.segment.clone(), end, rubbish_end, next_frame, unused })
    }

    /// Whether segment `number` was created but never used. Such a segment holds only its `Start` disk frame. That frame must
    /// continue the previous segment's frame numbering.
    fn is_unused(&self, number: u64) -> Result<bool, LogError> {
        let loaded = Loaded::load(self.settings, number)?;
        let first = frame::read(&loaded.bytes, HEADER_BYTES, &loaded.binding);
        Ok(first.is_some_and(|first| {
            let follows = self.next_frame.is_some_and(|next| first.number == next + 1);
            follows && frame::content_end(&loaded.bytes) <= first.end
        }))
    }

    fn segment(&mut self, loaded: &Loaded) -> Result<End, LogError> {
        self.index.add_segment(loaded.segment.clone());
        let mut at = self.start(loaded)?;
        while let Some(frame) = frame::read(&loaded.bytes, at, &loaded.binding) {
            self.check_number(loaded, at, &frame)?;
            match frame.kind {
                FrameKind::Start => return Err(loaded.damaged(at, "unexpected start frame in the middle of a segment")),
                FrameKind::Changes => self.apply(loaded, &loaded.ops(&frame)?, at)?,
                FrameKind::Last => return self.last(loaded, frame.end),
                FrameKind::Unknown => return Err(loaded.unknown_type_error(at, "frame")),
                FrameKind::Seal => return self.open_end(loaded, at, frame.end),
            }
            at = frame.end;
            self.next_frame = Some(frame.number + 1);
        }
        self.open_end(loaded, at, at)
    }

    /// Reads a segment's `Start` disk frame, and returns the offset after it. In the oldest segment, `Start` initialises
    /// `self.index`. In later segments, it must match what the replay has put into `self.index` so far.
    fn start(&mut self, loaded: &Loaded) -> Result<usize, LogError> {
        let frame = frame::read(&loaded.bytes, HEADER_BYTES, &loaded.binding);
        let frame = frame.ok_or_else(|| loaded.damaged(HEADER_BYTES, "the first frame is invalid"))?;
        if frame.kind == FrameKind::Unknown {
            return Err(loaded.unknown_type_error(HEADER_BYTES, "frame"));
        }
        let ops = loaded.ops(&frame)?;
        if self.next_frame.is_none() {
            self.apply(loaded, &ops, HEADER_BYTES)?;
        } else {
            self.check_number(loaded, HEADER_BYTES, &frame)?;
            if !ops.iter().map(|(_, op)| op).eq(&self.index.start()) {
                return Err(loaded.damaged(HEADER_BYTES, "the first frame is inconsistent with the earlier segments"));
            }
        }
        self.next_frame = Some(frame.number + 1);
        Ok(frame.end)
    }

    fn apply(&mut self, loaded: &Loaded, ops: &[(u32, Op)], frame: usize) -> Result<(), LogError> {
        for (offset, op) in ops {
            let applied = self.index.apply(op, loaded.segment.number, *offset);
            applied.map_err(|gap| loaded.damaged(frame, format!("group {}: {gap}", op.group())))?;
        }
        Ok(())
    }

    fn check_number(&self, loaded: &Loaded, at: usize, frame: &DiskFrame) -> Result<(), LogError> {
        match self.next_frame {
            Some(next) if next != frame.number => {
                Err(loaded.damaged(at, format!("found frame {}, expected frame {next}", frame.number)))
            }
            _ => Ok(()),
        }
    }

    fn last(&mut self, loaded: &Loaded, end: usize) -> Result<End, LogError> {
        self.next_frame = self.next_frame.map(|next| next + 1);
        if frame::content_end(&loaded.bytes) > end {
            return Err(loaded.damaged(end, "unexpected data after the last frame"));
        }
        Ok(End::Last)
    }

    /// Checks the invalid bytes after `valid_end`. They are accepted as a torn write, unless a valid segment frame follows them.
    /// In that case the segment is corrupt.
    fn open_end(&self, loaded: &Loaded, end: usize, valid_end: usize) -> Result<End, LogError> {
        let content_end = frame::content_end(&loaded.bytes);
        let next = self.next_frame.unwrap_or(1);
        let later = next..=next.saturating_add((loaded.bytes.len() / HEAD_BYTES) as u64);
        if content_end > valid_end
            && let Some((later, frame)) = frame::find(&loaded.bytes, valid_end, later, &loaded.binding)
        {
            let reason = format!("frame {next} is invalid, but a valid frame {} follows at byte {later}", frame.number);
            return Err(loaded.damaged(valid_end, reason));
        }
        Ok(End::Open { end, content_end })
    }
}

impl Loaded {
    pub fn load(settings: &LogSettings, number: u64) -> Result<Self, LogError> {
        let path = segment::path(&settings.dir, number);
        let (file, bytes) = read_file(&path)?;
        let header = Header::read(&bytes, number, &settings.storage).map_err(|bad| bad.in_file(&path))?;
        Self::new(settings, Segment { number, size: header.size, path, file }, bytes).beginning_with(header.first_frame)
    }

    pub fn new(settings: &LogSettings, segment: Segment, bytes: Bytes) -> Self {
        let binding = Binding::new(&settings.storage, segment.number);
        Self { bytes, segment: Arc::new(segment), binding }
    }

    fn beginning_with(self, number: u64) -> Result<Self, LogError> {
        match frame::read(&self.bytes, HEADER_BYTES, &self.binding) {
            Some(first) if first.kind == FrameKind::Start && first.number == number => Ok(self),
            _ => Err(self.damaged(HEADER_BYTES, "the first frame does not match the header")),
        }
    }

    /// Decodes the ops of a segment frame, each with its offset in the segment.
    pub fn ops(&self, frame: &DiskFrame) -> Result<Vec<(u32, Op)>, LogError> {
        let mut body = self.bytes.slice(frame.body.clone());
        let mut ops = Vec::new();
        while !body.is_empty() {
            let (offset, kind) = (frame.body.end - body.len(), body[0]);
            let op = Op::read(&mut body).ok_or_else(|| match op::is_unknown(kind) {
                true => self.unknown_type_error(offset, "change"),
                false => self.damaged(offset, "this change is truncated or invalid"),
            })?;
            ops.push((offset as u32, op));
        }
        Ok(ops)
    }

    /// The error for an unknown type of segment frame or op. The checksum is valid, so a newer version must have written the
    /// data.
    pub fn unknown_type_error(&self, offset: usize, what: &str) -> LogError {
        let what = format!("the {what} at byte {offset} has a type that this version does not know");
        LogError::Newer { file: self.segment.path.clone(), what }
    }

    fn damaged(&self, offset: usize, reason: impl Into<String>) -> LogError {
        LogError::damaged(&self.segment.path, offset as u64, reason)
    }
}

/// Opens a file for reading and writing, and reads its whole content.
pub(super) fn read_file(path: &PathBuf) -> Result<(File, Bytes), LogError> {
    let file = File::options().read(true).write(true).open(path).map_err(LogError::io(path, "open"))?;
    let bytes = std::fs::read(path).map_err(LogError::io(path, "read"))?;
    Ok((file, bytes.into()))
}
