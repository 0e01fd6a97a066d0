//! Requests of sessions, which an edge passes on to a home.

use conclave_accounts::sessions::SessionRequest;
use conclave_muc::{Asked, RoomQuery};
use conclave_xmpp::{BareJid, Element, Fragment, FullJid, Jid, Presence, PresenceKind, Session, Stanza, ns};

/// A numbered request of a session. The home recognises repeats by session and number.
#[derive(Clone, PartialEq, Debug)]
pub struct Request {
    /// The session that asks.
    pub session: Session,
    /// The generation of the account that logged in. Homes refuse that of a deleted account.
    pub generation: u64,
    /// A later stanza of the client has a higher number: see [`crate::journal::numbers`].
    pub number: u64,
    /// No request of the session with a lower number will be repeated to this shard. The edge lowers it to the first one that has
    /// no answer yet.
    pub floor: u64,
    /// The request itself.
    pub ask: Ask,
}

/// The kinds of requests.
#[derive(Clone, PartialEq, Debug)]
pub enum Ask {
    /// A stanza to a room or to one of its occupants.
    Room(BareJid, Stanza),
    /// The session wants to leave all rooms of the shard: it has ended, or has sent an unavailable presence without `to`.
    /// The elements are the content of its last presence.
    LeaveRooms(Vec<Element>),
    /// A stanza to an account or one of its sessions.
    User(Jid, Stanza),
    /// The session wants to hold its full JID, or to give it up, or tells its priority.
    Session(SessionRequest),
    /// The edge is about to end its streams, and its clients are to come back through other nodes. The home detaches the seats of
    /// its sessions, and removes its bound sessions.
    EdgeEnds,
    /// A request that this version cannot read.
    Unreadable,
    /// All public rooms. Below feature level 4, this stands for [`Ask::RoomPage`].
    Listings,
    /// A page of the public rooms. Since feature level 4.
    RoomPage(RoomQuery),
    /// The room of this address, or all rooms, for administrators.
    Rooms(Option<BareJid>),
    /// Some rooms, for administrators.
    Search(Search),
    /// Bound sessions, for administrators.
    Sessions(WhichSessions),
    /// An administrator ends these sessions. Their clients may log in again. The request is not logged, so a session may stay if
    /// its node is out of reach.
    EndSessions(Vec<Session>),
    /// The vCard of an account. Since feature level 4.
    VCardOf(BareJid),
    /// The session replaces the vCard of its account, or takes it away. Its node has checked the content. Since feature level 4.
    SetVCard(Option<Fragment>),
    /// The session goes on at the node that asks. Since feature level 5.
    Resume(Resume),
}

/// A node takes over a session (XEP-0198).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Resume {
    /// How often the session has gone to another node, this time included.
    pub moves: u32,
    /// The node has the session's stanzas of all entries up to this index.
    pub after: u64,
    /// Whether this is the shard of the session's account. It is asked first, and lets only one node make each move.
    pub of_account: bool,
    /// The node tells so many shards.
    pub shards: u32,
}

/// What administrators look for among all rooms.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Search {
    /// Rooms in which this account is, or with which it has an affiliation.
    Of(BareJid),
    /// Rooms without occupants in which nothing has happened for so many days.
    IdleFor(u32),
    /// Rooms that this account has created. Since feature level 7.
    CreatedBy(BareJid),
}

/// The bound sessions that administrators want to see.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WhichSessions {
    /// The sessions of this account, or the one of this full JID; `None`: of all accounts.
    pub of: Option<Jid>,
    /// Only sessions that follow this one, by account and resource.
    pub behind: Option<FullJid>,
    /// The number of sessions, at most.
    pub max: u32,
}

impl Ask {
    /// The stanza of the request, if its sender waits for an answer to it.
    pub fn stanza(&self) -> Option<&Stanza> {
        match self {
            Ask::Room(_, stanza) | Ask::User(_, stanza) => Some(stanza),
            Ask::LeaveRooms(_)
            | Ask::Session(_)
            | Ask::EdgeEnds
            | Ask::Unreadable
            | Ask::Listings
            | Ask::RoomPage(_)
            | Ask::Rooms(_)
            | Ask::Search(_)
            | Ask::Sessions(_)
            | Ask::VCardOf(_)
            | Ask::SetVCard(_)
            | Ask::Resume(_)
            | Ask::EndSessions(_) => None,
        }
    }

    /// Whether the edge repeats the request until a home answers, however long that takes. Otherwise sessions that have ended
    /// would stay bound or seated, and living sessions would stay out of reach.
    pub fn is_repeated_until_answered(&self) -> bool {
        use SessionRequest::{Rebind, Resumable, Unbind};
        matches!(self, Ask::LeaveRooms(_) | Ask::Resume(_) | Ask::Session(Unbind { .. } | Rebind { .. } | Resumable { .. }))
    }
}

impl Request {
    /// Whether a later request may make this one superfluous. That is so if it only updates an occupant's presence.
    pub fn may_be_superseded(&self) -> bool {
        matches!(&self.ask, Ask::Room(_, Stanza::Presence(presence)) if is_update(presence))
    }

    /// Whether this request makes an earlier one superfluous: both update the presence of the same occupant, and only the newer
    /// presence counts.
    pub fn supersedes(&self, earlier: &Request) -> bool {
        match (&self.ask, &earlier.ask) {
            (Ask::Room(room, Stanza::Presence(newer)), Ask::Room(other, Stanza::Presence(older))) => {
                self.session == earlier.session
                    && room == other
                    && newer.head.to == older.head.to
                    && [newer, older].into_iter().all(is_update)
            }
            _ => false,
        }
    }

    /// The request in the form that a room judges.
    pub(crate) fn as_room_request(&self, attachment: conclave_xmpp::Attachment, stanza: Stanza) -> conclave_muc::Request {
        let Request { session, number, floor, .. } = self.clone();
        conclave_muc::Request { session, attachment, number, floor, what: Asked::Stanza(stanza), revisions: None }
    }
}

/// Whether a presence neither enters nor leaves a room.
fn is_update(presence: &Presence) -> bool {
    presence.kind == PresenceKind::Available && !presence.payloads.iter().any(|payload| payload.is("x", ns::MUC))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(id: u64, stanza: &str) -> Request {
        let session = Session { jid: FullJid::parse("ann@h/1").unwrap(), id };
        let stanza = Stanza::from_text(stanza.as_bytes()).unwrap();
        Request { session, generation: 0, number: 1, floor: 1, ask: Ask::Room(BareJid::parse("r@c").unwrap(), stanza) }
    }

    #[test]
    fn only_an_update_of_presence_supersedes_another() {
        let update = |show: &str| format!("<presence xmlns='jabber:client' to='r@c/Ann'><show>{show}</show></presence>");
        let (away, back) = (update("away"), update("chat"));
        let join = "<presence xmlns='jabber:client' to='r@c/Ann'><x xmlns='http://jabber.org/protocol/muc'/></presence>";
        let leave = "<presence xmlns='jabber:client' to='r@c/Ann' type='unavailable'/>";
        let rename = "<presence xmlns='jabber:client' to='r@c/Nan'/>";
        let message = "<message xmlns='jabber:client' to='r@c' type='groupchat'><body>hi</body></message>";
        assert!(request(1, &back).supersedes(&request(1, &away)));
        assert!(!request(2, &back).supersedes(&request(1, &away)), "another session");
        for other in [join, leave, rename, message] {
            assert!(!request(1, &back).supersedes(&request(1, other)), "{other}");
            assert!(!request(1, other).supersedes(&request(1, &away)), "{other}");
        }
    }
}
