//! Occupants (§4.1): a nick in a room, with one or more sessions of one bare JID.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Fragment, FullJid, Nick, Session};

use crate::features::versions::Follows;
use crate::role::Role;

/// The start of the payload by which a session takes part in a group call.
const GROUP_CALL: &str = "<muji xmlns='urn:xmpp:jingle:muji:0'";

/// A session that is in the room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Seat {
    /// The session that holds this seat.
    pub session: Session,
    /// The node incarnation that holds the session's connection, or held it last.
    pub attachment: Attachment,
    /// The index of the log entry that detached this seat; `None` if the seat is not detached.
    pub detached: Option<u64>,
    /// The content of the session's last presence: `show`, `status`, capabilities and so on.
    pub presence: Fragment,
    /// The `xml:lang` attribute of the session's last presence.
    pub lang: Option<CompactString>,
    /// Whether the session requested affiliation or presence versioning when it joined. Since feature level 4.
    pub follows: Follows,
}

/// A session that has lost its connection and may come back.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Detached {
    /// The session that lost its connection.
    pub session: Session,
    /// The node incarnation that held the session's connection.
    pub attachment: Attachment,
    /// The index of the entry that detached the session.
    pub since: u64,
}

/// A person in the room, under one nick.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Occupant {
    /// The occupant's nick in the room.
    pub nick: Nick,
    /// The account that the nick belongs to.
    pub jid: BareJid,
    /// The occupant's role in the room.
    pub role: Role,
    /// For one who joined as a visitor: whether the role that the backend assigned has voice. The end of a mute follows it. `None`
    /// if the backend assigned no role, or the role has changed since. Since feature level 18.
    pub assigned_voice: Option<bool>,
    /// Whether the backend admitted the occupant as a visitor, whichever role it has now. Since feature level 20.
    pub is_assigned_visitor: bool,
    /// Whether only the rights of a service admin have admitted it, or given it its role. Since feature level 21.
    pub is_privileged: bool,
    /// The occupant id (XEP-0421). An account has the same one in this room under every nick.
    pub id: Arc<str>,
    /// One seat for each of the occupant's sessions; never empty. The session that last changed its presence is at the end.
    pub seats: Vec<Seat>,
}

impl Occupant {
    /// The presence of the session that last changed it, and its `xml:lang`.
    pub fn presence(&self) -> (Fragment, Option<CompactString>) {
        self.seats.last().map(|seat| (seat.presence.clone(), seat.lang.clone())).unwrap_or_default()
    }

    /// Like [`Occupant::presence`], but a session in a group call (XEP-0272) goes first. The others would take its absence from
    /// the presence for the end of the call.
    pub fn shown_presence(&self) -> (Fragment, Option<CompactString>) {
        let is_calling = |seat: &&Seat| self.seats.len() > 1 && seat.presence.as_str().contains(GROUP_CALL);
        self.seats.iter().rfind(is_calling).map_or_else(|| self.presence(), |seat| (seat.presence.clone(), seat.lang.clone()))
    }

    /// The full JIDs of the occupant's sessions.
    pub fn jids(&self) -> impl Iterator<Item = &FullJid> {
        self.seats.iter().map(|seat| &seat.session.jid)
    }

    /// This occupant's seat for the session with the full JID `jid`.
    pub fn seat(&self, jid: &FullJid) -> Option<&Seat> {
        self.seats.iter().find(|seat| seat.session.jid == *jid)
    }

    /// A copy of this occupant with `seat` added. `seat` replaces any seat with the same full JID.
    pub fn with_seat(&self, seat: Seat) -> Occupant {
        let mut occupant = self.without(&seat.session.jid);
        occupant.seats.push(seat);
        occupant
    }

    /// Returns a copy of this occupant, with `seat` instead of the old seat of the full JID `replaced`. Seats are ordered by
    /// their last presence change. So the new seat goes last if its presence differs, and otherwise takes the old seat's
    /// position.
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
