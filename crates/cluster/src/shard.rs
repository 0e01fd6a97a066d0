//! The state of one shard. Every replica builds the same state by applying the log. Nothing is decided here.

mod accounts;
mod block;
pub mod entry;
pub(crate) mod events;
mod holdings;
pub mod idle_data;
mod interner;
mod invariants;
mod legacy;
pub mod map;
pub mod packing;
pub mod repeats;
pub mod restore;
pub(crate) mod resumption;
pub mod ring;
mod seen;
pub mod stored;
pub mod stored_accounts;
pub mod stored_files;
pub mod stored_room;
mod stored_roster;
pub(crate) mod stored_sessions;
pub mod stored_trash;
mod tombstones;
pub mod trash;
pub mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use conclave_accounts::sessions::{BoundSessions, SessionChange};
use conclave_meta::Incarnation;
use conclave_muc::archive::Archived;
use conclave_muc::events::{Event, Transition};
use conclave_muc::{Change, Directory, Effect, Entry, Origin, Room, SeatChange, Seats};
use conclave_xmpp::{Attachment, BareJid, FullJid, Timestamp};

use crate::delivery::frame::{Direct, Frame};
use crate::ledger::Part;
use crate::planted::{self, Bug};
use crate::room_quota::ShardQuota;
use crate::shard::entry::{ShardChange, ShardEntry};
use crate::shard::holdings::CreatedRoom;
use crate::shard::packing::PackCursor;
use crate::shard::repeats::Repeats;
use crate::shard::ring::{JOURNAL_LAG_MS, Ring};
use crate::shard::stored::Dirty;
use crate::shard::tombstones::RoomTombstones;

/// The rooms and the bound sessions of one shard, as committed.
#[derive(Debug, Default)]
pub struct Shard {
    pub(crate) rooms: BTreeMap<BareJid, Room>,
    pub(crate) tombstones: RoomTombstones,
    pub(crate) trash: trash::Trash,
    directory: Directory,
    /// The number of nicks in use, over all rooms.
    occupants: usize,
    pub(crate) seating: BTreeMap<BareJid, Seats<Attachment>>,
    /// The rooms in which each full JID has a seat.
    pub(crate) rooms_by_session: BTreeMap<FullJid, BTreeSet<BareJid>>,
    /// The rooms that count against the budgets of each account.
    rooms_by_creator: BTreeSet<CreatedRoom>,
    /// The rooms that have requests to join.
    asked_rooms: BTreeSet<BareJid>,
    pub(crate) sessions: BoundSessions,
    pub(crate) values: values::Values,
    pub(crate) repeats: Repeats,
    /// The current epoch: the log index of the newest `Activate` entry, or 0 if there is none yet.
    pub(crate) epoch: u64,
    /// The sequence number of the newest entry within `epoch`; 0 if the epoch has no entry yet.
    pub(crate) number: u64,
    /// The newest entry's wall-clock time. It goes back only on an operator's command, never because a node's clock jumps.
    pub(crate) time: Timestamp,
    /// The newest entry's time on the shard clock. Entries from before feature level 4 leave it at 0.
    pub(crate) clock: conclave_muc::ClockTime,
    pub(crate) applied: u64,
    /// The index of the last entry that changed a room's archive; 0 if no entry has done so.
    pub(crate) archived: u64,
    /// Whether archives are enabled. The first activation at feature level 4 or later enables them.
    pub(crate) has_archives: bool,
    /// Whether a room may have no last-used time. Only then does an `Activate` scan the rooms.
    may_lack_time_of_use: bool,
    /// Which rooms and accounts have the packed layout.
    pub(crate) packed: PackCursor,
    pub(crate) backend: events::BackendState,
    pub(crate) team_revision: u64,
    pub(crate) ring: Ring,
    pub(crate) dirty: Dirty,
    /// What this shard adds to the node's count of each account's rooms, seats and affiliations.
    pub(crate) holdings: Part,
    /// `None` if the shard is not one of a node's.
    pub(crate) quota: Option<ShardQuota>,
}

