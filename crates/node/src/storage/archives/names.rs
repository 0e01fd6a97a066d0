//! The room of each archive, in a text file beside the segments. Only `conclave disk` reads it: the records do not name their
//! rooms, and a running node keeps its state database locked.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use conclave_cluster::Shard;
use conclave_muc::archive::Archived;
use conclave_raft::Pair;
use conclave_xmpp::BareJid;
use tracing::debug;

/// An archive, and its room; `None`: the archive has ended.
pub(super) type Named = (u64, Option<BareJid>);

/// The rooms of one shard.
pub(crate) struct RoomNames {
    path: PathBuf,
    pub rooms: BTreeMap<u64, BareJid>,
    is_changed: bool,
}

impl RoomNames {
    /// Reads them in the directory of a shard's archive. A line without a valid JID is left out.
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

    /// Needs no sync, and may fail: the next start notes all rooms again.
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
        Archived::Ended { archive, .. } => Some((*archive, None)),
        Archived::Retracted(_) => None,
    };
    archived.iter().filter_map(named).collect()
}

/// The rooms of a state, which was read from these pairs. `proto/room.proto` describes their keys.
pub(super) fn of_state(state: &Shard, pairs: &[Pair]) -> Vec<Named> {
    let named = |(key, _): &Pair| {
        let jid = std::str::from_utf8(key.strip_prefix(b"room/")?.strip_suffix(b"\0head")?).ok()?;
        let room = state.room(&BareJid::parse(jid).ok()?)?.state()?;
        Some((room.archive?, Some(room.jid)))
    };
    pairs.iter().filter_map(named).collect()
}
