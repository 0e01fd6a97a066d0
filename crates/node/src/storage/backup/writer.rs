//! Writes a backup as a sequence of checksummed protobuf messages, called parts.

use std::io::{self, Write};

use conclave_archive::Record;
use conclave_raft::{GroupId, Pair};
use prost::Message;
use sha2::{Digest, Sha256};

use super::contents::BackupHeader;
use super::{FilePiece, MAGIC, META, wire};
use wire::part::Part;

/// The size at which the writer starts a new part of the file. Each part has its own checksum, so small parts help to locate
/// damage.
const PAIRS_BYTES: usize = 64 * 1024;

/// The most bytes that an archive record takes in a backup, not counting its body.
const RECORD_BYTES: usize = 64;

/// Writes one backup. Until [`Writer::end`] is called, readers reject the backup as truncated.
pub struct Writer<W> {
    to: W,
    digest: Sha256,
    groups: u32,
    written_bytes: u64,
}

impl<W: Write> Writer<W> {
    pub fn begin(to: W, head: &BackupHeader) -> io::Result<Writer<W>> {
        let mut writer = Writer { to, digest: Sha256::new(), groups: 0, written_bytes: MAGIC.len() as u64 };
        writer.digest.update(MAGIC);
        writer.to.write_all(&MAGIC)?;
        writer.put(Part::Head(head.to_wire()))?;
        Ok(writer)
    }

    /// Writes the state of a group. `index` is the last log entry that the state includes. Buffers only one part of the file at a
    /// time.
    ///
    /// # Errors
    ///
    /// The first error in `pairs`, or a write error.
    pub fn group(&mut self, group: GroupId, index: u64, pairs: impl Iterator<Item = io::Result<Pair>>) -> io::Result<()> {
        self.put(Part::Group(wire::Group { group: group.0, index }))?;
        let mut end = wire::GroupEnd::default();
        let (mut part, mut bytes) = (Vec::new(), 0);
        for pair in pairs {
            let (key, value) = pair?;
            let value = if group == META { for_backup(&key, &value)? } else { value };
            bytes += key.len() + value.len();
            end.pairs += 1;
            end.bytes += (key.len() + value.len()) as u64;
            part.push(wire::Pair { key, value });
            if bytes >= PAIRS_BYTES {
                self.put(Part::Pairs(wire::Pairs { pairs: std::mem::take(&mut part) }))?;
                bytes = 0;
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
        let mut part = wire::Records { group: group.0, records: Vec::new(), lacks: lacks.unwrap_or_default() };
        let mut bytes = 0;
        for Record { index, part: number, time_ms, owner, kind, id_hash, body } in records {
            bytes += RECORD_BYTES + body.len();
            part.records.push(wire::Record {
                index,
                part: number,
                time_ms,
                owner,
                kind: kind.into(),
                id_hash,
                body: body.into(),
            });
            if bytes >= PAIRS_BYTES {
                let next = wire::Records { group: group.0, ..wire::Records::default() };
                self.put(Part::Records(std::mem::replace(&mut part, next)))?;
                bytes = 0;
            }
        }
        self.put(Part::Records(part))
    }

    /// Writes a piece of an uploaded file. Call this after the last group.
    pub fn file(&mut self, FilePiece { blob, offset, bytes }: FilePiece) -> io::Result<()> {
        self.put(Part::File(wire::FilePiece { blob: blob.to_string(), offset, bytes }))
    }

    pub fn written_bytes(&self) -> u64 {
        self.written_bytes
    }

    pub fn end(mut self) -> io::Result<W> {
        self.put(Part::End(wire::End { groups: self.groups }))?;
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
        let mut bytes = [length.as_slice(), &part].concat();
        self.digest.update(&bytes);
        let digest = self.digest.clone().finalize();
        self.digest.update(digest);
        bytes.extend(digest);
        self.written_bytes += bytes.len() as u64;
        self.to.write_all(&bytes)
    }
}

fn for_backup(key: &[u8], value: &[u8]) -> io::Result<bytes::Bytes> {
    conclave_cluster::meta::for_backup(key, value).map(Into::into).map_err(|cause| io::Error::other(cause.to_string()))
}
