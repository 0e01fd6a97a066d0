//! The state of one shard, which is the same in every replica: the fold of its log. Nothing is decided here.

pub mod entry;
mod graves;
mod holdings;
pub mod map;
pub mod repeats;
pub(crate) mod resumed;
pub mod ring;
mod seen;
pub mod stored;
pub mod stored_room;
pub(crate) mod stored_sessions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_accounts::sessions::{BoundSessions, SessionChange};
use conclave_muc::archive::{Archived, Kept};
use conclave_muc::{Change, Directory, Effect, Entry, Origin, Room, SeatChange, Seats};
use conclave_xmpp::{Attachment, BareJid, FullJid, Session, Timestamp};

use crate::delivery::frame::{Direct, Frame};
use crate::incarnation::Incarnation;
use crate::ledger::Part;
use crate::planted::{self, Bug};
use crate::shard::entry::{ShardChange, ShardEntry};
use crate::shard::graves::Graves;
use crate::shard::repeats::Repeats;
use crate::shard::ring::{JOURNAL_LAG_MS, Ring};
use crate::shard::stored::Dirty;

/// The rooms and the bound sessions of one shard, as committed.
#[derive(Debug, Default)]
pub struct Shard {
    pub(crate) rooms: BTreeMap<BareJid, Room>,
    pub(crate) graves: Graves,
    directory: Directory,
    /// The taken nicks of all rooms.
    occupants: usize,
    pub(crate) seating: BTreeMap<BareJid, Seats<Attachment>>,
    /// The rooms in which each full JID sits.
    pub(crate) rooms_by_session: BTreeMap<FullJid, BTreeSet<BareJid>>,
    pub(crate) sessions: BoundSessions,
    pub(crate) repeats: Repeats,
    /// The index of the newest `Activate`; 0 before the first.
    pub(crate) epoch: u64,
    /// The number of the newest entry in that epoch; 0 if there was none.
    pub(crate) number: u64,
    /// The time of the newest entry. It goes back only by an operator's command, not because a clock does.
    pub(crate) time: Timestamp,
    /// The same moment by the clock that goes on from one home to the next; 0 below feature level 4.
    pub(crate) clock: conclave_muc::ClockTime,
    pub(crate) applied: u64,
    /// The last entry that changed the archive of a room; 0 before the first.
    pub(crate) archived: u64,
    /// Whether a home of feature level 4 or later has begun, and the archives with it.
    pub(crate) has_archives: bool,
    pub(crate) ring: Ring,
    pub(crate) dirty: Dirty,
    /// What the rooms hold for each account.
    pub(crate) holdings: Part,
}

/// The result of an entry.
#[derive(Debug)]
pub struct Folded {
    /// Its frame, if it concerns any session.
    pub frame: Option<Arc<Frame>>,
    /// The rooms that it changed.
    pub rooms: Vec<BareJid>,
    /// Its changes of the archives of rooms, in their order.
    pub archived: Vec<Archived>,
    /// Whether the entry is void and changed nothing. That is so if it was decided in another epoch, or if an earlier entry of
    /// its own epoch is missing.
    pub void: bool,
}

impl Shard {
    /// The index of the newest entry that is folded in.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// The last entry that changed the archive of a room; 0: there was none.
    pub fn archived(&self) -> u64 {
        self.archived
    }

    /// The epoch in force.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// A room as committed.
    pub fn room(&self, jid: &BareJid) -> Option<&Room> {
        self.rooms.get(jid)
    }

    /// The room at an address, or the address without a room.
    pub(crate) fn at(&self, jid: &BareJid) -> Room {
        // This is cheap: a clone shares all memory.
        let known = self.rooms.get(jid).or_else(|| self.graves.get(jid));
        known.cloned().unwrap_or_else(|| Room::absent(jid.clone())).knowing(self.sessions.generations())
    }

    /// How many rooms there are.
    pub fn room_count(&self) -> usize {
        self.rooms.len()
    }

