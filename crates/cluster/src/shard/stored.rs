//! Converts a shard's state to records of the state store: either the whole state, or the changes since the last checkpoint.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::{BoundSessions, DataChange};
use conclave_meta::{RecordChange, StoredPair, Undecodable};
use conclave_muc::Room;
use conclave_xmpp::BareJid;

use crate::planted::{self, Bug};
use crate::shard::interner::Interner;
use crate::shard::packing::{Layout, PackCursor};
use crate::shard::ring::Ring;
use crate::shard::values::Values;
use crate::shard::{Shard, stored_accounts, stored_files, stored_room, stored_roster, stored_sessions, stored_trash};
use crate::wire;

/// The key of the shard's header record. The record holds the epoch and the newest entry's sequence number and time.
pub(super) const HEAD: &[u8] = b"head";

/// The key prefix for a session's logged request numbers. The session id completes the key. A home uses these numbers to detect
/// retries.
const REPEATS: &[u8] = b"repeat/";

/// Tracks what has changed since the last checkpoint.
#[derive(Debug, Default)]
pub struct Dirty {
    /// Each room that changed since the last checkpoint, with its old state. `None` means that the checkpoint lacks the room.
    rooms: BTreeMap<BareJid, Option<Room>>,
    /// For each room, the JIDs with a changed affiliation. Omits rooms that were created or destroyed after the last checkpoint.
    affiliates: BTreeMap<BareJid, BTreeSet<BareJid>>,
    /// All bound sessions, as they were at the last checkpoint.
    sessions: BoundSessions,
    /// The accounts whose sessions, data or generation may differ from those in `sessions`.
    pub(crate) accounts: BTreeSet<BareJid>,
    /// The shard stores each session's request numbers to detect retries. This set has the id of each session whose numbers
    /// changed after the last checkpoint.
    pub(crate) repeats: BTreeSet<u64>,
    /// The cursor of the last checkpoint.
    packed: PackCursor,
    /// Whether a `Pack` entry was applied after the last checkpoint.
    pub(crate) has_packed_batch: bool,
}

impl Dirty {
    /// Call this before changing `room`. On the first change since the last checkpoint, it saves the room's old state.
    pub(crate) fn room(&mut self, jid: &BareJid, room: &Room) {
        let is_stored = !room.is_absent() || room.tombstone().is_some();
        if !self.rooms.contains_key(jid) {
            self.rooms.insert(jid.clone(), is_stored.then(|| room.clone()));
            self.affiliates.extend((!room.is_absent()).then(|| (jid.clone(), BTreeSet::new())));
        }
    }

    pub(super) fn has_room(&self, jid: &BareJid) -> bool {
        self.rooms.contains_key(jid)
    }

    /// Frees the old form of accounts that have only been encoded. If an account has changed, the next checkpoint does that.
    pub(super) fn release_unchanged(&mut self, sessions: &BoundSessions) {
        if self.accounts.is_empty() {
            self.sessions.share_memory_with(sessions);
        }
    }

    /// Marks the changed affiliations of `room` for the next checkpoint. Call it after applying an entry to the room.
    pub(crate) fn reaffiliated(&mut self, room: &Room) {
        if room.is_absent() {
            self.affiliates.remove(room.jid());
        } else if let Some(changed) = self.affiliates.get_mut(room.jid()) {
            changed.extend(room.reaffiliated().cloned());
        }
    }
}

impl Shard {
    /// The layout of a room or an account at the last checkpoint, and now.
    fn layouts_of(&self, owner: &BareJid) -> [Layout; 2] {
        [self.dirty.packed.layout_of(owner), self.packed.layout_of(owner)]
    }

