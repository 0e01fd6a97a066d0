//! The limit on the rooms of one session. No room can judge it, because the rooms of a session are in many shards.

use std::collections::BTreeSet;

use conclave_xmpp::{BareJid, PresenceKind, Stanza, StanzaError};

/// The rooms in which a session sits.
#[derive(Debug, Default)]
pub struct RoomsOfSession(BTreeSet<BareJid>);

impl RoomsOfSession {
    /// Notes that the session has taken or lost a seat.
    pub fn note(&mut self, room: &BareJid, sits: bool) {
        if sits {
            self.0.insert(room.clone());
        } else {
            self.0.remove(room);
        }
    }

    /// The rooms.
    pub fn iter(&self) -> impl Iterator<Item = &BareJid> {
        self.0.iter()
    }

    /// Judges a request to enter a room, as if the `undecided` earlier ones will all succeed. A `max` of 0 is no limit.
    pub fn admit(&self, room: &BareJid, undecided: usize, max: usize) -> Result<(), StanzaError> {
        if max == 0 || self.0.len() + undecided < max || self.0.contains(room) {
            return Ok(());
        }
        Err(StanzaError::wait(format!("a session may be in at most {max} rooms; leave one first")).by(room.domain()))
    }
}

/// Whether a stanza to a room can give the session a seat. Only the room knows which elements of a presence ask for one.
pub fn may_enter(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Presence(presence) if presence.kind == PresenceKind::Available)
}

/// Whether a short stanza to a room can make it send much: its occupants, its history, its picture, a list.
pub fn may_get_long_reply(stanza: &Stanza) -> bool {
    let is_for_room = stanza.head().to.as_ref().is_some_and(|to| to.resource().is_none());
    may_enter(stanza) || (is_for_room && matches!(stanza, Stanza::Iq(iq) if iq.is_request()))
}
