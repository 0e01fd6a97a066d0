//! Effects: what to send, to whom, and in which view. An effect holds the data for a stanza, which is encoded only when it is
//! sent.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Encoded, Fragment, FullJid, Nick, Session, Timestamp};

use crate::affiliation::Affiliation;
use crate::change::{Actor, Destruction, Private};
use crate::features::versions::NamedVersions;
use crate::occupant::{Occupant, Seat};
use crate::role::Role;
use crate::status::StatusCode;

/// One consequence of a change. Effects are sent in their order.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// The room's seats change. The code that delivers effects tracks them in [`crate::seats::Seats`].
    Seat(SeatChange),
    /// A stanza is sent.
    Send {
        /// The receivers.
        to: Audience,
        /// The content.
        what: What,
    },
}

/// A change to which sessions are in the room, or to whether they see real JIDs.
#[derive(Clone, PartialEq, Debug)]
pub enum SeatChange {
    /// A session takes a seat under a nick. Also emitted when a seated session changes its nick or moves to another node.
    Taken {
        /// The session.
        session: Session,
        /// The node incarnation that holds the session's connection.
        attachment: Attachment,
        /// The nick.
        nick: Nick,
        /// Whether the session has a moderator's view, which includes real JIDs.
        moderator: bool,
        /// Whether the session gets presences with versions (XEP-0436).
        versioned: bool,
    },
    /// A session has left the room. Detaching a session does not count as leaving.
    Left(FullJid),
    /// All sessions of a nick gain (`true`) or lose (`false`) a moderator's view.
    Moderator(Nick, bool),
    /// From now on, everybody sees real JIDs (`true`), or only moderators do (`false`).
    RealJidsForAll(bool),
}

/// The recipients of a stanza. An audience is resolved to sessions after all earlier seat changes have been applied.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Audience {
    /// Every session in the room.
    Everyone,
    /// Every session except those of this nick.
    Others(Nick),
    /// The sessions of all occupants who see real JIDs.
    RealJidViewers,
    /// The sessions of this nick.
    Occupant(Nick),
    /// This session, whether it has a seat or not.
    Session(Session),
    /// The listed sessions, except those without a seat.
    Sessions(Arc<[Session]>),
    /// A subset of another audience, selected by whether a session uses presence versioning (XEP-0436).
    Part {
        /// The whole audience.
        of: Box<Audience>,
        /// `true` selects the sessions that use presence versioning (XEP-0436), `false` the others.
        versioned: bool,
    },
}

/// The viewer for whom a stanza is encoded.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum View {
    /// A viewer who sees no real JID except its own.
    Plain,
    /// A viewer who sees real JIDs: a moderator, or any occupant of a non-anonymous room.
    RealJids,
    /// The occupant itself.
    Own,
}

/// The content of a stanza to be sent.
#[derive(Clone, PartialEq, Debug)]
pub enum What {
    /// The presence of an occupant that is in the room or leaves it.
    Presence(Box<Shown>),
    /// The presence of an affiliated user who is not in the room. It is sent if the `presencebroadcast` option includes the role
    /// `none`.
    Absent {
        /// The room.
        room: BareJid,
        /// The affiliated user.
        jid: BareJid,
        /// Its occupant id (XEP-0421).
        id: Arc<str>,
        /// Its affiliation.
        affiliation: Affiliation,
        /// Its reserved nick.
        nick: Option<Nick>,
    },
    /// A `Presence` or an `Absent` that also carries the versions of the room's presence and affiliation lists (XEP-0436,
    /// XEP-0463).
    Versioned(Box<What>, NamedVersions),
    /// A groupchat message, live or as history.
    Message {
        /// The message.
        message: Arc<GroupchatMessage>,
        /// Whether the message is replayed as history or as the subject, and so needs a `<delay/>`.
        delayed: bool,
    },
    /// The subject, as a newcomer gets it.
    Subject {
        /// The room.
        room: BareJid,
        /// The message that set the subject; `None` if there is no subject yet.
        set: Option<Arc<GroupchatMessage>>,
    },
    /// A private message.
    Private {
        /// The room.
        room: BareJid,
        /// The message.
        private: Box<Private>,
        /// The occupant id of the sender (XEP-0421).
        occupant_id: Arc<str>,
    },
    /// Announces a change of affiliation for an account that is not in the room.
    Notice {
        /// The room.
        room: BareJid,
        /// The account, or the whole domain.
        jid: BareJid,
        /// Its new affiliation.
        affiliation: Affiliation,
        /// Status 301 (banned) or 321 (removed by an affiliation change), if one applies.
        status: Option<StatusCode>,
        /// The reason, if one was given.
        reason: Option<String>,
    },
    /// Status codes about the room itself, in a message to all.
    Codes {
        /// The room.
        room: BareJid,
        /// The status codes.
        codes: Vec<StatusCode>,
    },
    /// The result of an IQ whose change is committed.
    Result {
        /// The room.
        room: BareJid,
        /// The id of the IQ.
        id: CompactString,
    },
    /// An already encoded stanza that is the same in every view, such as a reply or a relayed IQ.
    Stanza(Encoded),
}

