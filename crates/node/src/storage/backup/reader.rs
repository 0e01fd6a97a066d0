//! Reads a backup, part by part, in constant memory.

use std::io::{self, Read};

use bytes::Bytes;
use conclave_archive::Record;
use conclave_files::Blob;
use conclave_meta::FEATURE_LEVEL;
use conclave_raft::{GroupId, Pair};
use prost::Message;

use super::checksums::Checksums;
use super::contents::BackupHeader;
use super::{BackupError, DIGEST_BYTES, FORMAT, MAGIC, META, PART_BYTES_MAX, name_of, wire};
use wire::part::Part;

pub struct BackupReader<R> {
    from: R,
    checksums: Checksums,
    /// The name of the part of the backup that is being read, for error messages.
    place: String,
    groups: u32,
    /// What the end marker says; 0 until it has been read.
    pub(super) unread_files: u64,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BackupSection {
    /// A chunk of a shard's archive. In a backup, all of a shard's chunks precede its state.
    Archive(ArchiveChunk),
    /// The state of a group follows. The caller must read it with `pairs` before reading the next section.
    Group(GroupHeader),
    File(FilePiece),
}

/// Some bytes of an uploaded file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FilePiece {
    pub blob: Blob,
    pub offset: u64,
    pub bytes: Bytes,
}

/// Consecutive records of a shard's archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ArchiveChunk {
    pub group: GroupId,
    pub records: Vec<Record>,
    /// Describes the archive records that the backup lacks, if any. They were unreadable when the backup was created.
    pub lacks: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GroupHeader {
    pub group: GroupId,
    /// The index of the last log entry that the state includes.
    pub index: u64,
}

impl<R: Read> BackupReader<R> {
    /// Reads the beginning of a backup.
    ///
    /// # Errors
    /// The input is not a backup, or this version cannot read it.
    pub fn open(from: R) -> Result<(BackupHeader, BackupReader<R>), BackupError> {
        let mut reader =
            BackupReader { from, checksums: Checksums::new(), place: "its header".to_owned(), groups: 0, unread_files: 0 };
        let magic = reader.read(MAGIC.len()).map_err(|error| match error {
            BackupError::Cut { .. } => BackupError::Strange,
            other => other,
        })?;
        if magic != MAGIC {
            return Err(BackupError::Strange);
        }
        let Part::Head(head) = reader.part()? else { return Err(reader.damaged("the header is missing")) };
        if head.format > FORMAT || head.feature_level > FEATURE_LEVEL {
            return Err(BackupError::Newer { version: head.version });
        }
        reader.checksums.follow_format(head.format);

        let head = BackupHeader::from_wire(head).ok_or_else(|| reader.damaged("it has too many shards"))?;
        Ok((head, reader))
    }

    /// Reads the next section; `None` at the end of a complete backup.
    pub fn next_section(&mut self) -> Result<Option<BackupSection>, BackupError> {
        let whole = self.checksums.of_whole();
        match self.part()? {
            Part::Records(wire::Records { group, records, lacks }) if group > META.0 => {
                self.place = name_of(GroupId(group));
                let records = records.into_iter().map(|record| self.record(record)).collect::<Result<_, _>>()?;
                let lacks = Some(lacks).filter(|lacks| !lacks.is_empty());
                Ok(Some(BackupSection::Archive(ArchiveChunk { group: GroupId(group), records, lacks })))
            }
            Part::Group(wire::Group { group, index }) => {
                self.groups += 1;
                self.place = name_of(GroupId(group));
                Ok(Some(BackupSection::Group(GroupHeader { group: GroupId(group), index })))
            }
            Part::File(wire::FilePiece { blob, offset, bytes }) => {
                self.place = "the uploaded files".to_owned();
                let blob =
                    Blob::parse(&blob).filter(|blob| offset.checked_add(bytes.len() as u64).is_some_and(|end| end <= blob.size));
                let blob = blob.ok_or_else(|| self.damaged("a piece belongs to no valid file"))?;
                Ok(Some(BackupSection::File(FilePiece { blob, offset, bytes })))
            }
            Part::End(end) if end.groups != self.groups => Err(self.damaged("the next group is missing")),
            Part::End(end) if end.hash != whole => Err(BackupError::Damaged {
                place: "the sequence of its parts".to_owned(),
                reason: "some are missing, repeated or out of order".to_owned(),
            }),
            Part::End(end) => {
                self.unread_files = end.unread_files;
                Ok(None)
            }
            _ => Err(self.damaged("its parts are out of order")),
        }
    }