/// The result of applying a log entry to the shard.
#[derive(Debug)]
pub struct AppliedEntry {
    /// The entry's frame; `None` if the entry concerns no session.
    pub frame: Option<Arc<Frame>>,
    /// The rooms that the entry changed.
    pub rooms: Vec<BareJid>,
    /// The entry's changes to room archives, in order.
    pub archived: Vec<Archived>,
    /// The events that have yet to get their numbers, and to go into `archived`.
    events: Vec<Event>,
    /// [`ShardEntry::trashes`].
    trashes: bool,
    /// [`ShardEntry::trashes_temporary`].
    trashes_temporary: bool,
    /// Whether the entry was skipped and changed nothing. A replica skips an entry that does not belong to the current epoch, or
    /// that follows a gap in the epoch's sequence numbers.
    pub void: bool,
}

impl Shard {
    /// The index of the newest applied entry.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Whether the rooms have archives. A shard of the first releases gets them with its next home.
    pub fn has_archives(&self) -> bool {
        self.has_archives
    }

    /// The index of the last entry that changed a room's archive; 0 if no entry has done so.
    pub fn archived(&self) -> u64 {
        self.archived
    }

    /// The highest revision of the groups that a home has begun to follow.
    pub fn team_revision(&self) -> u64 {
        self.team_revision
    }

    /// The shard's current epoch.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The epoch and the number of the newest applied entry.
    pub fn position(&self) -> (u64, u64) {
        (self.epoch, self.number)
    }

    /// The committed state of the room `jid`, if that room exists.
    pub fn room(&self, jid: &BareJid) -> Option<&Room> {
        self.rooms.get(jid)
    }

    /// The rooms from `start` onwards, in the order of their JIDs.
    pub(crate) fn rooms_from(&self, start: Bound<BareJid>) -> impl Iterator<Item = (&BareJid, &Room)> {
        self.rooms.range::<BareJid, _>((start, Bound::Unbounded))
    }

    /// The room at `jid`. If there is no such room, returns its room tombstone, or else `Room::absent`.
    pub(crate) fn at(&self, jid: &BareJid) -> Room {
        // Cloning a room is cheap: the clone shares all its memory with the original.
        let known = self.rooms.get(jid).or_else(|| self.tombstones.get(jid));
        known.cloned().unwrap_or_else(|| Room::absent(jid.clone())).knowing(self.sessions.generations())
    }

    /// The committed sessions, data and outbox of the shard's accounts.
    pub fn accounts(&self) -> &BoundSessions {
        &self.sessions
    }

    /// How many rooms there are.
    pub fn room_count(&self) -> usize {
        self.rooms.len()
    }

    /// The number of nicks in use, over all rooms.
    pub fn occupant_count(&self) -> usize {
        self.occupants
    }

    /// Skips an internal Raft entry.
    pub fn pass(&mut self, index: u64) {
        self.debug_assert_index_rises(index);
        self.applied = index;
    }