    /// The records that have changed since the last call. A checkpoint writes them to the state store.
    pub fn changes(&mut self) -> Vec<RecordChange> {
        let mut changes = vec![(HEAD.to_vec(), Some(wire::shard::encode_head(self)))];
        for (jid, before) in std::mem::take(&mut self.dirty.rooms) {
            let affiliates = self.dirty.affiliates.remove(&jid);
            let layouts = self.layouts_of(&jid);
            changes.extend(stored_room::changes_among(before.as_ref(), Some(&self.at(&jid)), layouts, affiliates.as_ref()));
        }
        changes.extend(stored_trash::changes(&mut self.trash));

        let accounts = std::mem::take(&mut self.dirty.accounts);
        for account in &accounts {
            let rosters = [&self.dirty.sessions, &self.sessions].map(|all| all.data(account).contacts);
            changes.extend(stored_roster::changes(account, rosters.each_ref(), self.layouts_of(account)));
        }
        self.dirty.packed = self.packed.clone();
        self.dirty.has_packed_batch = false;

        changes.extend(stored_sessions::changes(&self.dirty.sessions, &self.sessions, &accounts));
        let mut data = self.dirty.sessions.data_changes_to(&self.sessions, &accounts);
        data.retain(|(_, change)| !matches!(change, DataChange::Contact(..)));
        changes.extend(self.values.changes(self.applied, &self.dirty.sessions, &data));
        changes.extend(data.into_iter().map(stored_accounts::data_record));
        changes.extend(stored_accounts::outbox_changes(self.dirty.sessions.outbox(), self.sessions.outbox()));
        changes.extend(stored_files::changes(&self.dirty.sessions.files, &self.sessions.files));
        self.dirty.sessions = self.sessions.clone();

        changes.extend(self.repeats.take_forgotten().into_iter().map(|session| (repeat_key(session), None)));
        for session in std::mem::take(&mut self.dirty.repeats) {
            changes.push((repeat_key(session), self.repeats.get(session).map(wire::shard::encode_repeats)));
        }
        changes
    }

    /// All records of the current state. The call is cheap, because the iterator encodes the records lazily.
    pub fn freeze(&self) -> impl Iterator<Item = StoredPair> + Send + 'static {
        let head = (HEAD.to_vec(), wire::shard::encode_head(self));
        let rooms: Vec<Room> = self.rooms.values().chain(self.tombstones.values()).cloned().collect();
        let (sessions, repeats) = (self.sessions.clone(), self.repeats.frozen());
        let repeats = if planted::is(Bug::SnapshotWithoutRepeats) { Vec::new() } else { repeats };
        let repeats = repeats.into_iter().map(|(session, logged)| (repeat_key(session), wire::shard::encode_repeats(&logged)));
        let packed = self.packed.clone();

        std::iter::once(head)
            .chain(rooms.into_iter().flat_map(move |room| stored_room::records(&room, packed.layout_of(room.jid()))))
            .chain(stored_trash::records(&self.trash))
            .chain(stored_sessions::records(&sessions))
            .chain(stored_accounts::records(&sessions, self.packed.clone()))
            .chain(stored_files::records(sessions.files.clone()))
            .chain(self.values.freeze(&sessions))
            .chain(repeats)
    }

    /// Reads a shard from its records. `index` is the last log entry that was applied to those records.
    pub fn read(index: Option<u64>, records: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<Shard, Undecodable> {
        let records = || records.iter().map(|(key, value)| (key.as_ref(), value.as_ref()));
        let mut shard = Shard { applied: index.unwrap_or(0), ring: Ring::starting_after(index.unwrap_or(0)), ..Shard::default() };
        let mut jids = Interner::for_records(records());
        for (jid, room) in stored_room::read_interning(records(), &mut jids)? {
            if room.is_absent() {
                shard.tombstones.keep(room);
            } else {
                shard.rooms.insert(jid, room);
            }
        }
        shard.trash = stored_trash::read(records())?;
        shard.sessions = stored_sessions::read(records())?;
        stored_accounts::read(&mut shard.sessions, records(), &mut jids)?;
        shard.values = Values::read(records())?;
        shard.dirty.sessions = shard.sessions.clone();
        for (key, value) in records() {
            if key == HEAD {
                wire::shard::load_head(&mut shard, value)?;
                shard.dirty.packed = shard.packed.clone();
            } else if let Some(session) = key.strip_prefix(REPEATS) {
                let session = session.try_into().map_err(|_| Undecodable::lacks("an 8-byte session id"))?;
                shard.repeats.put(u64::from_be_bytes(session), wire::shard::decode_repeats(value)?);
            }
        }
        shard.seat_all();
        Ok(shard)
    }
}

fn repeat_key(session: u64) -> Vec<u8> {
    [REPEATS, &session.to_be_bytes()].concat()
}
