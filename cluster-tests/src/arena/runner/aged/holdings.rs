//! Accounts, archived messages and files, in a form that lets a run compare a disk with what was acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use conclave_archive::Remains;
use conclave_cluster::shard::map::ShardMap;
use conclave_cluster::wire::archive::{encode, encode_of_account};
use conclave_muc::archive::{Archived, room_archive};
use conclave_node::storage::{archives, files};
use conclave_xmpp::BareJid;

use super::SHARDS;
use crate::judge::evidence::bare;
use crate::judge::{Admission, Event, History, PhoneEvent};
use crate::traffic::phones::http::sha256;

#[derive(Default)]
pub(super) struct Holdings {
    /// The names, without the domain.
    pub accounts: BTreeSet<String>,
    pub shards: BTreeMap<u16, ShardHoldings>,
}

#[derive(Default)]
pub(super) struct ShardHoldings {
    pub messages: BTreeSet<Message>,
    /// The SHA-256 of each file.
    pub files: BTreeSet<String>,
}

/// A message as an archive stores it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Message {
    /// The index of its log entry.
    pub index: u64,
    /// The id of the room's or the account's archive.
    pub archive: u64,
    pub body: Vec<u8>,
}

pub(super) fn shard_of(jid: &str) -> u16 {
    ShardMap::new(SHARDS).shard_of(&BareJid::from_stored(jid))
}

impl Holdings {
    pub fn shard(&mut self, shard: u16) -> &mut ShardHoldings {
        self.shards.entry(shard).or_default()
    }

    /// Adds the uploads and registrations that nodes have acknowledged.
    pub fn add_history(&mut self, history: &History) {
        for line in &history.lines {
            match &line.event {
                Event::Phone(PhoneEvent::Put { status: Some(201), sha256, .. }) => {
                    self.shard(shard_of(bare(&line.session))).files.insert(sha256.clone());
                }
                Event::Phone(PhoneEvent::Registered { admission: Admission::Accepted, account, .. }) => {
                    self.accounts.insert(account.clone());
                }
                _ => {}
            }
        }
    }
}

impl ShardHoldings {
    /// Reads the disk of a stopped node.
    pub fn read(node_dir: &Path, shard: u16) -> Result<ShardHoldings, String> {
        let dir = node_dir.join(files::DIR).join(shard.to_string());
        let files = hashes_in(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
        Ok(ShardHoldings { messages: read_archives([node_dir], shard)?, files })
    }

    /// Applies the changes that the committed entries make. By I3, these include each acknowledged message.
    pub fn apply(&mut self, changes: &[Archived]) {
        for change in changes {
            let archive = change.archive();
            let message = |body| Message { index: change.index(), archive, body };
            match change {
                Archived::Kept(kept) | Archived::Imported(kept) => {
                    self.messages.insert(message(encode(kept)));
                }
                Archived::OfAccount(direct) | Archived::ImportedOfAccount(direct) => {
                    self.messages.insert(message(encode_of_account(direct)));
                }
                Archived::Retracted(tombstone) => self.messages.retain(|message| message.index != tombstone.of),
                Archived::WipedOfAccount { tombstone, .. } => self.messages.retain(|message| message.index != tombstone.index),
                Archived::Trimmed { messages, .. } => {
                    self.messages
                        .retain(|message| room_archive(message.archive) != archive || !messages.contains(&message.index));
                }
                Archived::Event(_) => {}
                Archived::Ended { .. } => self.messages.retain(|message| message.archive != archive),
            }
        }
    }
}

/// The intact records that any of these stopped nodes has in the archive of a shard.
pub(super) fn read_archives(node_dirs: impl IntoIterator<Item: AsRef<Path>>, shard: u16) -> Result<BTreeSet<Message>, String> {
    let unreadable = |error| format!("cannot read the archive of shard {shard}: {error}");
    let dirs = node_dirs.into_iter().map(|dir| dir.as_ref().join(archives::DIR).join(shard.to_string()));

    let mut messages = BTreeSet::new();
    for record in Remains::of(dirs).map_err(unreadable)? {
        let record = record.map_err(unreadable)?;
        messages.insert(Message { index: record.index, archive: record.owner, body: record.body });
    }
    Ok(messages)
}

fn hashes_in(dir: &Path) -> std::io::Result<BTreeSet<String>> {
    if !dir.exists() {
        return Ok(BTreeSet::new());
    }
    fs::read_dir(dir)?.map(|entry| Ok(sha256(&fs::read(entry?.path())?))).collect()
}
