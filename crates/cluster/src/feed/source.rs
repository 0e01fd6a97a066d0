//! What the feed needs of a replica's archive.

use std::collections::BTreeMap;
use std::convert::Infallible;

use conclave_muc::archive::{Archived, ArchivedMessage, room_archive};
use conclave_muc::events::EventRecord;
use conclave_xmpp::{BareJid, Timestamp};

/// A replica's archive. A position is a log index and a part. Each read must fail if it touches damage or a gap that awaits its
/// repair, because the feed reports an absent record as lost or erased.
pub trait EventSource {
    /// Why a read has failed.
    type Damage;

    /// The first `max` events after `position`.
    fn events_after(&self, position: (u64, u32), max: usize) -> Result<Vec<EventRecord>, Self::Damage>;

    /// The last event at or before `position` whose time is not after `until`.
    fn last_event(&self, position: (u64, u32), until: Option<Timestamp>) -> Result<Option<EventRecord>, Self::Damage>;

    /// The messages of an archive at the ascending log indexes `indexes`, without those that are wiped or gone.
    fn messages(&self, room: &BareJid, archive: u64, indexes: &[u64]) -> Result<Vec<ArchivedMessage>, Self::Damage>;
}

/// An archive in memory, for tests and the simulation.
#[derive(Clone, Debug, Default)]
pub struct EventsInMemory {
    /// The events, by position.
    pub events: BTreeMap<(u64, u32), EventRecord>,
    /// The messages that are not retracted, by log index. As in the files, those of a room outlast its end.
    pub messages: BTreeMap<u64, ArchivedMessage>,
}

impl EventsInMemory {
    /// Applies a change of the archive.
    pub fn apply(&mut self, change: &Archived) {
        match change {
            Archived::Event(record) => _ = self.events.insert((record.index, record.part), EventRecord::clone(record)),
            Archived::Kept(message) => _ = self.messages.insert(message.index, message.clone()),
            Archived::Retracted(tombstone) => _ = self.messages.remove(&tombstone.of),
            Archived::Trimmed { archive, messages, .. } => {
                self.messages.retain(|index, message| room_archive(message.archive) != *archive || !messages.contains(index));
            }
            Archived::Imported(_)
            | Archived::OfAccount(_)
            | Archived::ImportedOfAccount(_)
            | Archived::WipedOfAccount { .. }
            | Archived::Ended { .. } => {}
        }
    }
}

impl EventSource for EventsInMemory {
    type Damage = Infallible;

    fn events_after(&self, position: (u64, u32), max: usize) -> Result<Vec<EventRecord>, Infallible> {
        let later = self.events.range(position..).filter(|(at, _)| **at != position);
        Ok(later.take(max).map(|(_, record)| record.clone()).collect())
    }

    fn last_event(&self, position: (u64, u32), until: Option<Timestamp>) -> Result<Option<EventRecord>, Infallible> {
        let mut earlier = self.events.range(..=position).map(|(_, record)| record);
        Ok(earlier.rfind(|record| until.is_none_or(|until| record.time <= until)).cloned())
    }

    fn messages(&self, _: &BareJid, archive: u64, indexes: &[u64]) -> Result<Vec<ArchivedMessage>, Infallible> {
        let found = indexes.iter().filter_map(|index| self.messages.get(index));
        Ok(found.filter(|message| message.archive == archive).cloned().collect())
    }
}
