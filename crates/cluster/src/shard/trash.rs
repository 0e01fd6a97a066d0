//! The rooms that have ended, until the home logs their erasure. Their archives stay where they are. No reader finds those, because
//! an archive has an id, and only a room names it.
//!
//! A room, its tombstone and rooms in the trash can share an archive. The archive ends with the last of them.

use std::collections::{BTreeMap, BTreeSet};

use conclave_muc::archive::Archived;
use conclave_muc::events::Event;
use conclave_muc::{Change, ClockTime, Entry, Room};
use conclave_xmpp::{BareJid, Timestamp};

use super::entry::TrashChange;
use super::{AppliedEntry, Shard};
use crate::planted::{self, Bug};

/// A room in the trash.
#[derive(Clone, Debug)]
pub struct TrashedRoom {
    /// The room as an undo brings it back.
    pub room: Room,
    /// How it has ended.
    pub end: RoomEnd,
}

/// How a room has got into the trash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomEnd {
    /// What has ended it.
    pub cause: EndCause,
    /// The date of the end.
    pub time: Timestamp,
    /// The same moment on the shard clock.
    pub since: ClockTime,
    /// Whether the room counts against its creator's share of the trash. It does unless a command or the API has ended it.
    pub is_charged: bool,
    /// Whether groups had given it members.
    pub had_groups: bool,
    /// Whether the room was never persistent. Since feature level 22, like the next field.
    pub is_temporary: bool,
    /// The user whose stanza has ended it.
    pub actor: Option<BareJid>,
}

/// What has ended a room.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndCause {
    /// It was destroyed.
    Destroyed,
    /// It was temporary, and had no occupant.
    Emptied,
    /// Only its archive was left, and its tombstone has ended.
    TombstoneEnded,
}

/// The trash of one shard.
#[derive(Debug, Default)]
pub struct Trash {
    /// By id, which is the order of their ends.
    rooms: BTreeMap<u64, TrashedRoom>,
    /// The archive and the id of each room that has an archive.
    by_archive: BTreeSet<(u64, u64)>,
    pub(crate) last_id: u64,
    pub(crate) persistent: Tally,
    pub(crate) temporary: Tally,
    /// Each room that has changed since the last checkpoint, as it was then.
    pub(super) changed: BTreeMap<u64, Option<TrashedRoom>>,
}

/// The size of the rooms of one kind. It is not stored.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    /// Of the rooms that are in the trash.
    pub bytes: u64,
    /// Of all that have entered it since the replica's start.
    pub entered_bytes: u64,
}

impl TrashedRoom {
    /// The account against whose share the room counts.
    pub fn payer(&self) -> Option<&BareJid> {
        self.room.held_for_creator().filter(|_| self.end.is_charged).map(|(creator, _)| creator)
    }
}

impl Trash {
    /// The room with this id.
    pub fn get(&self, id: u64) -> Option<&TrashedRoom> {
        self.rooms.get(&id)
    }

    /// The rooms with ids above `after`, the oldest first.
    pub fn after(&self, after: u64) -> impl DoubleEndedIterator<Item = (u64, &TrashedRoom)> {
        self.rooms.range(after.saturating_add(1)..).map(|(id, trashed)| (*id, trashed))
    }

    pub(crate) fn len(&self) -> usize {
        self.rooms.len()
    }

    /// Stores or removes a room, and returns the one that had the id.
    pub(super) fn set(&mut self, id: u64, trashed: Option<TrashedRoom>) -> Option<TrashedRoom> {
        let former = self.rooms.remove(&id);
        self.changed.entry(id).or_insert_with(|| former.clone());

        if let Some(former) = &former {
            self.tally_of(former).bytes -= former.room.trashed_bytes();
            former.room.archive().inspect(|archive| _ = self.by_archive.remove(&(*archive, id)));
        }
        if let Some(trashed) = trashed {
            debug_assert!(trashed.room.occupant_count() == 0 && !trashed.room.is_absent());
            let bytes = trashed.room.trashed_bytes();
            let tally = self.tally_of(&trashed);
            tally.bytes += bytes;
            tally.entered_bytes += if former.is_none() { bytes } else { 0 };

            self.by_archive.extend(trashed.room.archive().map(|archive| (archive, id)));
            self.rooms.insert(id, trashed);
        }
        former
    }

    fn tally_of(&mut self, trashed: &TrashedRoom) -> &mut Tally {
        if trashed.end.is_temporary { &mut self.temporary } else { &mut self.persistent }
    }

