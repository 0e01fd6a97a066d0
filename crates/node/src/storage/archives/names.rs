//! Maps archive numbers to the JIDs of rooms and accounts, in a text file beside the segments, for `conclave disk`. Archive
//! records do not contain the JIDs, and the state store is locked while the node runs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use conclave_cluster::Shard;
use conclave_muc::archive::Archived;
use conclave_raft::Pair;
use conclave_xmpp::BareJid;
use tracing::debug;

/// Ends the line of an account. Earlier releases skip such lines.
const ACCOUNT_SUFFIX: &str = " account";

pub(crate) enum Owner {
    Room(BareJid),
    Account(BareJid),
}

/// The number of an archive, and its owner; `None` if the archive has ended.
pub(super) type Named = (u64, Option<Owner>);

pub(crate) struct OwnerNames {
    path: PathBuf,
    pub owners: BTreeMap<u64, Owner>,
    is_changed: bool,
}

impl OwnerNames {
    /// Reads the file `rooms` in `dir`, the directory of a shard's archive. Skips lines without a valid JID.
    pub fn read(dir: &Path) -> OwnerNames {
        let path = dir.join("rooms");
        let line = |line: &str| {
            let (archive, jid) = line.split_once(' ')?;
            let owner = match jid.strip_suffix(ACCOUNT_SUFFIX) {
                Some(account) => BareJid::parse(account).map(Owner::Account),
                None => BareJid::parse(jid).map(Owner::Room),
            };
            Some((archive.parse().ok()?, owner.ok()?))
        };
        let owners = fs::read_to_string(&path).unwrap_or_default().lines().filter_map(line).collect();
        OwnerNames { path, owners, is_changed: false }
    }

    pub(super) fn note(&mut self, names: Vec<Named>) {
        for (archive, owner) in names {
            self.is_changed |= match owner {
                Some(owner) => self.owners.insert(archive, owner).is_none(),
                None => self.owners.remove(&archive).is_some(),
            };
        }
    }

    /// Writes the JIDs to disk if they have changed. A failed or unsynced write is harmless, because the node records all
    /// owners again when it next starts.
    pub(super) fn save(&mut self) {
        if !std::mem::take(&mut self.is_changed) {
            return;
        }
        let line = |(archive, owner): (&u64, &Owner)| match owner {
            Owner::Room(room) => format!("{archive} {room}\n"),
            Owner::Account(account) => format!("{archive} {account}{ACCOUNT_SUFFIX}\n"),
        };
        let lines: Vec<String> = self.owners.iter().map(line).collect();
        let unfinished = self.path.with_extension("new");
        if let Err(cause) = fs::write(&unfinished, lines.concat()).and_then(|()| fs::rename(&unfinished, &self.path)) {
            debug!("could not write {}: {cause}", self.path.display());
        }
    }
}

pub(super) fn of_changes(archived: &[Archived]) -> Vec<Named> {
    let named = |change: &Archived| match change {
        Archived::Kept(kept) | Archived::Imported(kept) => Some((kept.archive, Some(Owner::Room(kept.message.room.clone())))),
        Archived::OfAccount(message) => Some((message.archive, Some(Owner::Account(message.account.clone())))),
        Archived::Ended { archive, .. } => Some((*archive, None)),
        Archived::Retracted(_) => None,
    };
    archived.iter().filter_map(named).collect()
}

/// The archive number and JID of each room and account in `state`. `pairs` are the stored records of `state`; their keys
/// contain the room JIDs (see `proto/room.proto`).
pub(super) fn of_state(state: &Shard, pairs: &[Pair]) -> Vec<Named> {
    let named = |(key, _): &Pair| {
        let jid = std::str::from_utf8(key.strip_prefix(b"room/")?.strip_suffix(b"\0head")?).ok()?;
        let room = state.room(&BareJid::parse(jid).ok()?)?.state()?;
        Some((room.archive?, Some(Owner::Room(room.jid))))
    };
    let accounts =
        state.accounts().all_data().filter_map(|(account, data)| Some((data.archive?, Some(Owner::Account(account.clone())))));
    pairs.iter().filter_map(named).chain(accounts).collect()
}
