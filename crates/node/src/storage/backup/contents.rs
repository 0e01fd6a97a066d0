//! What is in a backup.

use std::collections::BTreeSet;
use std::io::Read;

use conclave_cluster::meta::{Meta, is_account, is_room};
use conclave_muc::archive;
use conclave_raft::GroupId;

use super::{Archived, BackupError, FORMAT, FORMAT_WITHOUT_ARCHIVES, META, Reader, Section, wire};

/// What a backup is of, and who made it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Head {
    /// The version of the program that made it.
    pub version: String,
    /// The feature level of the cluster.
    pub feature_level: u32,
    /// When it was begun, in seconds since 1970.
    pub time: u64,
    /// The name of the cluster.
    pub cluster: String,
    /// The domain of the accounts.
    pub domain: String,
    /// The domain of the rooms.
    pub service_domain: String,
    /// How many shards the cluster has.
    pub shards: u16,
    /// Whether it was made of the directories of nodes that did not run.
    pub salvaged: bool,
}

/// What is in a backup, in numbers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Contents {
    /// The groups whose states are in it.
    pub groups: BTreeSet<GroupId>,
    /// Rooms.
    pub rooms: u64,
    /// Accounts.
    pub accounts: u64,
    /// Bytes of all states.
    pub bytes: u64,
    /// Messages in the archives of rooms.
    pub archived: u64,
    /// What could not be read of archives, for people.
    pub lacks: Vec<String>,
}

impl Head {
    /// For a backup of the cluster that this state of meta describes, begun at this time.
    pub fn of(meta: &Meta, time: u64, salvaged: bool) -> Head {
        let said = |key: &str| meta.service().get(key).cloned().unwrap_or_default();
        Head {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            feature_level: meta.feature_level(),
            time,
            cluster: meta.cluster().to_owned(),
            domain: said("domain"),
            service_domain: said("service_domain"),
            shards: meta.shards(),
            salvaged,
        }
    }

    pub(super) fn to_wire(&self) -> wire::Head {
        let Head { version, feature_level, time, cluster, domain, service_domain, shards, salvaged } = self.clone();
        let shards = shards.into();
        let format = if feature_level < archive::SINCE_LEVEL { FORMAT_WITHOUT_ARCHIVES } else { FORMAT };
        wire::Head { format, version, feature_level, time, cluster, domain, service_domain, shards, salvaged }
    }

    pub(super) fn from_wire(head: wire::Head) -> Option<Head> {
        let wire::Head { version, feature_level, time, cluster, domain, service_domain, shards, salvaged, .. } = head;
        let shards = u16::try_from(shards).ok()?;
        Some(Head { version, feature_level, time, cluster, domain, service_domain, shards, salvaged })
    }
}

impl Contents {
    /// Reads a backup to its end, and counts what is in it.
    ///
    /// # Errors
    /// It is not whole.
    pub fn read<R: Read>(reader: &mut Reader<R>) -> Result<Contents, BackupError> {
        let mut contents = Contents::default();
        while let Some(section) = reader.next_section()? {
            let group = match section {
                Section::Archive(archived) => {
                    contents.count_archived(&archived);
                    continue;
                }
                Section::Group(group) => group,
            };
            contents.groups.insert(group.group);
            for pair in reader.pairs() {
                let (key, value) = pair?;
                contents.count(group.group, &key, &value);
            }
        }
        Ok(contents)
    }

    /// Counts some of an archive.
    pub fn count_archived(&mut self, archived: &Archived) {
        self.archived += archived.records.iter().filter(|record| crate::archives::is_message(record)).count() as u64;
        self.lacks.extend(archived.lacks.clone());
    }

    /// Counts a record of a group's state.
    pub fn count(&mut self, group: GroupId, key: &[u8], value: &[u8]) {
        self.rooms += u64::from(group != META && is_room(key));
        self.accounts += u64::from(group == META && is_account(key));
        self.bytes += (key.len() + value.len()) as u64;
    }

    /// The shards of the cluster whose states are not in the backup.
    pub fn missing(&self, head: &Head) -> Vec<u16> {
        (0..head.shards).filter(|shard| !self.groups.contains(&GroupId(u32::from(*shard) + 1))).collect()
    }
}
