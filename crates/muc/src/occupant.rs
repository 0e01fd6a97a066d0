//! Occupants (§4.1): a nick in a room, with one or more sessions of one bare JID.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Fragment, FullJid, Nick, Session};

use crate::features::versions::Follows;
use crate::role::Role;

/// A session that is in the room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Seat {
    /// The session.
    pub session: Session,
    /// The node incarnation that holds the session's connection, or held it last.
    pub attachment: Attachment,
    /// The index of the entry that detached the session; `None` while it has its connection.
    pub detached: Option<u64>,
    /// The content of its last presence: `show`, `status`, capabilities and so on.
    pub presence: Fragment,
    /// `xml:lang` of that presence.
    pub lang: Option<CompactString>,
    /// Whether the session requested affiliation or presence versioning when it joined. Since feature level 4.
    pub follows: Follows,
}

/// A session that has lost its connection and may come back.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Detached {
    /// The session.
    pub session: Session,
    /// The node incarnation that held the session's connection.
    pub attachment: Attachment,
    /// The index of the entry that detached the session.
    pub since: u64,
}

/// A person in the room, under one nick.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Occupant {
    /// The nick.
    pub nick: Nick,
    /// The account that the nick belongs to.
    pub jid: BareJid,
    /// Its role, which decides what it may do.
    pub role: Role,
    /// The occupant id (XEP-0421). An account has the same one in this room under every nick.
    pub id: Arc<str>,
    /// Its sessions; never empty. The session that last changed its presence is at the end.
    pub seats: Vec<Seat>,
}

impl Occupant {
    /// The presence that others see, and its language. It comes from the session that last changed its presence.
    pub fn presence(&self) -> (Fragment, Option<CompactString>) {
        self.seats.last().map(|seat| (seat.presence.clone(), seat.lang.clone())).unwrap_or_default()
    }

    /// The full JIDs of its sessions.
    pub fn jids(&self) -> impl Iterator<Item = &FullJid> {
        self.seats.iter().map(|seat| &seat.session.jid)
    }

    /// The seat of a session.
    pub fn seat(&self, jid: &FullJid) -> Option<&Seat> {
        self.seats.iter().find(|seat| seat.session.jid == *jid)
    }

    /// This occupant with the seat of a session added, or replaced.
    pub fn with_seat(&self, seat: Seat) -> Occupant {
        let mut occupant = self.without(&seat.session.jid);
        occupant.seats.push(seat);
        occupant
    }

    /// A copy of this occupant in which `seat` replaces the seat of the session `replaced`. `seats` is ordered by the last
    /// presence change, so the new seat goes last only if its presence differs from the old seat's.
    pub fn with_return(&self, replaced: &FullJid, seat: Seat) -> Occupant {
        let mut occupant = self.clone();
        occupant.seats.retain(|other| other.session.jid == *replaced || other.session.jid != seat.session.jid);
        match occupant.seats.iter_mut().find(|other| other.session.jid == *replaced) {
            Some(place) if (&place.presence, &place.lang) == (&seat.presence, &seat.lang) => *place = seat,
            _ => return self.without(replaced).with_seat(seat),
        }
        occupant
    }

    /// This occupant with `change` applied to every seat. The order of the seats stays the same.
    pub fn with_each_seat(&self, change: impl FnMut(&mut Seat)) -> Occupant {
        let mut occupant = self.clone();
        occupant.seats.iter_mut().for_each(change);
        occupant
    }

    /// A copy of this occupant without the session `jid`. The copy may have no seats left.
    pub fn without(&self, jid: &FullJid) -> Occupant {
        let mut occupant = self.clone();
        occupant.seats.retain(|seat| seat.session.jid != *jid);
        occupant
    }
}
