//! Changes of a room, as the log holds them. A change holds decisions only: applying it asks no rule.

mod by_service;
mod hats;
mod invitations;
mod invite_tokens;
mod moderation;
mod private;

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Fragment, FullJid, Nick, Session, Timestamp};

use crate::affiliation::Affiliation;
use crate::clock::ClockTime;
use crate::config::RoomConfig;
use crate::features::avatar::VCard;
use crate::features::versions::Named;
use crate::occupant::Seat;
use crate::role::Role;
pub use by_service::{Announcement, WholeRoom};
pub use hats::{Execution, HatChange, HatStep};
pub use invitations::{Invitations, Invited};
pub use invite_tokens::{Admission, InviteToken, TokenChange};
pub use moderation::{Actor, Item, Moderation, Mute, Unmute};
pub use private::Private;

/// One committed change of one room.
#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    /// Its place in the log. The stanza ids that clients see derive from it.
    pub index: u64,
    /// When the room decided it.
    pub time: Timestamp,
    /// The stanza that asked for the change; `None` if the service itself made it.
    pub origin: Option<Origin>,
    /// Whether the room notes the time as that of its last use. Entries of a feature level below 3 do not say so.
    pub notes_use: bool,
    /// Whether messages go into the archive of the room. Entries of a feature level below 4 do not say so.
    pub archives: bool,
    /// The change itself.
    pub change: Change,
}

impl Entry {
    /// The `id` of the presence that asked for this change, if `session` sent it.
    pub(crate) fn presence_id(&self, session: &Session) -> Option<CompactString> {
        self.origin.as_ref().filter(|origin| origin.session == *session)?.presence.clone()
    }
}

/// The stanza that asked for a change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Origin {
    /// The session that sent it.
    pub session: Session,
    /// The life of a node that had its connection.
    pub attachment: Attachment,
    /// The number of this request among all requests of the session.
    pub number: u64,
    /// The lowest number of a request of the session that was not answered at that time.
    pub floor: u64,
    /// The `id` of the IQ, if the stanza is one. The session gets the result once the change is committed.
    pub iq: Option<CompactString>,
    /// The `id` of the presence, if the stanza is one. The room repeats it in the presence that it sends back to the session, so
    /// that the client can match the two.
    pub presence: Option<CompactString>,
}

/// Everything that can happen to a room.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    /// §7.2: a session enters. §10.1: by that it creates the room if there is none.
    Join(Join),
    /// XEP-0488: somebody without an affiliation enters by a token, and becomes a member. Since feature level 4.
    Admit(Box<Admission>),
    /// XEP-0488: the invite tokens of the room change. Since feature level 4.
    Token(TokenChange),
    /// §7.8.2: the room remembers or forgets who invited whom. Since feature level 6.
    Invite(Invitations),
    /// §7.14: a session leaves, or the room removes it because a stanza to it bounced.
    Leave(Leave),
    /// §7.7: a session changes its presence.
    Presence(Seat),
    /// §7.6: a session changes its nick.
    Rename(Rename),
    /// §7.4: an occupant sends a message to all.
    Message(Said),
    /// The room itself sends a message to all. Since feature level 3.
    Announce(Announcement),
    /// XEP-0425: a moderator retracts a message. Since feature level 4.
    Retract(Retraction),
    /// The history loses its messages from before this time, which the service no longer keeps. Since feature level 6.
    TrimHistory(Timestamp),
    /// §8.1: an occupant sets the subject.
    Subject {
        /// The message that sets it.
        said: Said,
        /// Its text, for discovery.
        text: String,
    },
    /// §7.5: an occupant sends a private message to another. This changes nothing in the room.
    Private(Private),
    /// §8, §9: roles and affiliations change. The items apply all together or not at all.
    Moderate(Moderation),
    /// §9, §10: every item of a set repeats an affiliation as it is. Nothing changes, and only the sender gets its result. It is
    /// logged so that a retry cannot undo a later change. Since feature level 6.
    Reaffirm(Vec<Item>),
    /// A loss of voice ends by itself. Since feature level 4.
    Unmute(Unmute),
    /// §7.10: an account reserves a nick.
    Register {
        /// The account.
        jid: BareJid,
        /// The nick.
        nick: Nick,
        /// The affiliation that the account has afterwards.
        affiliation: Affiliation,
    },
    /// §7.10: an admin or owner gives up its reserved nick. A member that unregisters also loses its affiliation, by
    /// [`Change::Moderate`].
    Unregister {
        /// The account.
        jid: BareJid,
    },
    /// The service makes a room that is open at once. Since feature level 3.
    Create(Box<WholeRoom>),
    /// §10.2: an owner configures the room. If the room was locked, it is open from now on.
    Configure(Configuration),
    /// §10.9: an owner destroys the room.
    Destroy(Destruction),
    /// XEP-0486: the room has another vCard, or none. Since feature level 4.
    VCard(Option<Arc<VCard>>),
    /// XEP-0317: an admin changes the hats, or who wears them. Since feature level 4.
    Hat(HatChange),
    /// One life of a node has ended, and its connections are gone. Their sessions keep their seats, and nobody is told.
    Detach {
        /// The life that has ended.
        attachment: Attachment,
    },
    /// A session's connection is back, or is now at another node. Nobody is told.
    Reattach {
        /// The session.
        session: Session,
        /// The life of the node that has its connection now.
        attachment: Attachment,
    },
    /// A session has been detached for too long and leaves. This does nothing if the session has come back or left in the
    /// meantime.
    Expire {
        /// The session.
        session: Session,
        /// The index of the entry that detached it.
        since: u64,
    },
    /// Stanzas to one life of a node were lost and cannot be sent again. Its sessions leave with status 333.
    Lost {
        /// The life that missed them.
        attachment: Attachment,
    },
}