    fn record(&self, record: wire::Record) -> Result<Record, BackupError> {
        let wire::Record { index, part, time_ms, owner, kind, id_hash, body } = record;
        let kind = u8::try_from(kind).map_err(|_| self.damaged("an archive record has an unknown kind"))?;
        Ok(Record { index, part, time_ms, owner, kind, id_hash, body: body.into() })
    }

    /// The key-value pairs of the group whose header was just read. If any are missing or damaged, the iterator ends with one
    /// error.
    pub fn pairs(&mut self) -> impl Iterator<Item = Result<Pair, BackupError>> {
        let (mut end, mut is_over) = (wire::GroupEnd::default(), false);
        let parts = std::iter::from_fn(move || {
            if is_over {
                return None;
            }
            let part = self.part();
            is_over = !matches!(part, Ok(Part::Pairs(_)));
            match part {
                Ok(Part::Pairs(wire::Pairs { pairs })) => {
                    end.pairs += pairs.len() as u64;
                    end.bytes += pairs.iter().map(|pair| (pair.key.len() + pair.value.len()) as u64).sum::<u64>();
                    Some(pairs.into_iter().map(|pair| Ok((pair.key, pair.value))).collect::<Vec<_>>())
                }
                Ok(Part::GroupEnd(said)) if said == end => None,
                Ok(Part::GroupEnd(_)) => Some(vec![Err(self.damaged("some of its records are missing"))]),
                Ok(_) => Some(vec![Err(self.damaged("its parts are out of order"))]),
                Err(error) => Some(vec![Err(error)]),
            }
        });
        parts.flatten()
    }

    /// Checks that no data follows the backup's end marker.
    pub fn close(mut self) -> Result<(), BackupError> {
        let mut more = [0];
        match self.from.read(&mut more) {
            Ok(0) => Ok(()),
            Ok(_) => Err(BackupError::Damaged {
                place: "its end".to_owned(),
                reason: "unexpected data follows the end marker".to_owned(),
            }),
            Err(cause) => Err(BackupError::Read(cause)),
        }
    }

    fn part(&mut self) -> Result<Part, BackupError> {
        let mut length = [0; 4];
        length.copy_from_slice(&self.read(4)?);
        let bytes = u32::from_be_bytes(length) as usize;
        if bytes > PART_BYTES_MAX {
            return Err(self.damaged("a part exceeds the maximum length"));
        }
        let part = self.read(bytes)?;
        if self.read(DIGEST_BYTES)? != self.checksums.add(length, &part) {
            return Err(self.damaged("checksum mismatch"));
        }
        let part = wire::Part::decode(Bytes::from(part)).ok().and_then(|part| part.part);
        match part.ok_or_else(|| self.damaged("a part cannot be decoded"))? {
            Part::Failed(why) => Err(BackupError::Failed(why)),
            part => Ok(part),
        }
    }

    /// Reads exactly `bytes` bytes. The buffer grows as data arrives, so that a damaged length causes no large allocation.
    fn read(&mut self, bytes: usize) -> Result<Vec<u8>, BackupError> {
        let mut read = Vec::new();
        self.from.by_ref().take(bytes as u64).read_to_end(&mut read).map_err(BackupError::Read)?;
        if read.len() < bytes {
            return Err(BackupError::Cut { place: self.place.clone() });
        }
        Ok(read)
    }

    fn damaged(&self, reason: &str) -> BackupError {
        BackupError::Damaged { place: self.place.clone(), reason: reason.to_owned() }
    }
}

/// Whether `file` begins as a backup of any format does. The backup may be damaged or cut short.
pub fn begins_like_backup(file: impl Read) -> io::Result<bool> {
    let mut start = Vec::new();
    file.take(MAGIC.len() as u64).read_to_end(&mut start)?;
    Ok(start == MAGIC)
}
