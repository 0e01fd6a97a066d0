//! A copy of a room's seats, for the code that delivers stanzas. The room's effects keep the copy up to date. It resolves an
//! audience to sessions and their views.

use std::collections::BTreeMap;

use conclave_xmpp::{FullJid, Nick, Session};

use crate::effect::{Audience, SeatChange, View};

/// The sessions in a room. `H` is the caller's handle for a session, such as a queue or an address.
#[derive(Clone, Debug)]
pub struct Seats<H> {
    seated: BTreeMap<FullJid, SeatLocation<H>>,
    real_jids_for_all: bool,
}

#[derive(Clone, Debug)]
struct SeatLocation<H> {
    /// The session's id, which distinguishes it from earlier sessions with the same full JID.
    id: u64,
    nick: Nick,
    moderator: bool,
    versioned: bool,
    handle: H,
}

impl<H> Default for Seats<H> {
    fn default() -> Seats<H> {
        Seats { seated: BTreeMap::new(), real_jids_for_all: false }
    }
}

impl<H> Seats<H> {
    /// Applies one change. For a new seat, `find` must supply the session's handle. If `find` returns `None`, the seat is left
    /// out.
    pub fn apply(&mut self, change: &SeatChange, find: impl FnOnce(&Session) -> Option<H>) {
        match change {
            SeatChange::Taken { session, nick, moderator, versioned, .. } => match find(session) {
                Some(handle) => {
                    let place =
                        SeatLocation { id: session.id, nick: nick.clone(), moderator: *moderator, versioned: *versioned, handle };
                    self.seated.insert(session.jid.clone(), place);
                }
                None => {
                    self.seated.remove(&session.jid);
                }
            },
            SeatChange::Left(session) => {
                self.seated.remove(session);
            }
            SeatChange::Moderator(nick, moderator) => {
                for place in self.seated.values_mut().filter(|place| place.nick == *nick) {
                    place.moderator = *moderator;
                }
            }
            SeatChange::RealJidsForAll(shown) => self.real_jids_for_all = *shown,
        }
    }

    /// Whether no session has a seat.
    pub fn is_empty(&self) -> bool {
        self.seated.is_empty()
    }

    /// The caller's handle (`H`) for the seated session with this full JID, whatever its session id.
    pub fn find(&self, jid: &FullJid) -> Option<&H> {
        self.seated.get(jid).map(|place| &place.handle)
    }

    /// The caller's handle (`H`) for `session`; `None` if the session has no seat.
    pub fn get(&self, session: &Session) -> Option<&H> {
        self.place(session).map(|place| &place.handle)
    }

    /// All seated sessions, each with its nick and the caller's handle (`H`) for it.
    pub fn sitting(&self) -> impl Iterator<Item = (Session, &Nick, &H)> {
        self.seated.iter().map(|(jid, place)| (Session { jid: jid.clone(), id: place.id }, &place.nick, &place.handle))
    }

    fn place(&self, session: &Session) -> Option<&SeatLocation<H>> {
        self.seated.get(&session.jid).filter(|place| place.id == session.id)
    }

    /// Calls `send` for each session in `audience`, passing its handle and its view of the stanza. `shown_nick` names the
    /// occupant that the stanza is about. Skips sessions without a seat; the caller must deliver to those.
    pub fn each(&self, audience: &Audience, shown_nick: Option<&Nick>, mut send: impl FnMut(&H, View)) {
        let send = |place: &SeatLocation<H>| send(&place.handle, self.view(place, shown_nick));
        match audience {
            Audience::Session(session) => self.place(session).into_iter().for_each(send),
            Audience::Sessions(sessions) => sessions.iter().filter_map(|session| self.place(session)).for_each(send),
            _ => self.seated.values().filter(|place| self.belongs(place, audience)).for_each(send),
        }
    }

    fn belongs(&self, place: &SeatLocation<H>, audience: &Audience) -> bool {
        match audience {
            Audience::Everyone => true,
            Audience::Others(nick) => place.nick != *nick,
            Audience::RealJidViewers => place.moderator || self.real_jids_for_all,
            Audience::Occupant(nick) => place.nick == *nick,
            Audience::Part { of, versioned } => place.versioned == *versioned && self.belongs(place, of),
            Audience::Session(_) | Audience::Sessions(_) => false,
        }
    }

    fn view(&self, place: &SeatLocation<H>, shown_nick: Option<&Nick>) -> View {
        if shown_nick == Some(&place.nick) {
            View::Own
        } else if place.moderator || self.real_jids_for_all {
            View::RealJids
        } else {
            View::Plain
        }
    }
}