/// A session enters (§7.2).
#[derive(Clone, PartialEq, Debug)]
pub struct Join {
    /// The session, with its presence.
    pub seat: Seat,
    /// The nick that the room admits it under.
    pub nick: Nick,
    /// The role, if the occupant is new. A further session has the role of its occupant.
    pub role: Role,
    /// Whether the room gave it another nick than the one it asked for.
    pub renamed: bool,
    /// The full JID of the session under the same nick whose seat this one takes over; `None` if it takes a seat of its own.
    pub replaces: Option<FullJid>,
    /// The part of the history that the client wants.
    pub history: HistoryWish,
    /// The versions that the client has kept from an earlier visit. Since feature level 4.
    pub known: Named,
    /// Present if this join creates the room.
    pub creation: Option<Box<Creation>>,
}

/// A new room (§10.1).
#[derive(Clone, PartialEq, Debug)]
pub struct Creation {
    /// The configuration that the room starts with.
    pub config: RoomConfig,
    /// The key that its occupant ids are made with.
    pub occupant_key: [u8; 32],
    /// When the room opens by itself if its creator does not configure it (§10.1.1). `None` in rooms created at feature level 1,
    /// which go by the setting in force.
    pub locked_until: Option<Timestamp>,
    /// Whether the room notes when it was created. Entries of a feature level below 4 do not say so.
    pub notes_time: bool,
    /// Whether the room notes who created it. Entries of a feature level below 7 do not say so.
    pub notes_creator: bool,
}

/// §7.2.13: the part of the history that a client wants. Relative times are already resolved.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct HistoryWish {
    /// At most this many characters of XML.
    pub chars: Option<u64>,
    /// At most this many messages.
    pub stanzas: Option<u64>,
    /// No message from before this time.
    pub since: Option<Timestamp>,
}

/// A session leaves (§7.14), or the room removes it because it is gone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leave {
    /// The session.
    pub session: Session,
    /// The presence that it leaves with.
    pub presence: Fragment,
    /// `xml:lang` of that presence.
    pub lang: Option<CompactString>,
    /// Whether the room removes the session because a stanza to it bounced (status 333).
    pub failed: bool,
}

/// A session changes its nick (§7.6).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rename {
    /// The session, with its presence.
    pub seat: Seat,
    /// Its nick so far.
    pub from: Nick,
    /// Its nick from now on.
    pub to: Nick,
    /// Whether the room gave it another nick than the one it asked for.
    pub renamed: bool,
}

/// A groupchat message, or a message that sets the subject.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Said {
    /// The nick of the sender.
    pub nick: Nick,
    /// The sender's id for the message. The room keeps it.
    pub id: Option<CompactString>,
    /// `xml:lang`.
    pub lang: Option<CompactString>,
    /// The content, without elements that only a room may send.
    pub content: Fragment,
    /// Whether the room keeps the message, in its archive and for newcomers.
    pub historic: bool,
    /// Whether the content says when the message was written (§7.9). The room then adds no time of its own.
    pub dated: bool,
    /// Whether its stanza id has digits that nobody can guess. At feature level 1, the id is only the place in the log, which
    /// starts from the beginning in a new cluster.
    pub keyed_id: bool,
    /// When the sender spoke, if it has to wait before its next message (XEP-0500). Since feature level 4.
    pub slowed: Option<ClockTime>,
    /// The stanza id of the message that the sender retracts by this one (XEP-0424). Since feature level 4.
    pub retracts: Option<CompactString>,
    /// That message and its other revisions, as far as the home has found them. Since feature level 6.
    pub revisions: Vec<Retracted>,
    /// Whether the message is only archived, and takes no place in the history. Since feature level 6.
    pub skips_history: bool,
    /// Whether the archive notes the sender's full JID. Since feature level 6.
    pub names_session: bool,
}

/// A moderator retracts a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Retraction {
    /// The stanza id of the message.
    pub id: CompactString,
    /// The nick of the moderator.
    pub by: Nick,
    /// The reason that the moderator gave.
    pub reason: Option<String>,
    /// The message and its other revisions, as far as the home has found them. Since feature level 6.
    pub revisions: Vec<Retracted>,
}

/// What a tombstone keeps of a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Retracted {
    /// The room's id for it.
    pub stanza_id: CompactString,
    /// The nick that its sender had then; `None` for the room itself, or if nobody knows.
    pub nick: Option<Nick>,
    /// The occupant id of that sender.
    pub occupant_id: Option<Arc<str>>,
    /// The sender's id for it.
    pub id: Option<CompactString>,
}

/// A new configuration (§10.2).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Configuration {
    /// The complete configuration.
    pub config: Box<RoomConfig>,
    /// The occupants that the new configuration removes.
    pub removed: Vec<Nick>,
    /// The occupants that get another role by it.
    pub roles: Vec<(Nick, Role)>,
    /// The affiliations that change because the form has other lists of owners or admins. They change first. Since feature
    /// level 4.
    pub ranks: Option<Moderation>,
}

/// The end of a room (§10.9).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Destruction {
    /// Another room where the conversation goes on.
    pub alternate: Option<BareJid>,
    /// The password of that room.
    pub password: Option<String>,
    /// The reason that the owner gave.
    pub reason: Option<String>,
    /// Until when the address tells of the destroyed room. `None` if the room was temporary. Since feature level 4.
    pub grave_until: Option<Timestamp>,
}
