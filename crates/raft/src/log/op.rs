//! The operations that change the log, and their encoding.

use bytes::{Buf, Bytes};

use super::span::Span;

/// One change to the log. A segment frame holds a sequence of ops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Op {
    /// Appends `entries` to the group's log. `first` is the log index of the first new entry.
    Append { group: u32, first: u64, entries: Vec<Bytes> },
    /// Stores existing entries again at the end of the log, so that their old segment can be removed.
    Copy { group: u32, first: u64, entries: Vec<Bytes> },
    /// Drops the group's entries from the index `from` on.
    Truncate { group: u32, from: u64 },
    /// Drops the entries up to and including `upto`. `note` is the caller's metadata about entry `upto`.
    Purge { group: u32, upto: u64, note: Bytes },
    /// Stores `value` under the group's key `slot`, replacing any earlier value.
    Set { group: u32, slot: u64, value: Bytes },
    /// Deletes the group with its entries and the values that `Set` has stored for it.
    Forget { group: u32 },
    /// Restates a group's range of log indexes at the start of a segment. It is followed by `Set` ops that restate the group's
    /// stored values.
    Span { group: u32, span: Span },
}

/// The offset of the first entry in an encoded [`Op::Append`] or [`Op::Copy`]: after the op type, group, first index and count.
pub(super) const ENTRIES_AT: u32 = 1 + 4 + 8 + 4;

/// The size of an entry's header: its length and its checksum.
pub(super) const ENTRY_HEAD_BYTES: u32 = 8;

/// The most entries that a stored range may claim. Recovery allocates a location for each, and this many take 64 GiB.
const SPAN_ENTRIES_MAX: u64 = 1 << 32;

const APPEND: u8 = 1;
const COPY: u8 = 2;
const TRUNCATE: u8 = 3;
const PURGE: u8 = 4;
const SET: u8 = 5;
const FORGET: u8 = 6;
const SPAN: u8 = 7;
const SPAN_PURGED: u8 = 8;

/// Whether the op type `kind` is unknown to this version.
pub(super) fn is_unknown(kind: u8) -> bool {
    !(APPEND..=SPAN_PURGED).contains(&kind)
}

impl Op {
    pub fn group(&self) -> u32 {
        match self {
            Self::Append { group, .. } | Self::Copy { group, .. } | Self::Truncate { group, .. } | Self::Purge { group, .. } => {
                *group
            }
            Self::Set { group, .. } | Self::Forget { group } | Self::Span { group, .. } => *group,
        }
    }

    /// The number of entries in the op.
    pub fn entries(&self) -> usize {
        match self {
            Self::Append { entries, .. } | Self::Copy { entries, .. } => entries.len(),
            _ => 0,
        }
    }

    /// The encoded size in bytes.
    pub fn len(&self) -> usize {
        match self {
            Self::Append { entries, .. } | Self::Copy { entries, .. } => {
                ENTRIES_AT as usize + entries.iter().map(|entry| entry.len() + ENTRY_HEAD_BYTES as usize).sum::<usize>()
            }
            Self::Truncate { .. } => 13,
            Self::Purge { note, .. } => 17 + note.len(),
            Self::Set { value, .. } => 17 + value.len(),
            Self::Forget { .. } => 5,
            Self::Span { span, .. } => 21 + span.purged.as_ref().map_or(0, |(_, note)| 12 + note.len()),
        }
    }

    pub fn write(&self, to: &mut Vec<u8>) {
        let start = to.len();
        match self {
            Self::Append { group, first, entries } => write_entries(APPEND, *group, *first, entries, to),
            Self::Copy { group, first, entries } => write_entries(COPY, *group, *first, entries, to),
            Self::Truncate { group, from } => write_head(TRUNCATE, *group, *from, to),
            Self::Purge { group, upto, note } => {
                write_head(PURGE, *group, *upto, to);
                write_bytes(note, to);
            }
            Self::Set { group, slot, value } => {
                write_head(SET, *group, *slot, to);
                write_bytes(value, to);
            }
            Self::Forget { group } => {
                to.push(FORGET);
                to.extend_from_slice(&group.to_le_bytes());
            }
            Self::Span { group, span } => write_span(*group, span, to),
        }
        debug_assert_eq!(to.len() - start, self.len(), "the index computes offsets from the same sizes");
    }

    /// Decodes and consumes the op at the start of `from`. `None` if it is truncated, corrupt or of an unknown type.
    pub fn read(from: &mut Bytes) -> Option<Self> {
        let kind = from.try_get_u8().ok()?;
        let group = from.try_get_u32_le().ok()?;
        if kind == FORGET {
            return Some(Self::Forget { group });
        }
        let number = from.try_get_u64_le().ok()?;
        Some(match kind {
            APPEND => Self::Append { group, first: number, entries: read_entries(group, number, from)? },
            COPY => Self::Copy { group, first: number, entries: read_entries(group, number, from)? },
            TRUNCATE => Self::Truncate { group, from: number },
            PURGE => Self::Purge { group, upto: number, note: read_bytes(from)? },
            SET => Self::Set { group, slot: number, value: read_bytes(from)? },
            SPAN | SPAN_PURGED => Self::Span { group, span: read_span(number, kind == SPAN_PURGED, from)? },
            _ => return None,
        })
    }
}

