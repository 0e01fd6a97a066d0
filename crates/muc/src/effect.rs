//! Effects: what to send, to whom, and in which view. An effect refers to the data that it shows; it is encoded only when it is
//! sent.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Encoded, Fragment, FullJid, Nick, Session, Timestamp};

use crate::affiliation::Affiliation;
use crate::change::{Actor, Destruction, Private};
use crate::features::versions::Named;
use crate::occupant::{Occupant, Seat};
use crate::role::Role;
use crate::status::Status;

/// One consequence of a change. Effects are sent in their order.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// The seating changes. The sender of the effects keeps it up to date with [`crate::seats::Seats`].
    Seat(SeatChange),
    /// A stanza is sent.
    Send {
        /// The receivers.
        to: Audience,
        /// The content.
        what: What,
    },
}

/// A change of the seating.
#[derive(Clone, PartialEq, Debug)]
pub enum SeatChange {
    /// A session has a seat under a nick. It may have had one under another nick, or its connection may have been at another
    /// node.
    Taken {
        /// The session.
        session: Session,
        /// The life of a node that has its connection.
        attachment: Attachment,
        /// The nick.
        nick: Nick,
        /// Whether the session sees what moderators see.
        moderator: bool,
        /// Whether the session gets presences with versions (XEP-0436).
        versioned: bool,
    },
    /// A session has left the room. A detached session has not.
    Left(FullJid),
    /// From now on, all sessions of a nick see what moderators see, or no longer do.
    Moderator(Nick, bool),
    /// From now on, everybody sees real JIDs, or only moderators do.
    RealJidsForAll(bool),
}

/// The receivers of a stanza. The seating at this point in the order of effects decides who they are.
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
    /// Those of these sessions that have a seat.
    Sessions(Arc<[Session]>),
    /// The sessions of an audience that get presences with versions (XEP-0436), or the rest of it.
    Part {
        /// The whole audience.
        of: Box<Audience>,
        /// Which of the two parts this is.
        versioned: bool,
    },
}

/// The viewer for whom a stanza is encoded.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum View {
    /// Somebody who sees no real JIDs except its own.
    Plain,
    /// Somebody who sees real JIDs: a moderator, or anybody in a non-anonymous room.
    RealJids,
    /// The occupant itself.
    Own,
}

/// The content of a stanza to be sent.
#[derive(Clone, PartialEq, Debug)]
pub enum What {
    /// The presence of an occupant that is in the room or leaves it.
    Presence(Box<Shown>),
    /// An affiliate who is not in the room (presence broadcast `none`).
    Absent {
        /// The room.
        room: BareJid,
        /// The affiliate.
        jid: BareJid,
        /// Its occupant id (XEP-0421).
        id: Arc<str>,
        /// Its affiliation.
        affiliation: Affiliation,
        /// Its reserved nick.
        nick: Option<Nick>,
    },
    /// One of these two presences, with versions.
    Versioned(Box<What>, Named),
    /// A groupchat message, live or as history.
    Message {
        /// The message.
        message: Arc<Message>,
        /// Whether it is sent as history or as the subject, later than it was written.
        delayed: bool,
    },
    /// The subject, as a newcomer gets it.
    Subject {
        /// The room.
        room: BareJid,
        /// The message that set the subject; `None` if there is no subject yet.
        set: Option<Arc<Message>>,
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
    /// Tells that the affiliation changed of an account that is not in the room.
    Notice {
        /// The room.
        room: BareJid,
        /// The account, or the whole domain.
        jid: BareJid,
        /// Its new affiliation.
        affiliation: Affiliation,
        /// Status 301 or 321, if one applies.
        status: Option<Status>,
        /// The reason, if one was given.
        reason: Option<String>,
    },
    /// Status codes about the room itself, in a message to all.
    Codes {
        /// The room.
        room: BareJid,
        /// The status codes.
        codes: Vec<Status>,
    },
    /// The result of an IQ whose change is committed.
    Result {
        /// The room.
        room: BareJid,
        /// The id of the IQ.
        id: CompactString,
    },
    /// A finished stanza that is the same in every view: an answer or a relayed IQ, for example.
    Stanza(Encoded),
}

/// The presence of an occupant, with everything that a view may show of it.
#[derive(Clone, PartialEq, Debug)]
pub struct Shown {
    /// The room.
    pub room: BareJid,
    /// The occupant as it is, or as it was before it left.
    pub occupant: Arc<Occupant>,
    /// The `id` of the presence that this one answers. Only the session that sent it gets the `id` in its copy.
    pub id: Option<CompactString>,
    /// The occupant's own content of the presence.
    pub presence: Fragment,
    /// `xml:lang` of that content.
    pub lang: Option<CompactString>,
    /// Whether the presence is of type `unavailable`.
    pub unavailable: bool,
    /// The affiliation in the item.
    pub affiliation: Affiliation,
    /// The role in the item.
    pub role: Role,
    /// Status codes that stand before the item. They are the same in every view.
    pub codes: Vec<Status>,
    /// The actor that caused this, for example by a kick.
    pub actor: Option<Actor>,
    /// The reason that the actor gave.
    pub reason: Option<String>,
    /// The element `hats` (XEP-0317), if the occupant wears one.
    pub hats: Option<Fragment>,
    /// The new nick of an occupant that changes it (status 303).
    pub new_nick: Option<Nick>,
    /// The end of the room, if the occupant leaves because of it.
    pub destroyed: Option<Box<Destruction>>,
}

/// A groupchat message, as the room keeps it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Message {
    /// The room.
    pub room: BareJid,
    /// The nick that the sender had at that time; `None` if the room itself sent the message.
    pub nick: Option<Nick>,
    /// The occupant id of the sender (XEP-0421), if an occupant sent the message.
    pub occupant_id: Option<Arc<str>>,
    /// The sender's id for the message.
    pub id: Option<CompactString>,
    /// The room's id for the message (XEP-0359). It derives from the place in the log.
    pub stanza_id: CompactString,
    /// `xml:lang`.
    pub lang: Option<CompactString>,
    /// The content.
    pub content: Fragment,
    /// When the room accepted the message.
    pub time: Timestamp,
    /// Whether the content says when the message was written (§7.9).
    pub dated: bool,
}

impl Effect {
    /// An occupant takes a seat.
    pub(crate) fn taken(occupant: &Occupant, seat: &Seat) -> Effect {
        Effect::Seat(SeatChange::Taken {
            session: seat.session.clone(),
            attachment: seat.attachment,
            nick: occupant.nick.clone(),
            moderator: occupant.role == Role::Moderator,
            versioned: seat.follows.presences,
        })
    }

    /// Sends something to one session.
    pub fn to_session(session: &Session, what: What) -> Effect {
        Effect::Send { to: Audience::Session(session.clone()), what }
    }

    /// Sends a finished stanza to one session.
    pub fn answer(session: &Session, stanza: Encoded) -> Effect {
        Effect::to_session(session, What::Stanza(stanza))
    }
}