    /// Applies the next entry.
    pub fn apply(&mut self, index: u64, entry: &ShardEntry) -> AppliedEntry {
        self.debug_assert_index_rises(index);
        self.applied = index;
        let follows = entry.epoch == self.epoch && entry.number == self.number + 1;
        let void = !matches!(entry.change, ShardChange::Activate { .. }) && !follows && !planted::is(Bug::EpochCheckOff);
        let mut applied = AppliedEntry {
            frame: None,
            rooms: Vec::new(),
            archived: Vec::new(),
            events: Vec::new(),
            trashes: entry.trashes,
            trashes_temporary: entry.trashes_temporary,
            void,
        };
        if void {
            return applied;
        }
        self.clock = self.clock.max(entry.clock);
        if matches!(entry.change, ShardChange::Activate { rewinds: true, .. }) {
            if entry.trashes {
                self.make_younger(self.time.0.saturating_sub(entry.time.0));
            }
            self.time = entry.time;
            self.dirty.repeats.extend(self.repeats.rewind(entry.time));
        }
        self.time = self.time.max(entry.time);
        self.number = entry.number;
        let mut ended = self.free_addresses(entry);
        let mut frame = Frame::of_entry(index, self.time);
        let noted = (index, if entry.resumes { self.time } else { Timestamp::default() });
        match &entry.change {
            ShardChange::Activate { packs, .. } => {
                (self.epoch, self.number) = (index, 0);
                if *packs {
                    self.pack_if_small();
                }
                if entry.notes_use && self.may_lack_time_of_use {
                    self.begin_to_note_use();
                }
                // Copy each room's recent history into its archive only once. A later copy could include messages that were sent
                // while the room had archiving turned off.
                if entry.archives && !self.has_archives {
                    self.has_archives = true;
                    applied.archived.extend(self.begin_to_archive().into_iter().map(Archived::Kept));
                }
            }
            ShardChange::BackendSettings(settings) => self.backend.apply_settings(settings, &mut applied),
            ShardChange::TeamRevision(revision) => self.team_revision = *revision,
            ShardChange::Trash(change) => ended.extend(self.apply_trash(change, &mut applied)),
            ShardChange::Pack { up_to } => self.apply_pack(up_to.clone()),
            ShardChange::Room { room, origin, change } => {
                let (origin, change) = (origin.clone(), change.clone());
                let ShardEntry { notes_use, archives, dates_members, .. } = *entry;
                let entry = Entry { index, time: self.time, origin, notes_use, archives, dates_members, change };
                self.apply_room(room, &entry, &mut frame, &mut applied);
                self.answer(entry.origin.as_ref(), noted, &mut frame);
            }
            ShardChange::Ended(attachment) => {
                self.apply_all(*attachment, index, entry, &mut frame, &mut applied);
                self.apply_session(&SessionChange::Ended { attachment: *attachment }, &mut frame);
            }
            ShardChange::Lost(attachment) => {
                self.apply_all(*attachment, index, entry, &mut frame, &mut applied);
                // Send the frame even if no seat was removed. The edge has missed frames, so it may still list seats that are
                // gone.
                frame.unseated = Some(Incarnation::of(*attachment));
                frame.concern(*attachment);
            }
            ShardChange::Moved { from, to } => {
                self.apply_all(*from, index, entry, &mut frame, &mut applied);
                for session in self.sessions.of_attachment(*from) {
                    self.apply_session(&SessionChange::Moved { session, attachment: *to }, &mut frame);
                }
            }
            ShardChange::Resumed { session, attachment, moves, is_lasting } => {
                self.apply_resumed(session, (*attachment, *moves), index, &mut frame, &mut applied);
                if *is_lasting {
                    self.repeats.make_lasting(session);
                }
            }
            ShardChange::Session { origin, change } => {
                self.apply_session(change, &mut frame);
                self.answer(origin.as_ref(), noted, &mut frame);
            }
            ShardChange::Account { origin, steps } => {
                self.apply_steps(steps, &mut frame, &mut applied);
                self.answer(origin.as_ref(), noted, &mut frame);
            }
            ShardChange::User { origin, to, stanza } => {
                for bound in to.iter().filter_map(|session| self.sessions.get(session)) {
                    let node = frame.node_for(bound);
                    frame.direct.push(Direct::Stanza { session: bound.session.clone(), node, bytes: stanza.clone() });
                }
                self.answer(Some(origin), noted, &mut frame);
            }
        }
        self.repeats.forget_answered(entry, index, self.time);
        self.review_lasting_requests();
        // Add the `Archived::Ended` records last. If the entry also has a message, the archive requires that message to come
        // first.
        applied.archived.extend(ended.into_iter().map(|archive| Archived::Ended { archive, index, time: self.time }));
        self.spare_trashed_archives(&mut applied.archived);
        self.archive_events(entry.drops_events, &mut applied);
        self.archived = applied.archived.iter().map(Archived::index).fold(self.archived, u64::max);
        self.ring.trim(entry.acknowledged, if entry.resumes { JOURNAL_LAG_MS } else { 0 });
        if !frame.nodes.is_empty() {
            let frame = Arc::new(frame);
            self.ring.push(frame.clone(), self.rooms_by_session.len() + self.sessions.len());
            applied.frame = Some(frame);
        }
        applied
    }

