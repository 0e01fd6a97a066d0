//! Reads a backup, part by part, in flat memory.

use std::io::Read;

use bytes::Bytes;
use conclave_archive::Record;
use conclave_cluster::meta::FEATURE_LEVEL;
use conclave_raft::{GroupId, Pair};
use prost::Message;
use sha2::{Digest, Sha256};

use super::contents::Head;
use super::{BackupError, DIGEST_BYTES, FORMAT, MAGIC, META, PART_BYTES_MAX, name_of, wire};
use wire::part::Part;

/// A backup that is being read.
pub struct Reader<R> {
    from: R,
    digest: Sha256,
    /// The reader's position, for error messages.
    place: String,
    groups: u32,
}

/// What comes next in a backup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Section {
    /// Some of a shard's archive. Its state comes behind all of it.
    Archive(Archived),
    /// The state of a group follows. Its pairs must be read before anything else.
    Group(Group),
}

/// Some records of a shard's archive, in their order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Archived {
    /// The group of the shard.
    pub group: GroupId,
    pub records: Vec<Record>,
    /// A description of what could not be read when the backup was created.
    pub lacks: Option<String>,
}

/// The state of a group follows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Group {
    /// The group.
    pub group: GroupId,
    /// The last entry that the state holds.
    pub index: u64,
}

impl<R: Read> Reader<R> {
    /// Reads the beginning of a backup.
    ///
    /// # Errors
    /// The input is not a backup, or this version cannot read it.
    pub fn open(from: R) -> Result<(Head, Reader<R>), BackupError> {
        let mut reader = Reader { from, digest: Sha256::new(), place: "its header".to_owned(), groups: 0 };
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
        let head = Head::from_wire(head).ok_or_else(|| reader.damaged("it has too many shards"))?;
        Ok((head, reader))
    }

    /// `None`: the backup is complete.
    pub fn next_section(&mut self) -> Result<Option<Section>, BackupError> {
        match self.part()? {
            Part::Records(wire::Records { group, records, lacks }) if group > META.0 => {
                self.place = name_of(GroupId(group));
                let records = records.into_iter().map(|record| self.record(record)).collect::<Result<_, _>>()?;
                let lacks = Some(lacks).filter(|lacks| !lacks.is_empty());
                Ok(Some(Section::Archive(Archived { group: GroupId(group), records, lacks })))
            }
            Part::Group(wire::Group { group, index }) => {
                self.groups += 1;
                self.place = name_of(GroupId(group));
                Ok(Some(Section::Group(Group { group: GroupId(group), index })))
            }
            Part::End(wire::End { groups }) if groups == self.groups => Ok(None),
            Part::End(_) => Err(self.damaged("the next group is missing")),
            _ => Err(self.damaged("its parts are out of order")),
        }
    }

    fn record(&self, record: wire::Record) -> Result<Record, BackupError> {
        let wire::Record { index, part, time_ms, owner, kind, id_hash, body } = record;
        let kind = u8::try_from(kind).map_err(|_| self.damaged("an archive record has an unknown kind"))?;
        Ok(Record { index, part, time_ms, owner, kind, id_hash, body: body.into() })
    }

    /// The pairs of the group that was begun. The last item is an error unless all of them came. After an error nothing comes.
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

    /// Checks that nothing follows a whole backup in its file.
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
        let length = u32::from_be_bytes(length) as usize;
        if length > PART_BYTES_MAX {
            return Err(self.damaged("a part exceeds the maximum length"));
        }
        let part = self.read(length)?;
        let digest = self.digest.clone().finalize();
        if self.read(DIGEST_BYTES)? != digest[..] {
            return Err(self.damaged("checksum mismatch"));
        }
        let part = wire::Part::decode(Bytes::from(part)).ok().and_then(|part| part.part);
        match part.ok_or_else(|| self.damaged("a part cannot be decoded"))? {
            Part::Failed(why) => Err(BackupError::Failed(why)),
            part => Ok(part),
        }
    }

    /// Nothing is allocated for bytes that do not come.
    fn read(&mut self, bytes: usize) -> Result<Vec<u8>, BackupError> {
        let mut read = Vec::new();
        self.from.by_ref().take(bytes as u64).read_to_end(&mut read).map_err(BackupError::Read)?;
        if read.len() < bytes {
            return Err(BackupError::Cut { place: self.place.clone() });
        }
        self.digest.update(&read);
        Ok(read)
    }

    fn damaged(&self, reason: &str) -> BackupError {
        BackupError::Damaged { place: self.place.clone(), reason: reason.to_owned() }
    }
}
