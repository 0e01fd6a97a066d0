//! Maps archive numbers to the JIDs of rooms and accounts, in a text file beside the segments. `conclave disk` needs this file to name the rooms.
//! Archive records do not contain the JIDs, and the state store is locked while the node runs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use conclave_cluster::Shard;
use conclave_muc::archive::Archived;
use conclave_raft::Pair;
use conclave_xmpp::BareJid;
use tracing::debug;

/// The number of a room's archive, and the room's JID. The JID is `None` if the room has ended.
pub(super) type Named = (u64, Option<BareJid>);

pub(crate) struct RoomNames {
    path: PathBuf,
    pub rooms: BTreeMap<u64, BareJid>,
    is_changed: bool,
}

impl RoomNames {
    /// Reads the file `rooms` in `dir`, the directory of a shard's archive. Skips lines without a valid JID.
    pub fn read(dir: &Path) -> RoomNames {
        let path = dir.join("rooms");
        let line = |line: &str| {
            let (archive, room) = line.split_once(' ')?;
            Some((archive.parse().ok()?, BareJid::parse(room).ok()?))
        };
        let rooms = fs::read_to_string(&path).unwrap_or_default().lines().filter_map(line).collect();
        RoomNames { path, rooms, is_changed: false }
    }

    pub(super) fn note(&mut self, names: Vec<Named>) {
        for (archive, room) in names {
            self.is_changed |= match room {
                Some(room) => self.rooms.insert(archive, room).is_none(),
                None => self.rooms.remove(&archive).is_some(),
            };
        }
    }

    /// Writes the room JIDs to disk if they have changed. A failed or unsynced write is harmless, because the node records all
    /// rooms again when it next starts.
    pub(super) fn save(&mut self) {
        if !std::mem::take(&mut self.is_changed) {
            return;
        }
        let lines: Vec<String> = self.rooms.iter().map(|(archive, room)| format!("{archive} {room}\n")).collect();
        let unfinished = self.path.with_extension("new");
        if let Err(cause) = fs::write(&unfinished, lines.concat()).and_then(|()| fs::rename(&unfinished, &self.path)) {
            debug!("could not write {}: {cause}", self.path.display());
        }
    }
}

pub(super) fn of_changes(archived: &[Archived]) -> Vec<Named> {
    let named = |change: &Archived| match change {
        Archived::Kept(kept) => Some((kept.archive, Some(kept.message.room.clone()))),
        Archived::OfAccount(message) => Some((message.archive, Some(message.account.clone()))),
        Archived::Ended { archive, .. } => Some((*archive, None)),
        Archived::Retracted(_) => None,
    };
    archived.iter().filter_map(named).collect()
}

/// The archive number and JID of each room and account in `state`. `pairs` are the stored records of `state`; their keys contain the room
/// JIDs (see `proto/room.proto`).
pub(super) fn of_state(state: &Shard, pairs: &[Pair]) -> Vec<Named> {
    let named = |(key, _): &Pair| {
        let jid = std::str::from_utf8(key.strip_prefix(b"room/")?.strip_suffix(b"\0head")?).ok()?;
        let room = state.room(&BareJid::parse(jid).ok()?)?.state()?;
        Some((room.archive?, Some(room.jid)))
    };
    let accounts = state.accounts().all_data().filter_map(|(account, data)| Some((data.archive?, Some(account.clone()))));
    pairs.iter().filter_map(named).chain(accounts).collect()
}
