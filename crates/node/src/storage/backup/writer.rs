//! Writes a backup as a sequence of checksummed protobuf messages, called parts.

use std::io::{self, Write};

use conclave_archive::Record;
use conclave_raft::{GroupId, Pair};
use prost::Message;
use sha2::{Digest, Sha256};

use super::checksums::Checksums;
use super::contents::BackupHeader;
use super::{FORMAT, FilePiece, MAGIC, META, wire};
use wire::part::Part;

/// The mean size of a part with pairs or records. Each part has its own checksum, so small parts help to locate damage.
const PART_BYTES_MEAN: usize = 64 * 1024;

/// Such a part ends at this size at the latest, which one in 3,000 reaches.
const PART_BYTES_FULL: usize = 8 * PART_BYTES_MEAN;

/// The most bytes that an archive record takes in a backup, not counting its body.
const RECORD_BYTES: usize = 64;

/// Writes one backup. Until [`Writer::end`] is called, readers reject the backup as truncated.
pub struct Writer<W> {
    to: W,
    checksums: Checksums,
    groups: u32,
    written_bytes: u64,
    unread_files: u64,
    /// The archive records whose part has not ended yet.
    buffered: wire::Records,
    boundaries: Boundaries,
}

/// Ends parts by their content. With fixed sizes, one expired or retracted message would move all later boundaries, and a store
/// could deduplicate nothing after it.
#[derive(Default)]
struct Boundaries {
    part_bytes: usize,
}

impl Boundaries {
    /// Whether the part ends after the item with this key and size.
    fn is_after(&mut self, key: &[u8], bytes: usize) -> bool {
        let hash = Sha256::digest(key);
        let draw = u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]) as usize % PART_BYTES_MEAN;

        self.part_bytes += bytes;
        let is_boundary = draw < bytes || self.part_bytes >= PART_BYTES_FULL;
        if is_boundary {
            self.part_bytes = 0;
        }
        is_boundary
    }
}

impl<W: Write> Writer<W> {
    pub fn begin(mut to: W, head: &BackupHeader) -> io::Result<Writer<W>> {
        to.write_all(&MAGIC)?;
        let mut writer = Writer {
            to,
            checksums: Checksums::new(),
            groups: 0,
            written_bytes: MAGIC.len() as u64,
            unread_files: 0,
            buffered: wire::Records::default(),
            boundaries: Boundaries::default(),
        };

        writer.put(Part::Head(head.to_wire()))?;
        writer.checksums.follow_format(FORMAT);
        Ok(writer)
    }

    /// Writes the state of a group. `index` is the last log entry that the state includes. Buffers only one part of the file at a
    /// time.
    ///
    /// # Errors
    ///
    /// The first error in `pairs`, or a write error.
    pub fn group(&mut self, group: GroupId, index: u64, pairs: impl Iterator<Item = io::Result<Pair>>) -> io::Result<()> {
        self.flush_records()?;
        self.put(Part::Group(wire::Group { group: group.0, index }))?;
        let mut end = wire::GroupEnd::default();
        let mut part = Vec::new();
        let mut boundaries = Boundaries::default();
        for pair in pairs {
            let (key, value) = pair?;
            let value = if group == META { for_backup(&key, &value)? } else { value };
            let is_last = boundaries.is_after(&key, key.len() + value.len());
            end.pairs += 1;
            end.bytes += (key.len() + value.len()) as u64;
            part.push(wire::Pair { key, value });
            if is_last {
                self.put(Part::Pairs(wire::Pairs { pairs: std::mem::take(&mut part) }))?;
            }
        }
        if !part.is_empty() {
            self.put(Part::Pairs(wire::Pairs { pairs: part }))?;
        }
        self.groups += 1;
        self.put(Part::GroupEnd(end))
    }

    /// Writes records of a shard's archive. Call this before writing the shard's state. A call with no records still marks the
    /// shard as having an archive. If part of the archive was unreadable, `lacks` describes that part.
    pub fn archive(&mut self, group: GroupId, records: Vec<Record>, lacks: Option<String>) -> io::Result<()> {
        debug_assert!(self.buffered.records.is_empty() || self.buffered.group == group.0, "a state follows each archive");
        if records.is_empty() || lacks.is_some() {
            self.put(Part::Records(wire::Records { group: group.0, records: Vec::new(), lacks: lacks.unwrap_or_default() }))?;
        }

        for Record { index, part, time_ms, owner, kind, id_hash, body } in records {
            let position = u128::from(index) << u32::BITS | u128::from(part);
            let is_last = self.boundaries.is_after(&position.to_be_bytes(), RECORD_BYTES + body.len());

            self.buffered.group = group.0;
            self.buffered.records.push(wire::Record {
                index,
                part,
                time_ms,
                owner,
                kind: kind.into(),
                id_hash,
                body: body.into(),
            });
            if is_last {
                self.flush_records()?;
            }
        }
        Ok(())
    }

    fn flush_records(&mut self) -> io::Result<()> {
        self.boundaries = Boundaries::default();
        let part = std::mem::take(&mut self.buffered);
        if part.records.is_empty() { Ok(()) } else { self.put(Part::Records(part)) }
    }

    /// Writes a piece of an uploaded file. Call this after the last group.
    pub fn file(&mut self, FilePiece { blob, offset, bytes }: FilePiece) -> io::Result<()> {
        self.put(Part::File(wire::FilePiece { blob: blob.to_string(), offset, bytes }))
    }

    /// Marks the backup as incomplete, unless `count` is 0.
    pub fn note_unread_files(&mut self, count: u64) {
        self.unread_files = count;
    }

    pub fn written_bytes(&self) -> u64 {
        self.written_bytes
    }

    pub fn end(mut self) -> io::Result<W> {
        self.flush_records()?;
        let hash = self.checksums.of_whole().into();
        self.put(Part::End(wire::End { groups: self.groups, hash, unread_files: self.unread_files }))?;
        self.to.flush()?;
        Ok(self.to)
    }

    /// Ends the backup as incomplete, and stores the reason in it.
    pub fn fail(mut self, why: String) -> io::Result<()> {
        self.put(Part::Failed(why))?;
        self.to.flush()
    }

    /// Appends one protobuf message to the backup, with its length and checksum, in a single write.
    fn put(&mut self, part: Part) -> io::Result<()> {
        let part = wire::Part { part: Some(part) }.encode_to_vec();
        let length = u32::try_from(part.len()).map_err(io::Error::other)?.to_be_bytes();
        let bytes = [length.as_slice(), &part, &self.checksums.add(length, &part)].concat();
        self.written_bytes += bytes.len() as u64;
        self.to.write_all(&bytes)
    }
}

fn for_backup(key: &[u8], value: &[u8]) -> io::Result<bytes::Bytes> {
    conclave_meta::for_backup(key, value).map(Into::into).map_err(|cause| io::Error::other(cause.to_string()))
}