    /// The number of taken nicks, over all rooms.
    pub fn occupant_count(&self) -> usize {
        self.occupants
    }

    /// Passes over an entry of Raft's own.
    pub fn pass(&mut self, index: u64) {
        self.applied = index;
    }

    /// Folds the next entry.
    pub fn fold(&mut self, index: u64, entry: &ShardEntry) -> Folded {
        self.applied = index;
        let follows = entry.epoch == self.epoch && entry.number == self.number + 1;
        let void = !matches!(entry.change, ShardChange::Activate { .. }) && !follows && !planted::is(Bug::EpochCheckOff);
        let mut folded = Folded { frame: None, rooms: Vec::new(), archived: Vec::new(), void };
        if void {
            return folded;
        }
        if matches!(entry.change, ShardChange::Activate { rewinds: true, .. }) {
            self.time = entry.time;
            self.dirty.repeats.extend(self.repeats.rewind(entry.time));
        }
        (self.time, self.clock) = (self.time.max(entry.time), self.clock.max(entry.clock));
        self.number = entry.number;
        let ended = self.free_addresses();
        let mut frame = Frame::of_entry(index, self.time);
        let noted = (index, if entry.resumes { self.time } else { Timestamp::default() });
        match &entry.change {
            ShardChange::Activate { .. } => {
                (self.epoch, self.number) = (index, 0);
                if entry.notes_use {
                    self.begin_to_note_use();
                }
                // Later, a room may have messages from a time in which it was not to archive them.
                if entry.archives && !self.has_archives {
                    self.has_archives = true;
                    folded.archived.extend(self.begin_to_archive().into_iter().map(Archived::Kept));
                }
            }
            ShardChange::Room { room, origin, change } => {
                let (origin, change) = (origin.clone(), change.clone());
                let (notes_use, archives) = (entry.notes_use, entry.archives);
                let entry = Entry { index, time: self.time, origin, notes_use, archives, change };
                self.fold_room(room, &entry, &mut frame, &mut folded);
                self.answer(entry.origin.as_ref(), noted, &mut frame);
            }
            ShardChange::Ended(attachment) => {
                let change = Change::Detach { attachment: *attachment };
                self.fold_all(*attachment, (index, entry.notes_use), &mut frame, &mut folded, |_| vec![change.clone()]);
                self.fold_session(&SessionChange::Ended { attachment: *attachment }, &mut frame);
            }
            ShardChange::Lost(attachment) => {
                let change = Change::Lost { attachment: *attachment };
                self.fold_all(*attachment, (index, entry.notes_use), &mut frame, &mut folded, |_| vec![change.clone()]);
                // Tell the edge even if none of its sessions sits here: it may believe that they do.
                frame.unseated = Some(Incarnation::of(*attachment));
                frame.concern(*attachment);
            }
            ShardChange::Moved { from, to } => {
                let moved = |session: Session| Change::Reattach { session, attachment: *to };
                self.fold_all(*from, (index, entry.notes_use), &mut frame, &mut folded, |sessions| {
                    sessions.into_iter().map(moved).collect()
                });
                for session in self.sessions.of_attachment(*from) {
                    self.fold_session(&SessionChange::Moved { session, attachment: *to }, &mut frame);
                }
            }
            ShardChange::Resumed { session, attachment, moves } => {
                self.fold_resumed(session, (*attachment, *moves), index, &mut frame, &mut folded);
            }
            ShardChange::Session { origin, change } => {
                self.fold_session(change, &mut frame);
                self.answer(origin.as_ref(), noted, &mut frame);
            }
            ShardChange::User { origin, to, stanza } => {
                for bound in to.iter().filter_map(|session| self.sessions.get(session)) {
                    frame.concern(bound.attachment);
                    // The next process of that node would give the stanza back, although it waits in the ring.
                    let node = if bound.is_detached() { Direct::NO_NODE } else { Incarnation::of(bound.attachment).node };
                    frame.direct.push(Direct::Stanza { session: bound.session.clone(), node, bytes: stanza.clone() });
                }
                self.answer(Some(origin), noted, &mut frame);
            }
        }
        // These come last, because a message has to be the first record of its entry.
        folded.archived.extend(ended.into_iter().map(|archive| Archived::Ended { archive, index, time: self.time }));
        self.archived = folded.archived.iter().map(Archived::index).fold(self.archived, u64::max);
        self.ring.trim(entry.acknowledged, if entry.resumes { JOURNAL_LAG_MS } else { 0 });
        if !frame.nodes.is_empty() {
            let frame = Arc::new(frame);
            self.ring.push(frame.clone());
            folded.frame = Some(frame);
        }
        folded
    }