    /// The rooms that have a seat, in the order of their JIDs. Most rooms of an old site have none.
    fn occupied_rooms(&self) -> impl Iterator<Item = &Room> {
        self.seating.keys().filter_map(|jid| self.rooms.get(jid))
    }

    /// The attachments of all seated or bound sessions. Detached seats do not count.
    pub fn attachments(&self) -> BTreeSet<Attachment> {
        let seats = self.occupied_rooms().flat_map(Room::seats).filter(|(_, seat)| seat.detached.is_none());
        let sessions = self.sessions.attachments().into_iter();
        seats.map(|(_, seat)| seat.attachment).chain(sessions).collect()
    }

    /// Whether any session on `node` has a seat in the shard.
    fn has_seats_of(&self, node: u32) -> bool {
        let of_node = |attachment: Attachment| Incarnation::of(attachment).node == node;
        self.occupied_rooms().any(|room| room.seats().any(|(_, seat)| of_node(seat.attachment)))
    }

    /// Whether any session on `node` has a seat in the shard, or is bound to one of the shard's accounts.
    pub fn matters_to(&self, node: u32) -> bool {
        let is_bound = self.sessions.attachments().into_iter().any(|attachment| Incarnation::of(attachment).node == node);
        is_bound || self.has_seats_of(node)
    }

    fn apply_room(&mut self, jid: &BareJid, entry: &Entry, frame: &mut Frame, applied: &mut AppliedEntry) {
        let asker = entry.origin.as_ref().map(|origin| (&origin.session, origin.attachment));
        applied.rooms.push(jid.clone());
        // Most entries are messages, which change none of the shard's indexes.
        if let (Change::Message(_), Some(room), Some(seats)) = (&entry.change, self.rooms.get_mut(jid), self.seating.get_mut(jid))
        {
            room.learn(self.sessions.generations());
            self.dirty.room(jid, room);
            let effects = room.apply_and_archive(entry, &mut applied.archived);
            self.backend.derive_events(Transition { before: None, after: room, entry, effects: &effects }, applied);
            return frame.add(room.jid().clone(), effects, (None, seats), asker);
        }
        let known = self.rooms.remove(jid).or_else(|| self.tombstones.take(jid));
        let mut room = known.unwrap_or_else(|| Room::absent(jid.clone())).knowing(self.sessions.generations());
        self.dirty.room(jid, &room);
        let occupants = room.occupant_count();
        let is_talk = matches!(entry.change, Change::Message(_) | Change::Private(_) | Change::Import(_));
        let before = (!is_talk).then(|| room.clone());
        let effects = match &entry.change {
            // The session was resumed on another node. That node's edge does not know the seat yet, so send it the seat's whole
            // state.
            Change::Reattach { session, .. } if self.repeats.holder(session.id).is_some() => {
                room.apply(entry);
                room.seated().seat_of(session)
            }
            _ => room.apply_and_archive(entry, &mut applied.archived),
        };
        self.backend.derive_events(Transition { before: before.as_ref(), after: &room, entry, effects: &effects }, applied);
        self.dirty.reaffiliated(&room);
        if let Some(before) = &before {
            self.follow_room(before, &mut room, entry, applied);
            self.directory.note(jid, room.listing());
            self.note_holdings(before, &room, Some(&entry.change), &effects);
            frame.seats_lost.extend(resumption::seats_lost(before, &room, &entry.change));
        }
        self.occupants = self.occupants + room.occupant_count() - occupants;
        self.may_lack_time_of_use |= room.lacks_time_of_use();
        self.note_seats(jid, &effects);
        let mut seats = self.seating.remove(jid).unwrap_or_default();
        frame.add(jid.clone(), effects, (before.as_ref().map(Room::seated), &mut seats), asker);
        if !seats.is_empty() {
            self.seating.insert(jid.clone(), seats);
        }
        if room.is_absent() {
            self.tombstones.keep(room);
        } else {
            self.rooms.insert(jid.clone(), room);
        }
        self.debug_assert_seat_indexes(jid);
    }

