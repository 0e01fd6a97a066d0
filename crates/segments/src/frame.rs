//! A disk frame: the unit in which a log writes and syncs.
//!
//! ```text
//! length u32 | checksum u32 | number u64 | kind u32 | zero u32 | body | zeros up to 8 bytes
//! ```
//! The length is that of the body. The checksum covers the data directory's id, the segment's number, and the rest of the disk
//! frame. So a disk frame is valid only in its own segment. Clients do not know the directory's id, so they cannot forge a disk
//! frame inside a message that gets logged.

use std::ops::{Range, RangeInclusive};

/// The length of a disk frame's header.
pub const HEAD_BYTES: usize = 24;

/// Disk frames begin at file offsets that are multiples of this.
pub const ALIGN_BYTES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u32)]
pub enum FrameKind {
    /// The first disk frame of a segment. It repeats the log's state from earlier segments, so that those segments can be
    /// removed.
    Start = 1,
    Changes = 2,
    /// The last disk frame of a segment. Another segment follows.
    Last = 3,
    /// Records that all earlier disk frames are synced. The next disk frame overwrites this one and reuses its number.
    Seal = 4,
    /// Any kind of disk frame that only a newer version of the program knows. This version never writes this value.
    Unknown = u32::MAX,
}

/// Binds disk frames to their segment: the data directory's id and the segment's number seed each checksum.
#[derive(Debug, Clone)]
pub struct Binding(crc32fast::Hasher);

/// One checksummed write in a segment file. Its checksum has been verified.
#[derive(Debug, PartialEq, Eq)]
pub struct DiskFrame {
    pub number: u64,
    pub kind: FrameKind,
    /// The byte range of the disk frame's body within the segment.
    pub body: Range<usize>,
    /// The offset at which the next disk frame begins.
    pub end: usize,
}

impl Binding {
    pub fn new(storage: &[u8; 16], segment: u64) -> Self {
        let mut sum = crc32fast::Hasher::new();
        sum.update(storage);
        sum.update(&segment.to_le_bytes());
        Self(sum)
    }

    fn sum(&self, frame: &[u8]) -> u32 {
        let mut sum = self.0.clone();
        sum.update(&frame[..4]);
        sum.update(&frame[8..]);
        sum.finalize()
    }
}

/// Starts a disk frame: clears `buffer` and reserves space for the header. Append the body next, then call [`finish`].
pub fn begin(buffer: &mut Vec<u8>) {
    buffer.clear();
    buffer.resize(HEAD_BYTES, 0);
}

pub fn finish(buffer: &mut Vec<u8>, kind: FrameKind, number: u64, binding: &Binding) {
    debug_assert!(buffer.starts_with(&[0; HEAD_BYTES]), "the header would overwrite a part of the body");

    // The cast is safe: a segment is smaller than 4 GiB.
    let length = (buffer.len() - HEAD_BYTES) as u32;
    buffer.resize(padded(buffer.len()), 0);
    buffer[..4].copy_from_slice(&length.to_le_bytes());
    buffer[8..16].copy_from_slice(&number.to_le_bytes());
    buffer[16..20].copy_from_slice(&(kind as u32).to_le_bytes());
    let sum = binding.sum(buffer);
    buffer[4..8].copy_from_slice(&sum.to_le_bytes());
}

/// Encodes a disk frame without a body.
pub fn bare(kind: FrameKind, number: u64, binding: &Binding) -> Vec<u8> {
    let mut buffer = Vec::with_capacity(HEAD_BYTES);
    begin(&mut buffer);
    finish(&mut buffer, kind, number, binding);
    buffer
}

/// The disk frame that begins at `offset`, if it is valid.
pub fn read(segment: &[u8], offset: usize, binding: &Binding) -> Option<DiskFrame> {
    debug_assert!(offset.is_multiple_of(ALIGN_BYTES), "no disk frame can begin at byte {offset}");

    let head = segment.get(offset..offset.checked_add(HEAD_BYTES)?)?;
    let kind = kind(word(head, 16))?;
    let body = offset + HEAD_BYTES..(offset + HEAD_BYTES).checked_add(word(head, 0) as usize)?;
    let end = offset + padded(body.end - offset);
    let whole = segment.get(offset..end)?;
    (binding.sum(whole) == word(head, 4)).then(|| DiskFrame { number: number(head), kind, body, end })
}

