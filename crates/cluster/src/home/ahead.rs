//! The shard as it will be when everything in flight is committed. The rules judge this state. It ends with the office.

use std::collections::{BTreeMap, VecDeque};

use conclave_accounts::sessions::{BoundSessions, SessionChange};
use conclave_muc::{Change, Entry, Room};
use conclave_xmpp::{BareJid, Timestamp};

use crate::ledger::Part;
use crate::shard::Shard;

/// The entries in flight, and the state that they will make.
#[derive(Debug, Default)]
pub struct Ahead {
    /// The rooms that entries in flight change, each with the number of the last such entry.
    rooms: BTreeMap<BareJid, (Room, u64)>,
    sessions: Option<(BoundSessions, u64)>,
    in_flight: VecDeque<InFlight>,
    proposed: u64,
    bytes: usize,
}

#[derive(Debug)]
struct InFlight {
    bytes: usize,
    /// The request that led to the entry: its session's id, and its number.
    request: Option<(u64, u64)>,
    /// What the entry adds to the holdings of that session's account.
    reserved: Option<Part>,
}

impl Ahead {
    /// How many entries were proposed in this office.
    pub fn proposed(&self) -> u64 {
        self.proposed
    }

    /// How many of them are committed.
    pub fn committed(&self) -> u64 {
        self.proposed - self.in_flight.len() as u64
    }

    /// Bytes in flight.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Entries in flight.
    pub fn len(&self) -> usize {
        self.in_flight.len()
    }

    /// Whether a request has led to an entry in flight.
    pub fn has(&self, session: u64, number: u64) -> bool {
        self.in_flight.iter().any(|entry| entry.request == Some((session, number)))
    }

    /// Whether a later request of the session has led to an entry in flight.
    pub fn has_later(&self, session: u64, number: u64) -> bool {
        self.in_flight.iter().any(|entry| entry.request.is_some_and(|(of, later)| of == session && later > number))
    }

    /// A room as it will be; `None` if no entry in flight changes it.
    pub fn room(&self, jid: &BareJid) -> Option<&Room> {
        self.rooms.get(jid).map(|(room, _)| room)
    }

    /// The rooms that entries in flight change.
    pub fn rooms(&self) -> impl Iterator<Item = &Room> {
        self.rooms.values().map(|(room, _)| room)
    }

    /// The bound sessions as they will be.
    pub fn sessions<'a>(&'a self, shard: &'a Shard) -> &'a BoundSessions {
        self.sessions.as_ref().map_or(&shard.sessions, |(sessions, _)| sessions)
    }

    /// Notes that an entry was proposed.
    pub fn push(&mut self, bytes: usize, request: Option<(u64, u64)>) {
        self.in_flight.push_back(InFlight { bytes, request, reserved: None });
        self.bytes += bytes;
        self.proposed += 1;
    }

    /// Keeps a reservation until the last proposed entry is committed.
    pub fn keep(&mut self, reserved: Option<Part>) {
        if let Some(last) = self.in_flight.back_mut() {
            last.reserved = reserved;
        }
    }

    /// Notes that the last proposed entry changes a room.
    pub fn change_room(&mut self, shard: &Shard, jid: &BareJid, change: &Change, time: Timestamp) {
        let (room, last) = self.rooms.entry(jid.clone()).or_insert_with(|| (shard.at(jid), 0));
        *last = self.proposed;
        // A busy room keeps its copy for long.
        room.learn(shard.sessions.generations());
        // The entry gets a later index if Raft logs one of its own before it. So nothing that is logged or read may take an index
        // from this copy.
        let index = shard.applied + self.in_flight.len() as u64;
        let change = since_then(room, change);
        room.apply(&Entry { index, time, origin: None, notes_use: true, archives: shard.has_archives, change });
    }

    /// Notes that the last proposed entry changes the bound sessions.
    pub fn change_sessions(&mut self, shard: &Shard, change: &SessionChange) {
        let (sessions, last) = self.sessions.get_or_insert_with(|| (shard.sessions.clone(), 0));
        *last = self.proposed;
        sessions.apply(change);
    }

    /// The oldest entry in flight is committed. The rules judge the committed state of everything that no other entry in flight
    /// changes.
    pub fn land(&mut self) {
        let Some(entry) = self.in_flight.pop_front() else { return };
        self.bytes -= entry.bytes;
        let committed = self.committed();
        self.rooms.retain(|_, (_, last)| *last > committed);
        if self.sessions.as_ref().is_some_and(|(_, last)| *last <= committed) {
            self.sessions = None;
        }
    }
}

/// Adapts a change to this copy of a room. If a session was detached by an entry in flight, its seat here may not have the index
/// of that entry.
fn since_then(room: &Room, change: &Change) -> Change {
    match change {
        Change::Expire { session, .. } => {
            let detached = room.detached().find(|detached| detached.session == *session);
            detached.map_or_else(|| change.clone(), |detached| Change::Expire { session: session.clone(), since: detached.since })
        }
        _ => change.clone(),
    }
}