    /// Removes the room tombstones whose dates have passed. Returns the ids of the archives of those rooms.
    fn free_addresses(&mut self, entry: &ShardEntry) -> Vec<u64> {
        let mut archives = Vec::new();
        while let Some(room) = self.tombstones.take_over(self.time.minus(entry.tombstone_delay_ms)) {
            archives.extend(self.end_tombstone(&room, entry.trashes));
        }
        archives
    }

    /// Applies a shard-wide entry to every room that has sessions of `attachment`.
    fn apply_all(
        &mut self,
        attachment: Attachment,
        index: u64,
        entry: &ShardEntry,
        frame: &mut Frame,
        applied: &mut AppliedEntry,
    ) {
        let notes_use = entry.notes_use;
        for jid in self.rooms_of(attachment) {
            let Some(room) = self.rooms.get(&jid) else { continue };
            for change in entry.change.changes_of(room) {
                let entry =
                    Entry { index, time: self.time, origin: None, notes_use, archives: false, dates_members: false, change };
                self.apply_room(&jid, &entry, frame, applied);
            }
        }
    }

    /// The rooms that have seats with this attachment.
    pub(crate) fn rooms_of(&self, attachment: Attachment) -> Vec<BareJid> {
        let sits = |room: &&Room| room.seats().any(|(_, seat)| seat.attachment == attachment);
        self.occupied_rooms().filter(sits).map(|room| room.jid().clone()).collect()
    }

    /// Answers the request `origin`, which caused the entry at `index`. Adds the answer to `frame`, and remembers the request to
    /// recognise retries.
    fn answer(&mut self, origin: Option<&Origin>, (index, time): (u64, Timestamp), frame: &mut Frame) {
        if let Some(origin) = origin {
            self.repeats.note(origin, index, time);
            self.dirty.repeats.insert(origin.session.id);
            frame.answer_origin(origin);
        }
    }

    fn apply_session(&mut self, change: &SessionChange, frame: &mut Frame) {
        if let SessionChange::Deleted { account, .. } = change {
            self.forget_creator(account);
            self.trash.forget_creator(account);
        }
        self.dirty.accounts.extend(self.sessions.touched_by(change));
        frame.tell_replaced(self.sessions.apply(change));
    }

    fn note_seats(&mut self, room: &BareJid, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::Seat(SeatChange::Taken { session, .. }) => {
                    self.rooms_by_session.entry(session.jid.clone()).or_default().insert(room.clone());
                }
                Effect::Seat(SeatChange::Left(session)) => {
                    self.unseat(room, session);
                }
                Effect::Seat(_) | Effect::Send { .. } | Effect::List { .. } => {}
            }
        }
    }

    fn unseat(&mut self, room: &BareJid, session: &FullJid) {
        if let Some(rooms) = self.rooms_by_session.get_mut(session) {
            rooms.remove(room);
            if rooms.is_empty() {
                self.rooms_by_session.remove(session);
            }
        }
    }

    /// Rebuilds the state that is derived from the rooms and not stored: the indexes and the directory of public rooms.
    pub(crate) fn seat_all(&mut self) {
        self.directory = Directory::of(self.rooms.values().filter_map(Room::listing));
        self.occupants = self.rooms.values().map(Room::occupant_count).sum();
        self.may_lack_time_of_use = self.rooms.values().any(Room::lacks_time_of_use);
        self.rooms_by_creator = self.rooms.values().filter_map(CreatedRoom::of).collect();
        self.asked_rooms = self.rooms.values().filter(|room| room.has_join_requests()).map(|room| room.jid().clone()).collect();
        for (jid, room) in &self.rooms {
            let mut seats = Seats::default();
            for change in room.seating() {
                if let SeatChange::Taken { session, attachment, .. } = &change {
                    self.rooms_by_session.entry(session.jid.clone()).or_default().insert(jid.clone());
                    seats.apply(&change, |_| Some(*attachment));
                } else {
                    seats.apply(&change, |_| None);
                }
            }
            if !seats.is_empty() {
                self.seating.insert(jid.clone(), seats);
            }
        }
    }
}
