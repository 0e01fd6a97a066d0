//! The shard's copy of the backend's settings, and the numbering of its events.

use conclave_muc::BackendSettings;
use conclave_muc::archive::Archived;
use conclave_muc::events::{Event, EventRecord, Transition};
use conclave_xmpp::BareJid;

use super::{AppliedEntry, Shard};
use crate::feed::ShardCursor;

/// What a shard stores for the backend.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct BackendState {
    pub settings: BackendSettings,
    /// Whether a home of this cluster has logged the settings. It has not in a new shard, or in a restored one.
    pub is_logged: bool,
    /// The place after the newest event.
    pub newest: ShardCursor,
}

impl BackendState {
    pub(super) fn apply_settings(&mut self, settings: &BackendSettings, applied: &mut AppliedEntry) {
        if settings.events != self.settings.events {
            applied.events.push(Event::KindsChanged(settings.events));
        }
        self.settings = settings.clone();
        self.is_logged = true;
    }

    pub(super) fn derive_events(&self, transition: Transition<'_>, applied: &mut AppliedEntry) {
        let kinds = self.settings.events;
        if kinds.is_empty() {
            return;
        }

        let chosen = transition.events().into_iter().filter(|data| kinds.has(data.kind()));
        applied.events.extend(chosen.map(|data| Event::Room(transition.after.jid().clone(), data)));
    }
}

impl Shard {
    /// The committed settings for the backend.
    pub fn backend_settings(&self) -> &BackendSettings {
        &self.backend.settings
    }

    /// The place after the newest committed event.
    pub fn newest_event(&self) -> ShardCursor {
        self.backend.newest
    }

    /// The id of a room's archive, also if its tombstone keeps it.
    pub(crate) fn archive_of(&self, jid: &BareJid) -> Option<u64> {
        match self.rooms.get(jid) {
            Some(room) => room.archive(),
            None => self.tombstones.get(jid)?.tombstone()?.kept.map(|kept| kept.archive),
        }
    }

    /// Numbers the events of the entry that was just applied, and puts them after its other archive records.
    pub(super) fn archive_events(&mut self, drops_events: bool, applied: &mut AppliedEntry) {
        let is_stored = !drops_events || !applied.archived.is_empty();

        for event in std::mem::take(&mut applied.events) {
            let number = self.backend.newest.number + 1;
            let record = EventRecord { number, index: self.applied, part: applied.archived.len() as u32, time: self.time, event };
            self.backend.newest = ShardCursor { is_stored, ..ShardCursor::after(&record) };
            if is_stored {
                applied.archived.push(Archived::Event(Box::new(record)));
            }
        }
    }
}