/// An entry's checksum. It covers the group and index too, so that no other entry can pass for this one.
pub(super) fn entry_sum(group: u32, index: u64, entry: &[u8]) -> u32 {
    let mut sum = crc32fast::Hasher::new();
    sum.update(&group.to_le_bytes());
    sum.update(&index.to_le_bytes());
    sum.update(entry);
    sum.finalize()
}

/// Consumes one entry with its header. `None` if it is truncated, or its checksum does not match this group and index.
pub(super) fn read_entry(group: u32, index: u64, from: &mut Bytes) -> Option<Bytes> {
    let length = from.try_get_u32_le().ok()? as usize;
    let sum = from.try_get_u32_le().ok()?;
    let entry = (from.len() >= length).then(|| from.split_to(length))?;
    (entry_sum(group, index, &entry) == sum).then_some(entry)
}

fn write_head(kind: u8, group: u32, number: u64, to: &mut Vec<u8>) {
    to.push(kind);
    to.extend_from_slice(&group.to_le_bytes());
    to.extend_from_slice(&number.to_le_bytes());
}

/// Appends `length` as a `u32`. The cast is safe, because the log's size limits keep every length far below `u32::MAX`.
fn write_length(length: usize, to: &mut Vec<u8>) {
    to.extend_from_slice(&(length as u32).to_le_bytes());
}

fn write_bytes(bytes: &[u8], to: &mut Vec<u8>) {
    write_length(bytes.len(), to);
    to.extend_from_slice(bytes);
}

/// Returns a copy instead of a slice. The result is long-lived, and a slice would keep the whole segment in memory.
fn read_bytes(from: &mut Bytes) -> Option<Bytes> {
    let length = from.try_get_u32_le().ok()? as usize;
    (from.len() >= length).then(|| Bytes::copy_from_slice(&from.split_to(length)))
}

fn write_entries(kind: u8, group: u32, first: u64, entries: &[Bytes], to: &mut Vec<u8>) {
    write_head(kind, group, first, to);
    write_length(entries.len(), to);
    for (index, entry) in (first..).zip(entries) {
        write_length(entry.len(), to);
        to.extend_from_slice(&entry_sum(group, index, entry).to_le_bytes());
        to.extend_from_slice(entry);
    }
}

fn read_entries(group: u32, first: u64, from: &mut Bytes) -> Option<Vec<Bytes>> {
    let count = from.try_get_u32_le().ok()?;
    let next = first.checked_add(count.into()).filter(|next| *next < u64::MAX)?;
    (first..next).map(|index| read_entry(group, index, from)).collect()
}

fn write_span(group: u32, span: &Span, to: &mut Vec<u8>) {
    debug_assert!(span.is_valid(), "recovery would refuse {span:?}");

    write_head(if span.purged.is_some() { SPAN_PURGED } else { SPAN }, group, span.first, to);
    to.extend_from_slice(&span.next.to_le_bytes());
    if let Some((index, note)) = &span.purged {
        to.extend_from_slice(&index.to_le_bytes());
        write_bytes(note, to);
    }
}

fn read_span(first: u64, is_purged: bool, from: &mut Bytes) -> Option<Span> {
    let next = from.try_get_u64_le().ok()?;
    let purged = match is_purged {
        true => Some((from.try_get_u64_le().ok()?, read_bytes(from)?)),
        false => None,
    };

    let span = Span { purged, first, next };
    (span.is_valid() && span.len() <= SPAN_ENTRIES_MAX).then_some(span)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_is_read_as_it_was_written() {
        let note = Bytes::from_static(b"note");
        let entries = vec![Bytes::from_static(b"one"), Bytes::new(), Bytes::from_static(b"three")];
        let ops = [
            Op::Append { group: 1, first: 2, entries: entries.clone() },
            Op::Copy { group: u32::MAX, first: u64::MAX - 5, entries },
            Op::Truncate { group: 3, from: 4 },
            Op::Purge { group: 5, upto: 6, note: note.clone() },
            Op::Set { group: 7, slot: 8, value: note.clone() },
            Op::Forget { group: 9 },
            Op::Span { group: 10, span: Span { purged: None, first: 11, next: 12 } },
            Op::Span { group: 13, span: Span { purged: Some((13, note)), first: 14, next: 15 } },
        ];
        for op in ops {
            let mut written = Vec::new();
            op.write(&mut written);
            assert_eq!(written.len(), op.len());
            let mut bytes = Bytes::from(written);
            for cut in 0..bytes.len() {
                assert_eq!(Op::read(&mut bytes.slice(..cut)), None, "{op:?} cut at {cut}");
            }
            assert_eq!(Op::read(&mut bytes), Some(op));
            assert!(bytes.is_empty());
        }
    }

    #[test]
    fn an_entry_serves_for_no_other() {
        let mut written = Vec::new();
        write_entries(APPEND, 1, 5, &[Bytes::from_static(b"entry")], &mut written);
        let at = Bytes::from(written).slice(ENTRIES_AT as usize..);
        assert_eq!(read_entry(1, 5, &mut at.clone()), Some(Bytes::from_static(b"entry")));
        assert_eq!(read_entry(2, 5, &mut at.clone()), None);
        assert_eq!(read_entry(1, 6, &mut at.clone()), None);
    }
}