/// An occupant's presence, with all the data needed to encode any view of it.
#[derive(Clone, PartialEq, Debug)]
pub struct Shown {
    /// The room.
    pub room: BareJid,
    /// The occupant as it is, or as it was before it left.
    pub occupant: Arc<Occupant>,
    /// The `id` of the client's presence that caused this stanza. It is included only in the copy sent back to that client.
    pub id: Option<CompactString>,
    /// The payloads that the occupant sent in its presence.
    pub presence: Fragment,
    /// The `xml:lang` of the occupant's presence.
    pub lang: Option<CompactString>,
    /// Whether the presence is of type `unavailable`.
    pub unavailable: bool,
    /// The `affiliation` attribute of the `<item/>`.
    pub affiliation: Affiliation,
    /// The `role` attribute of the `<item/>`.
    pub role: Role,
    /// The status codes that are written before the `<item/>`. They are the same in every view.
    pub codes: Vec<StatusCode>,
    /// The user who caused this presence, for example the moderator in a kick.
    pub actor: Option<Actor>,
    /// The reason that the actor gave.
    pub reason: Option<String>,
    /// The element `hats` (XEP-0317), if the occupant wears one.
    pub hats: Option<Fragment>,
    /// The new nick of an occupant that changes it (status 303).
    pub new_nick: Option<Nick>,
    /// Present if the occupant leaves because the room is destroyed.
    pub destroyed: Option<Box<Destruction>>,
}

/// A groupchat message, as the room keeps it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupchatMessage {
    /// The room.
    pub room: BareJid,
    /// The nick that the sender had at that time; `None` if the room itself sent the message.
    pub nick: Option<Nick>,
    /// The occupant id of the sender (XEP-0421), if an occupant sent the message.
    pub occupant_id: Option<Arc<str>>,
    /// The id that the sender assigned.
    pub id: Option<CompactString>,
    /// The room's id for the message (XEP-0359). It derives from the log index.
    pub stanza_id: CompactString,
    /// `xml:lang`.
    pub lang: Option<CompactString>,
    /// The content.
    pub content: Fragment,
    /// When the room accepted the message.
    pub time: Timestamp,
    /// Whether the content has its own `<delay/>` (§7.9).
    pub dated: bool,
}

impl SeatChange {
    /// The `SeatChange` that gives a session its seat under the occupant's nick.
    pub(crate) fn taken(occupant: &Occupant, seat: &Seat) -> SeatChange {
        SeatChange::Taken {
            session: seat.session.clone(),
            attachment: seat.attachment,
            nick: occupant.nick.clone(),
            moderator: occupant.role == Role::Moderator,
            versioned: seat.follows.presences,
        }
    }
}

impl Effect {
    /// Sends something to one session.
    pub fn to_session(session: &Session, what: What) -> Effect {
        Effect::Send { to: Audience::Session(session.clone()), what }
    }

    /// Sends an already encoded stanza to one session.
    pub fn answer(session: &Session, stanza: Encoded) -> Effect {
        Effect::to_session(session, What::Stanza(stanza))
    }
}
