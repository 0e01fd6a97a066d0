//! The shard as it will be once all entries in flight are committed. The home decides requests against this state, and discards
//! it when the activation ends.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use conclave_accounts::SessionChange;
use conclave_accounts::sessions::BoundSessions;
use conclave_muc::{Change, Entry, Origin, Room};
use conclave_xmpp::{BareJid, Timestamp};

use super::proposals::dates_members;
use crate::ledger::Part;
use crate::planted;
use crate::room_quota::Claim;
use crate::shard::Shard;

/// The entries in flight, and the state that they will produce.
#[derive(Debug, Default)]
pub struct Ahead {
    /// Copies of rooms with the entries in flight applied. Each has the sequence number of the last proposal that changed it.
    rooms: BTreeMap<BareJid, (Room, u64)>,
    /// The rooms whose only entry in flight is a message. Most messages commit before their room gets another request, so these
    /// rooms have no copy yet. A message changes no seat, affiliation or option.
    deferred: BTreeMap<BareJid, Entry>,
    /// The rooms that the entries in flight change, each with the sequence number of its entry, oldest first.
    changed: VecDeque<(u64, BareJid)>,
    sessions: Option<(BoundSessions, u64)>,
    in_flight: VecDeque<InFlight>,
    proposed: u64,
    bytes: usize,
}

/// Identifies a request, and each retry of it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RequestId {
    pub session: u64,
    pub number: u64,
}

impl RequestId {
    pub fn of_origin(origin: &Origin) -> RequestId {
        RequestId { session: origin.session.id, number: origin.number }
    }
}

#[derive(Debug)]
struct InFlight {
    bytes: usize,
    /// The request that led to the entry.
    request: Option<RequestId>,
    /// The share of the requesting account's resource limits that is reserved for this entry.
    reserved: Option<Part>,
    /// Counts the room that this entry creates.
    claim: Option<Claim>,
}

impl Ahead {
    /// How many entries were proposed in this activation.
    pub fn proposed(&self) -> u64 {
        self.proposed
    }

    /// How many proposals of this activation are committed.
    pub fn committed(&self) -> u64 {
        self.proposed - self.in_flight.len() as u64
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn len(&self) -> usize {
        self.in_flight.len()
    }

    /// Whether request `number` of `session` has led to an entry in flight.
    pub fn has(&self, session: u64, number: u64) -> bool {
        self.in_flight.iter().any(|entry| entry.request == Some(RequestId { session, number }))
    }

    /// Whether a request of `session` with a number above `number` has led to an entry in flight.
    pub fn has_later(&self, session: u64, number: u64) -> bool {
        self.in_flight.iter().any(|entry| entry.request.is_some_and(|later| later.session == session && later.number > number))
    }

    /// The room at `jid` with all entries in flight applied.
    pub fn at<'a>(&self, shard: &'a Shard, jid: &BareJid) -> Cow<'a, Room> {
        let generations = shard.sessions.generations();
        if let Some(room) = self.room(jid) {
            return Cow::Owned(room.clone().knowing(generations));
        }