/// Finds the first valid disk frame at or after offset `from` whose number is in `numbers`. Returns it with its offset.
pub fn find(segment: &[u8], from: usize, numbers: RangeInclusive<u64>, binding: &Binding) -> Option<(usize, DiskFrame)> {
    let plausible =
        |offset: &usize| segment.get(*offset..*offset + HEAD_BYTES).is_some_and(|head| numbers.contains(&number(head)));
    (from.next_multiple_of(ALIGN_BYTES)..segment.len())
        .step_by(ALIGN_BYTES)
        .filter(plausible)
        .find_map(|offset| read(segment, offset, binding).map(|frame| (offset, frame)))
}

/// The offset after the last byte that is not zero.
pub fn content_end(segment: &[u8]) -> usize {
    const BLOCK: [u8; 4096] = [0; 4096];
    let mut end = segment.len();
    while end > 0 {
        let begin = end.saturating_sub(BLOCK.len());
        let block = &segment[begin..end];
        // Compare a whole block first: most of a segment may be zeros.
        if block != &BLOCK[..block.len()] {
            return begin + block.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        }
        end = begin;
    }
    0
}

pub fn padded(length: usize) -> usize {
    length.next_multiple_of(ALIGN_BYTES)
}

/// Decodes the kind of a disk frame. Returns `None` for 0, because zeros are unwritten space.
fn kind(number: u32) -> Option<FrameKind> {
    let known =
        [FrameKind::Start, FrameKind::Changes, FrameKind::Last, FrameKind::Seal].into_iter().find(|kind| *kind as u32 == number);
    known.or((number != 0).then_some(FrameKind::Unknown))
}

fn word(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
}

fn number(head: &[u8]) -> u64 {
    u64::from(word(head, 8)) | u64::from(word(head, 12)) << 32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(body: &[u8], number: u64) -> (Vec<u8>, Binding) {
        let binding = Binding::new(&[1; 16], 2);
        let mut buffer = Vec::new();
        begin(&mut buffer);
        buffer.extend_from_slice(body);
        finish(&mut buffer, FrameKind::Changes, number, &binding);
        (buffer, binding)
    }

    #[test]
    fn a_flipped_bit_anywhere_makes_it_invalid() {
        let (written, binding) = frame(b"body", 5);
        assert_eq!(written.len(), 32);
        assert_eq!(read(&written, 0, &binding), Some(DiskFrame { number: 5, kind: FrameKind::Changes, body: 24..28, end: 32 }));
        for bit in 0..written.len() * 8 {
            let mut flipped = written.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(read(&flipped, 0, &binding), None, "bit {bit}");
        }
    }

    #[test]
    fn it_is_valid_in_its_own_segment_alone() {
        let (written, _) = frame(b"body", 5);
        assert_eq!(read(&written, 0, &Binding::new(&[1; 16], 3)), None);
        assert_eq!(read(&written, 0, &Binding::new(&[2; 16], 2)), None);
    }

    #[test]
    fn one_after_rubbish_is_found() {
        let (written, binding) = frame(b"body", 5);
        let segment = [vec![0xff; 40], written, vec![0; 16]].concat();
        assert_eq!(find(&segment, 0, 5..=9, &binding).map(|(offset, frame)| (offset, frame.number)), Some((40, 5)));
        assert_eq!(find(&segment, 48, 5..=9, &binding), None);
        assert_eq!(find(&segment, 0, 6..=9, &binding), None);
    }

    #[test]
    fn the_end_of_what_is_not_zero() {
        assert_eq!(content_end(&[]), 0);
        assert_eq!(content_end(&[0; 10_000]), 0);
        let mut bytes = vec![0; 10_000];
        bytes[77] = 1;
        assert_eq!(content_end(&bytes), 78);
        bytes[9_000] = 1;
        assert_eq!(content_end(&bytes), 9_001);
    }
}
