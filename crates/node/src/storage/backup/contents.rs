//! The header of a backup, and a summary of its contents.

use std::collections::BTreeSet;
use std::io::Read;

use conclave_accounts::files::FileStage;
use conclave_cluster::shard::restore::is_room;
use conclave_cluster::shard::stored_files::file_in;
use conclave_meta::{Meta, is_account};
use conclave_raft::GroupId;

use super::{ArchiveChunk, BackupError, BackupReader, BackupSection, FORMAT, FilePiece, META, wire};
use crate::planted::{self, Bug};

/// Describes the cluster that was backed up, and the program that wrote the backup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BackupHeader {
    /// The version of the program that wrote the backup.
    pub version: String,
    /// The level of the stored data. In a salvage of old directories, it is lower than any at which this version serves.
    pub feature_level: u32,
    /// When the backup started, in seconds since 1970.
    pub time: u64,
    pub cluster: String,
    /// The domain of the accounts.
    pub domain: String,
    /// The domain of the rooms.
    pub service_domain: String,
    pub shards: u16,
    /// Whether the backup was salvaged from the directories of stopped nodes.
    pub salvaged: bool,
}

/// A summary of a backup's contents.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Contents {
    /// The groups whose states the backup contains.
    pub groups: BTreeSet<GroupId>,
    pub rooms: u64,
    pub accounts: u64,
    /// The total size of the states of all groups.
    pub bytes: u64,
    /// The number of messages in the archives of all rooms.
    pub archived: u64,
    /// Descriptions of the archive parts that could not be read.
    pub lacks: Vec<String>,
    /// The number of uploaded files that the states name, without those in a bucket.
    pub files_named: u64,
    /// The number of those whose bytes the backup has.
    pub files: u64,
    /// The number of uploaded files in a bucket. No backup has their bytes.
    pub files_in_bucket: u64,
    /// The number of uploaded files that should be in the backup, but that did not fit, or that no node could read.
    pub files_unread: u64,
}

impl BackupHeader {
    /// The header for a backup of the cluster that `meta` describes. `time` is the start time in seconds since 1970.
    pub fn of(meta: &Meta, time: u64, salvaged: bool) -> BackupHeader {
        let said = |key: &str| meta.service().get(key).cloned().unwrap_or_default();
        BackupHeader {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            feature_level: meta.topology().feature_level(),
            time,
            cluster: meta.topology().cluster().to_owned(),
            domain: said("domain"),
            service_domain: said("service_domain"),
            shards: meta.topology().shards(),
            salvaged,
        }
    }

    pub(super) fn to_wire(&self) -> wire::Head {
        let BackupHeader { version, feature_level, time, cluster, domain, service_domain, shards, salvaged } = self.clone();
        let shards = shards.into();
        wire::Head { format: FORMAT, version, feature_level, time, cluster, domain, service_domain, shards, salvaged }
    }

    pub(super) fn from_wire(head: wire::Head) -> Option<BackupHeader> {
        let wire::Head { version, feature_level, time, cluster, domain, service_domain, shards, salvaged, .. } = head;
        let shards = u16::try_from(shards).ok()?;
        Some(BackupHeader { version, feature_level, time, cluster, domain, service_domain, shards, salvaged })
    }
}

impl Contents {
    /// Reads a backup to its end, and counts its contents.
    ///
    /// # Errors
    /// The backup is damaged or incomplete.
    pub fn read<R: Read>(reader: &mut BackupReader<R>) -> Result<Contents, BackupError> {
        let mut contents = Contents::default();
        while let Some(section) = reader.next_section()? {
            let group = match section {
                BackupSection::Archive(archived) => {
                    contents.count_archived(&archived);
                    continue;
                }
                BackupSection::File(piece) => {
                    contents.count_piece(&piece);
                    continue;
                }
                BackupSection::Group(group) => group,
            };
            contents.groups.insert(group.group);
            for pair in reader.pairs() {
                let (key, value) = pair?;
                contents.count(group.group, &key, &value);
            }
        }

        contents.files_unread = reader.unread_files;
        Ok(contents)
    }

    /// Whether the backup has all that it was meant to have. Files that were left out on purpose do not count.
    pub fn is_whole(&self) -> bool {
        (self.lacks.is_empty() || planted::is(Bug::IncompleteBackupKept)) && self.files_unread == 0
    }

    pub fn count_archived(&mut self, archived: &ArchiveChunk) {
        self.archived += archived.records.iter().filter(|record| crate::storage::archives::is_message(record)).count() as u64;
        self.lacks.extend(archived.lacks.clone());
    }

    pub fn count_piece(&mut self, piece: &FilePiece) {
        self.files += u64::from(piece.offset + piece.bytes.len() as u64 == piece.blob.size);
    }

    /// Counts a record of a group's state.
    pub fn count(&mut self, group: GroupId, key: &[u8], value: &[u8]) {
        self.rooms += u64::from(group != META && is_room(key));
        self.accounts += u64::from(group == META && is_account(key));
        if let Some(FileStage::Stored(content)) = file_in(key, value).map(|(_, record)| record.stage) {
            self.files_named += u64::from(!content.is_in_bucket);
            self.files_in_bucket += u64::from(content.is_in_bucket);
        }
        self.bytes += (key.len() + value.len()) as u64;
    }

    /// Lists the shards that are missing from the backup.
    pub fn missing(&self, head: &BackupHeader) -> Vec<u16> {
        (0..head.shards).filter(|shard| !self.groups.contains(&GroupId(u32::from(*shard) + 1))).collect()
    }
}
