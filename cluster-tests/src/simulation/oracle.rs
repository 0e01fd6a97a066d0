//! An observer that sees the whole log at once.

use std::collections::{BTreeMap, BTreeSet};

use conclave_cluster::Replica;
use conclave_cluster::home::{HomeOutput, HomeSettings};
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_cluster::wire::log;
use conclave_muc::{Change, Effect, SeatChange, What};
use conclave_xmpp::ns;

use super::log::SimulatedLog;
use crate::judge::{Committed, CommittedMessage};

/// The state that follows from the whole log.
pub struct Oracle {
    /// A replica that has applied every entry.
    pub replica: Replica,
    /// Entries that are not void.
    pub entries: Vec<(u64, ShardEntry)>,
    /// Messages to all: the room, the index, and the message. Clients record no markers, so these are left out.
    messages: Vec<(String, u64, CommittedMessage)>,
    /// The seats: by room and full JID, the id and the nick of the session.
    pub seats: BTreeMap<String, BTreeMap<String, (u64, String)>>,
}

impl Oracle {
    /// Reads a log. `look` is shown the replica after each entry.
    pub(crate) fn of(log: &SimulatedLog, home: HomeSettings, mut look: impl FnMut(&Replica)) -> Oracle {
        let mut oracle =
            Oracle { replica: Replica::new(home), entries: Vec::new(), messages: Vec::new(), seats: BTreeMap::new() };
        for index in 1..=log.last() {
            match log.get(index) {
                Some(Some(bytes)) => oracle.take(index, bytes),
                _ => oracle.replica.pass(index),
            }
            look(&oracle.replica);
        }
        oracle
    }

    fn take(&mut self, index: u64, bytes: &[u8]) {
        let entry = log::decode(bytes).unwrap_or_else(|error| panic!("entry {index}: {error}"));
        let epoch = self.replica.shard().epoch();
        let mut out = Vec::new();
        self.replica.committed(index, bytes, 0, &mut out).unwrap_or_else(|error| panic!("entry {index}: {error}"));
        if matches!(entry.change, ShardChange::Activate { .. }) || entry.epoch == epoch {
            self.entries.push((index, entry));
        }
        for output in out {
            let HomeOutput::Frame(frame) = output else { continue };
            for section in &frame.sections {
                for routed in &section.effects {
                    if let Effect::Seat(change) = &routed.effect {
                        self.note_seat(section.room.to_string(), change);
                    }
                    if let Effect::Send { what: What::Message { message, delayed: false }, .. } = &routed.effect
                        && !message.content.as_str().contains(ns::CHAT_MARKERS)
                    {
                        let send = message.id.as_ref().map(ToString::to_string);
                        let message = CommittedMessage { stanza_id: message.stanza_id.to_string(), send };
                        self.messages.push((section.room.to_string(), index, message));
                    }
                }
            }
        }
    }

    fn note_seat(&mut self, room: String, change: &SeatChange) {
        let seats = self.seats.entry(room).or_default();
        match change {
            SeatChange::Taken { session, nick, .. } => {
                seats.insert(session.jid.to_string(), (session.id, nick.to_string()));
            }
            SeatChange::Left(jid) => {
                seats.remove(jid.as_str());
            }
            SeatChange::Moderator(..) | SeatChange::RealJidsForAll(_) => {}
        }
    }

    pub fn nicks(&self, room: &str) -> BTreeSet<String> {
        self.seats.get(room).into_iter().flat_map(|seats| seats.values().map(|(_, nick)| nick.clone())).collect()
    }

    pub fn committed(&self, room: &str) -> Committed {
        let messages = self.messages.iter().filter(|(of, _, _)| of == room).map(|(_, _, message)| message.clone());
        Committed { room: room.to_owned(), messages: messages.collect() }
    }

    /// The index of each message, by its stanza id.
    pub fn indexes(&self) -> BTreeMap<String, u64> {
        self.messages.iter().map(|(_, index, message)| (message.stanza_id.clone(), *index)).collect()
    }

    /// The requests of a session that are in the log and were answered after a later request. Requests that are not in the log do
    /// not count: if their answer is lost with a stream, the entry of a later request may arrive before the answer is repeated.
    pub fn overtaken(&self, session: u64, answers: &[u64]) -> Vec<u64> {
        let of_session = |(_, entry): &(u64, ShardEntry)| match &entry.change {
            ShardChange::Room { origin: Some(origin), .. }
            | ShardChange::Session { origin: Some(origin), .. }
            | ShardChange::User { origin, .. } => (origin.session.id == session).then_some(origin.number),
            _ => None,
        };
        let logged: BTreeSet<u64> = self.entries.iter().filter_map(of_session).collect();
        let mut newest = 0;
        let late = answers.iter().copied().filter(|number| {
            newest = newest.max(*number);
            logged.contains(number) && *number < newest
        });
        late.collect()
    }

    /// Changes of rooms, with their indexes.
    pub fn changes(&self) -> impl Iterator<Item = (u64, &Change)> {
        self.entries.iter().filter_map(|(index, entry)| match &entry.change {
            ShardChange::Room { change, .. } => Some((*index, change)),
            _ => None,
        })
    }
}