    /// All attachments by way of which a session sits or is bound here. Detached seats do not count.
    pub fn attachments(&self) -> BTreeSet<Attachment> {
        let seats = self.rooms.values().flat_map(Room::seats).filter(|(_, seat)| seat.detached.is_none());
        let sessions = self.sessions.attachments().into_iter();
        seats.map(|(_, seat)| seat.attachment).chain(sessions).collect()
    }

    /// Whether any session sits here by way of a node.
    fn has_seats_of(&self, node: u32) -> bool {
        let of_node = |attachment: Attachment| Incarnation::of(attachment).node == node;
        self.rooms.values().any(|room| room.seats().any(|(_, seat)| of_node(seat.attachment)))
    }

    /// Whether any session sits or is bound here by way of a node.
    pub fn matters_to(&self, node: u32) -> bool {
        let is_bound = self.sessions.attachments().into_iter().any(|attachment| Incarnation::of(attachment).node == node);
        is_bound || self.has_seats_of(node)
    }

    fn fold_room(&mut self, jid: &BareJid, entry: &Entry, frame: &mut Frame, folded: &mut Folded) {
        let known = self.rooms.remove(jid).or_else(|| self.graves.take(jid));
        let mut room = known.unwrap_or_else(|| Room::absent(jid.clone())).knowing(self.sessions.generations());
        self.dirty.room(jid, &room);
        let occupants = room.occupant_count();
        let is_talk = matches!(entry.change, Change::Message(_) | Change::Private(_));
        let before = (!is_talk).then(|| room.clone());
        let effects = match &entry.change {
            // The new edge of the session knows nothing of the room.
            Change::Reattach { session, .. } if self.repeats.holder(session.id).is_some() => {
                room.apply(entry);
                room.seated().seat_of(session)
            }
            _ => room.apply_and_archive(entry, &mut folded.archived),
        };
        self.dirty.reaffiliated(&room);
        if let Some(before) = &before {
            self.directory.note(jid, room.listing());
            self.note_holdings(before, &room, &entry.change, &effects);
        }
        self.occupants = self.occupants + room.occupant_count() - occupants;
        self.note_seats(jid, &effects);
        let asker = entry.origin.as_ref().map(|origin| (&origin.session, origin.attachment));
        let mut seats = self.seating.remove(jid).unwrap_or_default();
        frame.add(jid.clone(), effects, (before.as_ref().map(Room::seated), &mut seats), asker);
        if !seats.is_empty() {
            self.seating.insert(jid.clone(), seats);
        }
        if room.is_absent() {
            self.graves.keep(room);
        } else {
            self.rooms.insert(jid.clone(), room);
        }
        folded.rooms.push(jid.clone());
    }

    /// Forgets the destroyed rooms whose time is over. Returns the archives that were kept for them.
    fn free_addresses(&mut self) -> Vec<u64> {
        let mut archives = Vec::new();
        while let Some(room) = self.graves.take_over(self.time) {
            self.dirty.room(room.jid(), &room);
            archives.extend(room.grave().and_then(|grave| grave.kept).map(|kept| kept.archive));
        }
        archives
    }