    fn add(&mut self, room: Room, end: RoomEnd) {
        self.last_id += 1;
        self.set(self.last_id, Some(TrashedRoom { room, end }));
    }

    fn edit(&mut self, id: u64, edit: impl FnOnce(&mut TrashedRoom)) {
        if let Some(mut trashed) = self.get(id).cloned() {
            edit(&mut trashed);
            self.set(id, Some(trashed));
        }
    }

    fn with_archive(&self, archive: u64) -> impl Iterator<Item = u64> {
        self.by_archive.range((archive, 0)..=(archive, u64::MAX)).map(|(_, id)| *id)
    }

    fn has_archive(&self, archive: u64) -> bool {
        self.with_archive(archive).next().is_some()
    }

    /// Call this when `room` has come into being. It can retract the messages of its archive, but not their copies here.
    fn yield_archive_to(&mut self, room: &Room) {
        self.edit_sharers(room.archive(), Room::forget_history);
    }

    /// Edits all rooms that have this archive.
    fn edit_sharers(&mut self, archive: Option<u64>, edit: impl Fn(&mut Room)) {
        for id in Vec::from_iter(archive.into_iter().flat_map(|archive| self.with_archive(archive))) {
            self.edit(id, |trashed| edit(&mut trashed.room));
        }
    }

    pub(super) fn forget_creator(&mut self, account: &BareJid) {
        let own = self.after(0).filter(|(_, trashed)| trashed.room.is_created_by(account));
        for id in Vec::from_iter(own.map(|(id, _)| id)) {
            self.edit(id, |trashed| trashed.room.forget_creator());
        }
    }
}

impl Shard {
    /// The rooms that have ended, and can still be brought back.
    pub fn trash(&self) -> &Trash {
        &self.trash
    }

    /// How many rooms and files are in the trash.
    pub fn trashed_count(&self) -> usize {
        self.trash.len() + self.sessions.files.trashed_count()
    }

    /// Follows an entry that has changed a room from `before` to `after`.
    pub(super) fn follow_room(&mut self, before: &Room, after: &mut Room, entry: &Entry, applied: &AppliedEntry) {
        if before.is_absent() {
            return self.trash.yield_archive_to(after);
        }
        if matches!(entry.change, Change::Trim(_)) {
            self.trash.edit_sharers(after.archive(), |room| room.follow_trim(after.trimmed()));
        }
        if matches!(&entry.change, Change::Import(imported) if imported.is_older) {
            self.trash.edit_sharers(after.archive(), |room| room.follow_merge(after));
        }
        if !applied.trashes {
            return;
        }

        let is_temporary = !before.is_recoverable();
        if !after.is_absent() {
            if !is_temporary {
                after.make_recoverable();
            }
            return;
        }
        if is_temporary && (!applied.trashes_temporary || before.archive().is_none() || planted::is(Bug::TemporaryRoomErased)) {
            return;
        }

        let service = BareJid::from_stored(before.jid().domain());
        let sender = entry.origin.as_ref().map(|origin| origin.session.jid.to_bare());
        let is_charged = sender.as_ref() != Some(&service);
        let end = RoomEnd {
            cause: if matches!(entry.change, Change::Destroy(_)) { EndCause::Destroyed } else { EndCause::Emptied },
            time: self.time,
            since: self.clock,
            is_charged,
            had_groups: before.has_team_members(),
            is_temporary,
            actor: sender.filter(|_| is_charged && applied.trashes_temporary),
        };

        if let Some((creator, _)) = before.held_for_creator().filter(|_| is_charged) {
            after.charge_tombstone(creator);
        }

        // Temporary rooms end all the time, and their archives have the same lines.
        let mut kept = before.for_trash(entry);
        if is_temporary {
            kept.forget_history();
        }
        self.trash.add(kept, end);
    }

    /// Ends a tombstone that has left `tombstones`. Returns the archive that it kept.
    pub(super) fn end_tombstone(&mut self, tombstone: &Room, trashes: bool) -> Option<u64> {
        self.dirty.room(tombstone.jid(), tombstone);
        let kept = tombstone.of_kept_archive()?;
        let archive = kept.archive()?;

        if trashes && !self.trash.has_archive(archive) && !planted::is(Bug::KeptArchiveErased) {
            let end = RoomEnd {
                cause: EndCause::TombstoneEnded,
                time: self.time,
                since: self.clock,
                is_charged: false,
                had_groups: false,
                is_temporary: false,
                actor: None,
            };
            self.trash.add(kept, end);
        }
        Some(archive)
    }

