//! What the trash keeps of a room that has ended, so that an operator can undo the end.

use std::sync::Arc;

use conclave_xmpp::Timestamp;

use crate::affiliation::{Affiliate, Affiliation};
use crate::change::{Change, Entry};
use crate::config::RoomConfig;
use crate::room::{Room, RoomState};

/// About the memory of a room without affiliations, history and vCard.
const ROOM_BYTES: u64 = 2048;

/// About the memory of one affiliation, hat or moderation.
const ITEM_BYTES: u64 = 200;

impl Room {
    /// Whether the trash takes this room as a persistent one: it is persistent, or once was.
    pub fn is_recoverable(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.config.persistent || existing.is_recoverable)
    }

    /// Makes the trash take a temporary room as a persistent one.
    pub fn make_recoverable(&mut self) {
        if let Some(existing) = self.existing.as_deref_mut().filter(|existing| !existing.config.persistent) {
            existing.is_recoverable = true;
        }
    }

    /// This room as it would be if `ending` had not ended it: persistent, and without occupants.
    ///
    /// It loses the members that it had from groups. Its groups give them back when they take it again.
    pub fn for_trash(&self, ending: &Entry) -> Room {
        let mut kept = self.clone();
        if let Some(existing) = kept.existing.as_deref_mut() {
            Arc::make_mut(&mut existing.config).persistent = true;
        }
        // A ban of the last occupant ends a temporary room, and must outlast an undo.
        if !matches!(ending.change, Change::Destroy(_) | Change::Configure(_)) {
            kept.apply(ending);
        }

        let Some(mut state) = kept.existing.map(|existing| *existing) else { return Room::absent(self.jid().clone()) };
        state.versions = None;
        let of_groups = state.affiliates.iter().filter(|(_, affiliate)| affiliate.is_of_team).map(|(jid, _)| jid.clone());
        for member in Vec::from_iter(of_groups) {
            state.set_affiliate(&member, Affiliate::plain(Affiliation::None));
        }

        let state = RoomState { occupants: Default::default(), locked: None, is_recoverable: false, ..state };
        Room::with_state(self.jid().clone(), state)
    }

    /// A room for the archive that this tombstone keeps. Like a room that inherits an archive, it is members-only.
    pub fn of_kept_archive(&self) -> Option<Room> {
        let kept = self.tombstone()?.kept?;
        let config = RoomConfig { persistent: true, members_only: true, keeps_archive: true, ..RoomConfig::default() };
        let mut state = RoomState { config: config.into(), occupant_key: kept.occupant_key, ..RoomState::default() };
        state.inherit(kept);
        Some(Room::with_state(self.jid().clone(), state))
    }

    /// Drops the copies of archived messages.
    pub fn forget_history(&mut self) {
        if let Some(existing) = self.existing.as_deref_mut() {
            existing.history = Default::default();
            existing.derived.history_bytes = 0;
        }
    }

    /// About how much memory the room takes in the trash.
    pub fn trashed_bytes(&self) -> u64 {
        let Some(existing) = self.existing.as_deref() else { return 0 };
        let items = existing.affiliates.size() + existing.hats.size() + existing.moderated.len() + existing.invitations.size();
        let vcard_bytes = existing.vcard.as_ref().map_or(0, |vcard| vcard.content.as_str().len());
        let request_bytes: u64 = existing.join_requests.values().map(|request| ITEM_BYTES + request.text.len() as u64).sum();

        ROOM_BYTES
            + request_bytes
            + items as u64 * ITEM_BYTES
            + (existing.derived.index.bytes + existing.derived.history_bytes + vcard_bytes) as u64
    }

    /// The room when it leaves the trash at `now`. All its affiliations count as changed, so that a backend hears of them.
    pub fn out_of_trash(mut self, now: Timestamp) -> Room {
        if let Some(existing) = self.existing.as_deref_mut() {
            existing.derived.index.changed = existing.affiliates.keys().cloned().collect();
            existing.note_use(now);
        }
        self
    }
}
