//! Measures what uses the disk. It only reads files and takes no lock, so it works whether or not the node runs.

use std::cmp::Reverse;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::{fs, io};

use conclave_archive::usage_by_owner;
use conclave_muc::archive::{feed_only_archive, older_part};
use conclave_muc::events::EVENTS_ARCHIVE;
use conclave_raft::directory::Volume;
use serde::Serialize;

use super::reserve::{Reserve, noted_setting};
use crate::membership::raft_dir;
use crate::storage::archives::{self, Owner, OwnerNames};
use crate::storage::files;

#[derive(Serialize, Debug)]
pub struct DiskUsage {
    /// The size of the file system.
    pub size_bytes: u64,
    /// The free bytes available to the node.
    pub free_bytes: u64,
    /// The node raises the alarm `disk_full` when fewer bytes than this are free.
    pub reserve_bytes: u64,
    pub log_bytes: u64,
    /// The size of the state store, plus the snapshot files that are being transferred.
    pub state_bytes: u64,
    /// About how much of that a rewrite of the state store would free; 0 if it does not pay.
    pub reclaimable_bytes: u64,
    /// The total size of the archives of all shards that have a replica on this node.
    pub archive_bytes: u64,
    /// The size of the uploaded files.
    pub files_bytes: u64,
    /// All other files in the directory, such as copies of damaged files and the placeholder file that reserves space.
    pub other_bytes: u64,
    /// The rooms with the largest archives, the largest first.
    pub rooms: Vec<RoomUsage>,
    /// The accounts with the largest archives, the largest first.
    pub accounts: Vec<AccountUsage>,
    /// `None` if there are no events, or if no archives are to be listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub feed: Option<EventUsage>,
}

/// The part of the archives that the feed of events takes.
#[derive(Serialize, Debug, Default)]
pub struct EventUsage {
    pub events: u64,
    pub bytes: u64,
}

#[derive(Default)]
struct OwnerUsages {
    rooms: Vec<RoomUsage>,
    accounts: Vec<AccountUsage>,
    feed: EventUsage,
}

#[derive(Serialize, Debug)]
pub struct AccountUsage {
    pub account: String,
    pub messages: u64,
    pub bytes: u64,
}

#[derive(Serialize, Debug)]
pub struct RoomUsage {
    pub room: String,
    pub messages: u64,
    pub bytes: u64,
}

impl DiskUsage {
    /// Measures a data directory, and lists at most `rooms_max` rooms and as many accounts.
    ///
    /// # Errors
    /// The directory is not that of a node, or cannot be read.
    pub fn of(dir: &Path, rooms_max: usize) -> io::Result<DiskUsage> {
        fs::read_dir(raft_dir(dir))?;
        let volume = Volume::of(dir)?;
        let (log_bytes, state_bytes) = (bytes_below(&raft_dir(dir).join("log")), state_bytes(dir));
        let archive_bytes = bytes_below(&dir.join(archives::DIR));
        let files_bytes = bytes_below(&dir.join(files::DIR));
        let OwnerUsages { mut rooms, mut accounts, feed } = if rooms_max == 0 { OwnerUsages::default() } else { by_owner(dir)? };
        rooms.sort_by_key(|room| Reverse(room.bytes));
        rooms.truncate(rooms_max);
        accounts.sort_by_key(|account| Reverse(account.bytes));
        accounts.truncate(rooms_max);
        Ok(DiskUsage {
            size_bytes: volume.size,
            free_bytes: volume.free,
            reserve_bytes: Reserve::of(noted_setting(dir), volume.size).bytes,
            log_bytes,
            state_bytes,
            reclaimable_bytes: conclave_raft::reclaimable_bytes(&raft_dir(dir)),
            archive_bytes,
            files_bytes,
            other_bytes: bytes_below(dir).saturating_sub(log_bytes + state_bytes + archive_bytes + files_bytes),
            rooms,
            accounts,
            feed: (feed.events > 0).then_some(feed),
        })
    }
}

fn by_owner(dir: &Path) -> io::Result<OwnerUsages> {
    let (mut rooms, mut accounts) = (Vec::new(), Vec::new());
    let mut feed = EventUsage::default();
    for shard in entries(&dir.join(archives::DIR)).filter(|path| path.is_dir()) {
        let usages = usage_by_owner(&shard)?;
        if let Some(events) = usages.get(&EVENTS_ARCHIVE) {
            feed.events += events.records;
            feed.bytes += events.bytes;
        }

        for (archive, owner) in OwnerNames::read(&shard).owners {
            feed.bytes += usages.get(&feed_only_archive(archive)).map_or(0, |usage| usage.bytes);

            let parts: Vec<_> = [archive, older_part(archive)].iter().filter_map(|part| usages.get(part)).collect();
            if parts.is_empty() {
                continue;
            }

            let messages = parts.iter().map(|usage| usage.records).sum();
            let bytes = parts.iter().map(|usage| usage.bytes).sum();
            match owner {
                Owner::Room(room) => rooms.push(RoomUsage { room: room.to_string(), messages, bytes }),
                Owner::Account(account) => accounts.push(AccountUsage { account: account.to_string(), messages, bytes }),
            }
        }
    }
    Ok(OwnerUsages { rooms, accounts, feed })
}

pub(crate) fn state_bytes(dir: &Path) -> u64 {
    ["state", "snapshots", "backups"].iter().map(|part| bytes_below(&raft_dir(dir).join(part))).sum()
}

/// The disk space used by all files below `dir`. Files that the node deletes during the scan do not count.
pub fn bytes_below(dir: &Path) -> u64 {
    let bytes = |path: &Path| match fs::symlink_metadata(path) {
        Ok(found) if found.is_dir() => bytes_below(path),
        found => found.map_or(0, |file| file.blocks() * 512),
    };
    entries(dir).map(|path| bytes(&path)).sum()
}

fn entries(dir: &Path) -> impl Iterator<Item = std::path::PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path())
}
