//! Effects: what to send, to whom, and in which view. An effect holds the data for a stanza, which is encoded only when it is
//! sent.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Encoded, Fragment, FullJid, Jid, Nick, Session, Timestamp};

use crate::affiliation::Affiliation;
use crate::change::{Actor, Destruction, Private};
use crate::features::versions::NamedVersions;
use crate::occupant::{Occupant, Seat};
use crate::role::Role;
use crate::stanza_list::StanzaList;
use crate::status::StatusCode;

/// One consequence of a change to a room. Effects must be delivered in the order in which the room returned them.
#[derive(Clone, PartialEq, Debug)]
pub enum Effect {
    /// The room's seats change. The code that delivers effects tracks them in [`crate::seats::Seats`].
    Seat(SeatChange),
    /// Send a stanza to an audience.
    Send {
        /// The recipients of the stanza.
        to: Audience,
        /// The data from which the stanza is encoded.
        what: What,
    },
    /// Send a seated session several stanzas.
    List {
        /// The receiver.
        to: Session,
        /// The stanzas.
        list: StanzaList,
    },
}

/// A change to which sessions are in the room, or to whether they see real JIDs.
#[derive(Clone, PartialEq, Debug)]
pub enum SeatChange {
    /// A session takes a seat under a nick. Also emitted when a seated session changes its nick or moves to another node.
    Taken {
        /// The session that takes the seat.
        session: Session,
        /// The node incarnation that holds the session's connection.
        attachment: Attachment,
        /// The session's nick in the room.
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
    /// Those of the listed sessions that have a seat in the room.
    Sessions(Arc<[Session]>),
    /// A subset of another audience, selected by whether a session uses presence versioning (XEP-0436).
    Part {
        /// The audience from which the subset is taken.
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
    /// The viewer is the occupant whose presence the stanza shows.
    Own,
}

/// The content of a stanza to be sent.
#[derive(Clone, PartialEq, Debug)]
pub enum What {
    /// The presence of a current or leaving occupant.
    Presence(Box<Shown>),
    /// The presence of an affiliated user who is not in the room. It is sent if the `presencebroadcast` option includes the role
    /// `none`.
    Absent {
        /// The room that sends the presence.
        room: BareJid,
        /// The affiliated user.
        jid: BareJid,
        /// The absent user's occupant id (XEP-0421).
        id: Arc<str>,
        /// The absent user's affiliation.
        affiliation: Affiliation,
        /// The absent user's reserved nick, if any.
        nick: Option<Nick>,
    },
    /// A `Presence` or an `Absent` that also carries the versions of the room's presence and affiliation lists (XEP-0436,
    /// XEP-0463).
    Versioned(Box<What>, NamedVersions),
    /// A groupchat message, live or as history.
    Message {
        /// The groupchat message to send.
        message: Arc<GroupchatMessage>,
        /// Whether the message is replayed as history or as the subject, and so needs a `<delay/>`.
        delayed: bool,
    },
    /// The room's current subject, as sent to a joining session.
    Subject {
        /// The room whose subject is sent.
        room: BareJid,
        /// The message that set the subject; `None` if there is no subject yet.
        set: Option<Arc<GroupchatMessage>>,
    },
    /// A private message.
    Private {
        /// The room that relays the private message.
        room: BareJid,
        /// The private message to relay.
        private: Box<Private>,
        /// The occupant id of the sender (XEP-0421).
        occupant_id: Arc<str>,
        /// See [`What::sender`].
        sender: Vec<Jid>,
    },
    /// An already encoded stanza that a user sends to single occupants, such as an IQ or a decline.
    Relayed {
        /// The stanza.
        stanza: Encoded,
        /// See [`What::sender`].
        sender: Vec<Jid>,
    },
    /// Announces a change of affiliation for an account that is not in the room.
    Notice {
        /// The room in which the affiliation has changed.
        room: BareJid,
        /// The account or domain whose affiliation has changed.
        jid: BareJid,
        /// The new affiliation of `jid`.
        affiliation: Affiliation,
        /// Status 301 (banned) or 321 (removed by an affiliation change), if one applies.
        status: Option<StatusCode>,
        /// The reason for the affiliation change, if one was given.
        reason: Option<String>,
    },
    /// A message to all occupants, with status codes about the room itself.
    Codes {
        /// The room that sends the status codes.
        room: BareJid,
        /// The status codes to send, such as 104 (configuration changed).
        codes: Vec<StatusCode>,
    },
    /// An empty IQ result. It confirms that the requested change is committed.
    Result {
        /// The room that sends the IQ result.
        room: BareJid,
        /// The `id` of the IQ request that is answered.
        id: CompactString,
    },
    /// An already encoded stanza that is the same in every view, such as a reply.
    Stanza(Encoded),
}

/// An occupant's presence, with all the data needed to encode any view of it.
#[derive(Clone, PartialEq, Debug)]
pub struct Shown {
    /// The room that sends the presence.
    pub room: BareJid,
    /// The occupant whose presence this is. If the occupant has left, this is its last state.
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
    /// The `<reason/>` that `actor` gave, for example for a kick.
    pub reason: Option<String>,
    /// The `<hats/>` element (XEP-0317); `None` if the occupant wears no hat.
    pub hats: Option<Fragment>,
    /// The occupant's new nick, if the presence announces a nick change (status 303).
    pub new_nick: Option<Nick>,
    /// The data for `<destroy/>`, if the occupant leaves because the room is destroyed.
    pub destroyed: Option<Box<Destruction>>,
}

/// A groupchat message, as the room keeps it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupchatMessage {
    /// The room in which the message was sent.
    pub room: BareJid,
    /// The sender's nick at the time of sending; `None` if the room itself sent the message.
    pub nick: Option<Nick>,
    /// The occupant id of the sender (XEP-0421), if an occupant sent the message.
    pub occupant_id: Option<Arc<str>>,
    /// The `id` attribute that the sender gave the message.
    pub id: Option<CompactString>,
    /// The room's id for the message (XEP-0359). It derives from the log index.
    pub stanza_id: CompactString,
    /// The `xml:lang` of the message.
    pub lang: Option<CompactString>,
    /// The child elements of the message.
    pub content: Fragment,
    /// When the room accepted the message.
    pub time: Timestamp,
    /// Whether the message already contains a `<delay/>` from its sender (§7.9).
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
    /// An effect that sends the stanza `what` to one session.
    pub fn to_session(session: &Session, what: What) -> Effect {
        Effect::Send { to: Audience::Session(session.clone()), what }
    }

    /// Sends an already encoded stanza to one session.
    pub fn answer(session: &Session, stanza: Encoded) -> Effect {
        Effect::to_session(session, What::Stanza(stanza))
    }
}
