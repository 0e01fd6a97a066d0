//! Appends to the log's newest segment, and starts new segments.

use std::sync::Arc;

use conclave_segments::frame::{self, Binding, FrameKind};
use conclave_segments::segment::{HEADER_BYTES, Header, Segment};

use super::LogSettings;
use super::error::LogError;
use super::op::Op;

/// The bytes reserved at the end of a segment for its end marker: either `FrameKind::Last`, which says that another segment
/// follows, or `FrameKind::Seal`. Both have the same size.
const LAST_BYTES: u64 = frame::HEAD_BYTES as u64;

/// The segment being written. At most one segment frame and one end marker are unsynced at any time.
pub(super) struct Output {
    settings: LogSettings,
    segment: Arc<Segment>,
    binding: Binding,
    end: u64,
    next_frame: u64,
}

/// The parameters of a segment to create.
pub(super) struct Plan {
    pub number: u64,
    pub first_frame: u64,
    /// The ops with which the segment begins. They restate each group's index range and key-value slots.
    pub start: Vec<Op>,
    /// The bytes that must remain free in the segment after the ops in `start` are written.
    pub room: u64,
}

impl Output {
    pub fn new(settings: &LogSettings, segment: Arc<Segment>, end: u64, next_frame: u64) -> Self {
        let binding = Binding::new(&settings.storage, segment.number);
        Self { settings: settings.clone(), segment, binding, end, next_frame }
    }

    /// Creates the first segment of a new log.
    pub fn first(settings: &LogSettings) -> Result<Self, LogError> {
        let plan = Plan { number: 1, first_frame: 1, start: Vec::new(), room: 0 };
        let (segment, end) = plan.make(settings)?;
        Ok(Self::new(settings, Arc::new(segment), end, 2))
    }

    pub fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }

    /// The number of the last synced segment frame.
    pub fn synced(&self) -> u64 {
        self.next_frame - 1
    }

    /// Whether a segment frame of `length` bytes still fits into the current segment.
    pub fn fits(&self, length: usize) -> bool {
        self.end + frame::padded(length) as u64 + LAST_BYTES <= self.segment.size
    }

    /// Appends the segment frame in `buffer` to the log, overwriting the end marker. Fills in the frame's header first, and syncs
    /// afterwards. Returns the frame's offset.
    pub fn put(&mut self, kind: FrameKind, buffer: &mut Vec<u8>) -> Result<u64, LogError> {
        debug_assert!(kind == FrameKind::Last || self.fits(buffer.len()), "the frame leaves no room for the end marker");

        frame::finish(buffer, kind, self.next_frame, &self.binding);
        let offset = self.end;
        self.segment.write(buffer, offset)?;
        self.segment.sync()?;
        self.end += buffer.len() as u64;
        self.next_frame += 1;
        Ok(offset)
    }

    /// Writes the log's end marker, which says that everything before it is synced. Call this only after a sync.
    ///
    /// Recovery thus knows that damage before the marker is corruption, not a torn write. The marker itself is not synced: it
    /// survives a crash of the process, but maybe not a crash of the machine.
    pub fn seal(&self) -> Result<(), LogError> {
        Ok(self.segment.write(&frame::bare(FrameKind::Seal, self.next_frame, &self.binding), self.end)?)
    }

    /// Switches to a new segment. First syncs the new segment, then writes a marker into the old one to say that another follows.
    /// Recovery can thus detect that the new segment's file was lost.
    pub fn roll(&mut self, start: Vec<Op>, room: usize) -> Result<(), LogError> {
        let number = self.segment.number + 1;
        let plan = Plan { number, first_frame: self.next_frame + 1, start, room: frame::padded(room) as u64 };
        let (segment, end) = plan.make(&self.settings)?;
        self.put(FrameKind::Last, &mut vec![0; frame::HEAD_BYTES])?;
        self.segment = Arc::new(segment);
        self.binding = Binding::new(&self.settings.storage, number);
        self.end = end;
        self.next_frame += 1;
        Ok(())
    }
}

impl Plan {
    /// Creates the segment and writes its initial ops, `self.start`. Returns the segment and the offset for the next write.
    pub fn make(&self, settings: &LogSettings) -> Result<(Segment, u64), LogError> {
        self.make_with(settings, Vec::new())
    }

    /// Like `make`, but also appends `frames`, which holds encoded segment frames.
    pub fn make_with(&self, settings: &LogSettings, frames: Vec<u8>) -> Result<(Segment, u64), LogError> {
        let binding = Binding::new(&settings.storage, self.number);
        let mut content = encode_frame(&self.start, FrameKind::Start, self.first_frame, &binding);
        // Count `content` twice, so that the segment's initial ops fill at most half of it.
        let least = HEADER_BYTES as u64 + 2 * content.len() as u64 + frames.len() as u64 + self.room + LAST_BYTES;
        let size = settings.next_segment_bytes().max(least);
        if size > u64::from(u32::MAX) {
            return Err(LogError::TooLong { what: "a segment", bytes: size as usize, max: u32::MAX as usize });
        }
        content.extend(frames);
        let end = HEADER_BYTES as u64 + content.len() as u64;
        let header = Header { number: self.number, first_frame: self.first_frame, size, storage: settings.storage };
        Ok((Segment::create(&settings.dir, &header, &content)?, end))
    }
}

pub(super) fn encode_frame(ops: &[Op], kind: FrameKind, number: u64, binding: &Binding) -> Vec<u8> {
    let mut buffer = Vec::new();
    frame::begin(&mut buffer);
    ops.iter().for_each(|op| op.write(&mut buffer));
    frame::finish(&mut buffer, kind, number, binding);
    buffer
}
