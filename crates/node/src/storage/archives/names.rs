//! Maps archive numbers to the JIDs of rooms and accounts, in a text file beside the segments, for `conclave disk`. Archive
//! records do not contain the JIDs, and the state store is locked while the node runs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use conclave_cluster::Shard;
use conclave_cluster::shard::trash::TrashedRoom;
use conclave_muc::archive::{Archived, whole_archive};
use conclave_raft::Pair;
use conclave_raft::directory::{DEFAULT_MODE, Durability, replace_file};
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
    /// The archives that have begun since the last save.
    added: Vec<u64>,
    has_removed: bool,
    /// Whether this process wrote all of the file. A crash may have torn the last line of an earlier one.
    may_append: bool,
}

impl OwnerNames {
    /// Reads the file `rooms` in `dir`, the directory of a shard's archive. Skips lines without a valid JID.
    pub fn read(dir: &Path) -> OwnerNames {
        let path = dir.join("rooms");
        let line = |line: &str| {
            let (archive, jid) = line.strip_suffix('\n')?.split_once(' ')?;
            let owner = match jid.strip_suffix(ACCOUNT_SUFFIX) {
                Some(account) => BareJid::parse(account).map(Owner::Account),
                None => BareJid::parse(jid).map(Owner::Room),
            };
            Some((archive.parse().ok()?, owner.ok()?))
        };
        let bytes = fs::read(&path).unwrap_or_default();
        let owners = String::from_utf8_lossy(&bytes).split_inclusive('\n').filter_map(line).collect();
        OwnerNames { path, owners, added: Vec::new(), has_removed: false, may_append: false }
    }

    pub(super) fn note(&mut self, names: Vec<Named>) {
        for (archive, owner) in names {
            let Some(owner) = owner else {
                self.has_removed |= self.owners.remove(&archive).is_some();
                continue;
            };
            if self.owners.insert(archive, owner).is_none() {
                self.added.push(archive);
            }
        }
    }

    /// Writes the JIDs to disk if they have changed. A failed or unsynced write is harmless, because the node records all
    /// owners again when it next starts.
    pub(super) fn save(&mut self) {
        let added = std::mem::take(&mut self.added);
        let has_removed = std::mem::take(&mut self.has_removed);
        if added.is_empty() && !has_removed {
            return;
        }
        if self.may_append && !has_removed && self.append(&added).is_ok() {
            return;
        }

        let written = self.rewrite().inspect_err(|cause| debug!("could not write {}: {cause}", self.path.display()));
        self.may_append = written.is_ok();
    }

    fn append(&self, archives: &[u64]) -> io::Result<()> {
        let lines: String = archives.iter().filter_map(|archive| self.owners.get_key_value(archive)).map(line).collect();
        File::options().append(true).open(&self.path)?.write_all(lines.as_bytes())
    }

    fn rewrite(&self) -> io::Result<()> {
        let lines: String = self.owners.iter().map(line).collect();
        replace_file(&self.path, lines.as_bytes(), DEFAULT_MODE, Durability::Unsynced)
    }
}

fn line((archive, owner): (&u64, &Owner)) -> String {
    match owner {
        Owner::Room(room) => format!("{archive} {room}\n"),
        Owner::Account(account) => format!("{archive} {account}{ACCOUNT_SUFFIX}\n"),
    }
}

pub(super) fn of_changes(archived: &[Archived]) -> Vec<Named> {
    let named = |change: &Archived| match change {
        Archived::Kept(kept) | Archived::Imported(kept) => {
            Some((whole_archive(kept.archive), Some(Owner::Room(kept.message.room.clone()))))
        }
        Archived::OfAccount(message) | Archived::ImportedOfAccount(message) => {
            Some((whole_archive(message.archive), Some(Owner::Account(message.account.clone()))))
        }
        Archived::Ended { archive, .. } => Some((*archive, None)),
        Archived::Retracted(_) | Archived::WipedOfAccount { .. } | Archived::Trimmed { .. } | Archived::Event(_) => None,
    };
    archived.iter().filter_map(named).collect()
}

/// The archive number and JID of each room and account in `state`. `pairs` are the stored records of `state`; their keys
/// contain the room JIDs (see `proto/room.proto`).
pub(super) fn of_state(state: &Shard, pairs: &[Pair]) -> Vec<Named> {
    let named = |(key, _): &Pair| {
        let jid = std::str::from_utf8(key.strip_prefix(b"room/")?.strip_suffix(b"\0head")?).ok()?;
        let room = state.room(&BareJid::parse(jid).ok()?)?;
        Some((room.state()?.archive?, Some(Owner::Room(room.jid().clone()))))
    };
    let accounts =
        state.accounts().all_data().filter_map(|(account, data)| Some((data.archive?, Some(Owner::Account(account.clone())))));
    let trashed = state
        .trash()
        .after(0)
        .filter_map(|(_, TrashedRoom { room, .. })| Some((room.archive()?, Some(Owner::Room(room.jid().clone())))));
    pairs.iter().filter_map(named).chain(trashed).chain(accounts).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn a_new_owner_is_appended_unless_the_file_may_be_torn() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("rooms");
        fs::write(&path, "1 a@c\n2 b").unwrap();
        let mut names = OwnerNames::read(dir.path());

        for (archive, room, text, is_appended) in [
            (2, Some("b@c"), "1 a@c\n2 b@c\n", false),
            (3, Some("c@c"), "1 a@c\n2 b@c\n3 c@c\n", true),
            (1, None, "2 b@c\n3 c@c\n", false),
        ] {
            let inode = fs::metadata(&path).unwrap().ino();
            names.note(vec![(archive, room.map(|room| Owner::Room(BareJid::from_stored(room))))]);
            names.save();

            assert_eq!(fs::read_to_string(&path).unwrap(), text);
            assert_eq!(fs::metadata(&path).unwrap().ino() == inode, is_appended, "{text}");
        }
    }
}