    /// Returns the archives that have lost a holder.
    pub(super) fn apply_trash(&mut self, change: &TrashChange, applied: &mut AppliedEntry) -> Vec<u64> {
        match change {
            TrashChange::Restore(id) => Vec::from_iter(self.restore_room(*id, applied)),
            TrashChange::Erase(ids) => {
                let erased = Vec::from_iter(ids.iter().filter_map(|id| self.trash.set(*id, None)));
                let freed = erased.iter().filter_map(|TrashedRoom { room, .. }| {
                    room.archive().filter(|archive| self.archive_of(room.jid()) != Some(*archive))
                });
                Vec::from_iter(BTreeSet::from_iter(freed))
            }
            TrashChange::EraseKept(jid) => Vec::from_iter(self.erase_kept_archive(jid)),
            TrashChange::Edit { id, change, .. } => {
                self.edit_trashed(*id, change, applied);
                Vec::new()
            }
        }
    }

    fn edit_trashed(&mut self, id: u64, change: &Change, applied: &mut AppliedEntry) {
        // After an undo, the archived notice tells the clients that have a copy of the message.
        let archives = matches!(change, Change::Retract(_));
        let entry = Entry {
            index: self.applied,
            time: self.time,
            origin: None,
            notes_use: false,
            archives,
            dates_members: false,
            change: change.clone(),
        };
        let generations = self.sessions.generations();

        self.trash.edit(id, |trashed| {
            trashed.room.learn(generations);
            trashed.room.apply_and_archive(&entry, &mut applied.archived);
        });

        // Another room of the same archive may have the message in its history, and no later search would find it there.
        if let Change::Retract(retraction) = change {
            let archive = self.trash.get(id).and_then(|trashed| trashed.room.archive());
            self.trash.edit_sharers(archive, |room| room.follow_retraction(retraction));
        }
    }

    /// The archive of the room with the id `trashed` in the trash, or else of the existing room at `jid`.
    pub(crate) fn archive_read_by(&self, jid: &BareJid, trashed: Option<u64>) -> Option<u64> {
        match trashed {
            Some(id) => self.trash.get(id)?.room.archive(),
            None => self.room(jid)?.archive(),
        }
    }

    fn erase_kept_archive(&mut self, jid: &BareJid) -> Option<u64> {
        let mut tombstone = self.tombstones.take(jid)?;
        self.dirty.room(jid, &tombstone);

        let archive = tombstone.give_up_kept_archive();
        self.tombstones.keep(tombstone);
        archive
    }

    /// Returns the archive of the tombstone that the room displaces.
    fn restore_room(&mut self, id: u64, applied: &mut AppliedEntry) -> Option<u64> {
        let jid = self.trash.get(id)?.room.jid().clone();
        if self.rooms.contains_key(&jid) {
            return None;
        }

        let tombstone = self.tombstones.take(&jid);
        let displaced = tombstone.and_then(|tombstone| self.end_tombstone(&tombstone, applied.trashes));
        let room = self.trash.set(id, None)?.room.out_of_trash(self.time).knowing(self.sessions.generations());

        let absent = Room::absent(jid.clone());
        self.dirty.room(&jid, &absent);
        self.directory.note(&jid, room.listing());
        self.note_holdings(&absent, &room, None, &[]);
        self.trash.yield_archive_to(&room);

        let kinds = self.backend.settings.events;
        let events = room.events_of_return().into_iter().filter(|data| kinds.has(data.kind()));
        applied.events.extend(events.map(|data| Event::Room(jid.clone(), data)));
        applied.rooms.push(jid.clone());

        let displaced = displaced.filter(|archive| room.archive() != Some(*archive));
        self.rooms.insert(jid, room);
        displaced
    }

    /// Takes back the ends of the archives that a room in the trash has. A wipe wins every merge, so nothing else could.
    pub(super) fn spare_trashed_archives(&self, archived: &mut Vec<Archived>) {
        let is_spared = |change: &Archived| matches!(change, Archived::Ended { archive, .. } if self.trash.has_archive(*archive));
        if !planted::is(Bug::TrashedArchiveWiped) {
            archived.retain(|change| !is_spared(change));
        }
    }

    /// The shard clock may have followed a wrong calendar, and cannot go back. So whatever ages by it gets that time again.
    pub(super) fn make_younger(&mut self, ms: u64) {
        let clock = self.clock;
        self.sessions.files.make_younger(ms, clock.0);

        for id in Vec::from_iter(self.trash.rooms.keys().copied()) {
            self.trash.edit(id, |trashed| trashed.end.since = trashed.end.since.plus(ms).min(clock));
        }
    }
}
