//! Snapshots of a room's seats. A replica uses them later to work out which stanzas were sent to a session.

use std::sync::Arc;

use conclave_xmpp::{FullJid, Nick, Session};
use rpds::RedBlackTreeMapSync;

use crate::effect::{Effect, SeatChange};
use crate::occupant::Occupant;
use crate::room::Room;

/// A snapshot of a room's occupants. It shares its memory with the room.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Seated {
    occupants: RedBlackTreeMapSync<Nick, Arc<Occupant>>,
    sessions: RedBlackTreeMapSync<FullJid, Nick>,
    real_jids_for_all: bool,
}

impl Room {
    /// Takes a snapshot of the room's current occupants.
    pub fn seated(&self) -> Seated {
        let Some(existing) = self.existing.as_deref() else { return Seated::default() };
        let (occupants, sessions) = (existing.occupants.to_map(), existing.derived.sessions.clone());
        Seated { occupants, sessions, real_jids_for_all: existing.config.non_anonymous }
    }
}

impl Seated {
    /// Whether every occupant sees real JIDs.
    pub fn real_jids_for_all(&self) -> bool {
        self.real_jids_for_all
    }

    /// The sessions of an occupant.
    pub fn jids_of(&self, nick: &Nick) -> impl Iterator<Item = &FullJid> {
        self.occupants.get(nick).into_iter().flat_map(|occupant| occupant.jids())
    }

    /// The effects that recreate this session's seat in an empty `Seats`. Returns no effects if the session has no seat in the
    /// snapshot.
    pub fn seat_of(&self, session: &Session) -> Vec<Effect> {
        let occupant = self.sessions.get(&session.jid).and_then(|nick| self.occupants.get(nick));
        let seat = occupant.and_then(|occupant| occupant.seat(&session.jid)).filter(|seat| seat.session == *session);
        let Some((occupant, seat)) = occupant.zip(seat) else { return Vec::new() };
        vec![Effect::Seat(SeatChange::RealJidsForAll(self.real_jids_for_all)), Effect::Seat(SeatChange::taken(occupant, seat))]
    }
}