    /// Changes every room in which sessions sit by way of an attachment. `changes` gets these sessions.
    fn fold_all(
        &mut self,
        attachment: Attachment,
        (index, notes_use): (u64, bool),
        frame: &mut Frame,
        folded: &mut Folded,
        changes: impl Fn(Vec<Session>) -> Vec<Change>,
    ) {
        for jid in self.rooms_of(attachment) {
            let Some(room) = self.rooms.get(&jid) else { continue };
            let seats = room.seats().filter(|(_, seat)| seat.attachment == attachment);
            for change in changes(seats.map(|(_, seat)| seat.session.clone()).collect()) {
                let entry = Entry { index, time: self.time, origin: None, notes_use, archives: false, change };
                self.fold_room(&jid, &entry, frame, folded);
            }
        }
    }

    /// Rooms from before feature level 3 do not know when they were last used. They count as used when the first home of that
    /// level begins.
    fn begin_to_note_use(&mut self) {
        let lacking: Vec<BareJid> =
            self.rooms.values().filter(|room| room.lacks_time_of_use()).map(|room| room.jid().clone()).collect();
        for jid in lacking {
            if let Some(room) = self.rooms.get_mut(&jid) {
                self.dirty.room(&jid, room);
                room.take_for_used(self.time);
            }
        }
    }

    /// The archive of a room from before feature level 4 begins with the messages that the room keeps for newcomers. They come in the
    /// order of the log, because an archive takes no other.
    fn begin_to_archive(&mut self) -> Vec<Kept> {
        let lacking: Vec<BareJid> =
            self.rooms.values().filter(|room| room.lacks_archive()).map(|room| room.jid().clone()).collect();
        let mut kept = Vec::new();
        for jid in lacking {
            if let Some(room) = self.rooms.get_mut(&jid) {
                self.dirty.room(&jid, room);
                kept.extend(room.begin_archive());
            }
        }
        kept.sort_by_key(|kept| kept.index);
        kept
    }

    /// The rooms in which a session sits by way of an attachment.
    pub(crate) fn rooms_of(&self, attachment: Attachment) -> Vec<BareJid> {
        let sits = |room: &&Room| room.seats().any(|(_, seat)| seat.attachment == attachment);
        self.rooms.values().filter(sits).map(|room| room.jid().clone()).collect()
    }

    /// Adds the answer to the request that led to an entry, and remembers the request in order to recognise repeats.
    fn answer(&mut self, origin: Option<&Origin>, (index, time): (u64, Timestamp), frame: &mut Frame) {
        if let Some(origin) = origin {
            self.repeats.note(origin, index, time);
            self.dirty.repeats.insert(origin.session.id);
            frame.answer_origin(origin);
        }
    }

    fn fold_session(&mut self, change: &SessionChange, frame: &mut Frame) {
        if let SessionChange::Deleted { account, .. } = change {
            self.forget_creator(account);
        }
        for replaced in self.sessions.apply(change) {
            frame.concern(replaced.attachment);
            frame.direct.push(Direct::Replaced(replaced.session));
        }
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
                Effect::Seat(_) | Effect::Send { .. } => {}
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

    /// Derives from the rooms who sits where, and which of them are listed, because that is not stored.
    pub(crate) fn seat_all(&mut self) {
        self.directory = Directory::of(self.rooms.values().filter_map(Room::listing));
        self.occupants = self.rooms.values().map(Room::occupant_count).sum();
        for (jid, room) in &self.rooms {
            let mut seats = Seats::default();
            for change in room.seating() {
                if let SeatChange::Taken { session, attachment, .. } = &change {
                    self.rooms_by_session.entry(session.jid.clone()).or_default().insert(jid.clone());
                    seats.fold(&change, |_| Some(*attachment));
                } else {
                    seats.fold(&change, |_| None);
                }
            }
            if !seats.is_empty() {
                self.seating.insert(jid.clone(), seats);
            }
        }
    }
}