        let committed = shard.room(jid).filter(|room| room.has_learned(generations));
        let mut room = committed.map_or_else(|| Cow::Owned(shard.at(jid)), Cow::Borrowed);
        if let Some(message) = self.deferred.get(jid) {
            room.to_mut().apply(message);
        }
        room
    }

    /// A room with the entries in flight applied; `None` if it has none, or only one message.
    pub fn room(&self, jid: &BareJid) -> Option<&Room> {
        self.rooms.get(jid).map(|(room, _)| room)
    }

    /// The rooms that are changed by entries in flight, with those entries applied. One message does not count.
    pub fn rooms(&self) -> impl Iterator<Item = &Room> {
        self.rooms.values().map(|(room, _)| room)
    }

    /// The bound sessions with all entries in flight applied.
    pub fn sessions<'a>(&'a self, shard: &'a Shard) -> &'a BoundSessions {
        self.sessions.as_ref().map_or(&shard.sessions, |(sessions, _)| sessions)
    }

    /// Records a newly proposed entry of size `bytes`. `request` is its cause.
    pub fn push(&mut self, bytes: usize, request: Option<RequestId>) {
        self.in_flight.push_back(InFlight { bytes, request, reserved: None, claim: None });
        self.bytes += bytes;
        self.proposed += 1;
    }

    /// Keeps the reservations against the limits until the most recently proposed entry is committed.
    pub fn keep(&mut self, reserved: Option<Part>, claim: Option<Claim>) {
        if let Some(last) = self.in_flight.back_mut() {
            last.reserved = reserved;
            last.claim = claim;
        }
    }

    /// Applies `change`, from the entry that was just proposed, to the speculative copy of the room `jid`.
    pub fn change_room(&mut self, shard: &Shard, jid: &BareJid, change: &Change, time: Timestamp, level: u32) {
        // `index` is only a guess, because Raft may insert an entry of its own first. The speculative copy of the room stores
        // this guess. So proposals and queries must never take a log index from that copy.
        let index = shard.applied + self.in_flight.len() as u64;
        let (archives, dates_members) = (shard.has_archives, dates_members(change, level));
        let entry = |change| Entry { index, time, origin: None, notes_use: true, archives, dates_members, change };
        self.changed.push_back((self.proposed, jid.clone()));

        let earlier = self.deferred.remove(jid);
        if matches!(change, Change::Message(_)) && earlier.is_none() && !self.rooms.contains_key(jid) {
            self.deferred.insert(jid.clone(), entry(change.clone()));
            return;
        }

        let (room, last) = self.rooms.entry(jid.clone()).or_insert_with(|| (shard.at(jid), 0));
        *last = self.proposed;

        // Accounts may have been deleted since this copy of the room was made, so give it the current account generations.
        room.learn(shard.sessions.generations());
        if let Some(message) = earlier {
            room.apply(&message);
        }
        room.apply(&entry(since_then(room, change)));
    }

    /// Takes `room` as what the entry that was just proposed puts at its address.
    pub fn put_room(&mut self, room: Room) {
        self.changed.push_back((self.proposed, room.jid().clone()));
        self.rooms.insert(room.jid().clone(), (room, self.proposed));
    }

    /// Applies `change`, from the entry that was just proposed, to the speculative copy of the bound sessions.
    pub fn change_sessions(&mut self, shard: &Shard, change: &SessionChange) {
        let (sessions, last) = self.sessions.get_or_insert_with(|| (shard.sessions.clone(), 0));
        *last = self.proposed;
        sessions.apply(change);
    }

    /// Takes the state after the entry that was just proposed as the speculative copy of the bound sessions.
    pub fn replace_sessions(&mut self, sessions: BoundSessions) {
        self.sessions = Some((sessions, self.proposed));
    }

    /// Removes the oldest entry in flight, which is now committed. If a speculative copy of a room or of the sessions now equals
    /// the committed state, the copy is dropped. `number` is the entry's sequence number in this activation.
    pub fn land(&mut self, shard: &Shard, number: u64) {
        let is_oldest = !self.in_flight.is_empty() && number == self.committed();
        debug_assert!(is_oldest || planted::diverges_state(), "entry {number} is committed, but is not the oldest in flight");

        let Some(entry) = self.in_flight.pop_front() else { return };
        self.bytes -= entry.bytes;

        let committed = self.committed();
        let landed = self.changed.partition_point(|(number, _)| *number <= committed);
        for (_, jid) in self.changed.drain(..landed) {
            self.deferred.remove(&jid);
            if self.rooms.get(&jid).is_some_and(|(_, last)| *last <= committed)
                && let Some((room, _)) = self.rooms.remove(&jid)
            {
                shard.debug_assert_same_seats(&room);
            }
        }

        if let Some((sessions, _)) = self.sessions.take_if(|(_, last)| *last <= committed) {
            debug_assert!(sessions.len() == shard.sessions.len() || planted::diverges_state(), "the speculative sessions differ");
        }

        if self.in_flight.is_empty() {
            debug_assert_eq!(self.bytes, 0, "bytes are counted without an entry in flight");
            debug_assert!(self.rooms.is_empty() && self.deferred.is_empty(), "a speculative room outlives its entries");
            debug_assert!(self.sessions.is_none(), "the speculative sessions outlive their entries");
        }
    }
}

/// Adapts a `Change::Expire` to the speculative copy of a room.
///
/// A seat expires only if `since` equals the log index at which the seat was detached. The speculative copy may hold a wrong
/// guess of that index. So replace `since` with the copy's value. A guess is never too high, so a higher value means that
/// an entry in flight has detached the seat again, and the seat stays.
fn since_then(room: &Room, change: &Change) -> Change {
    match change {
        Change::Expire { session, since } => {
            let guess = room.seat(session).and_then(|seat| seat.detached).filter(|guess| guess <= since);
            guess.map_or_else(|| change.clone(), |since| Change::Expire { session: session.clone(), since })
        }
        _ => change.clone(),
    }
}
