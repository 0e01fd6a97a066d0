//! Changes to a room, as stored in the log. A change records decisions that are already made, so applying it checks no rules.

mod hats;
mod moderation;

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Fragment, FullJid, MessageKind, Nick, Session, Timestamp};

use crate::affiliation::Affiliation;
use crate::clock::ClockTime;
use crate::config::RoomConfig;
use crate::features::avatar::VCard;
use crate::features::versions::NamedVersions;
use crate::occupant::Seat;
use crate::role::Role;
pub use hats::{Execution, HatChange, HatStep};
pub use moderation::{Actor, Item, Moderation, Mute, Unmute};

/// One committed change of one room.
#[derive(Clone, PartialEq, Debug)]
pub struct Entry {
    /// The log index. The stanza ids that clients see derive from it.
    pub index: u64,
    /// When the home decided the change.
    pub time: Timestamp,
    /// The stanza that asked for the change; `None` if the service itself made it.
    pub origin: Option<Origin>,
    /// Whether the room records `time` as its last use. False in entries from before feature level 3.
    pub notes_use: bool,
    /// Whether messages are added to the room's archive. False in entries from before feature level 4.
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
    /// The node incarnation that held the session's connection.
    pub attachment: Attachment,
    /// The number of this request among all requests of the session.
    pub number: u64,
    /// The lowest request number that the session was still waiting for when it sent this request.
    pub floor: u64,
    /// The `id` of the IQ, if the stanza is one. The session gets the result once the change is committed.
    pub iq: Option<CompactString>,
    /// If the stanza is a presence, its `id`. The room copies the id into the self-presence, so that the client can match the
    /// reply to its request.
    pub presence: Option<CompactString>,
}

/// Everything that can happen to a room.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    /// §7.2: a session joins. If the room does not exist, the join creates it (§10.1).
    Join(Join),
    /// XEP-0488: an unaffiliated user joins with an invite token, and becomes a member. Since feature level 4.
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
    /// §7.4: an occupant sends a groupchat message.
    Message(Said),
    /// The room itself sends a groupchat message. Since feature level 3.
    Announce(Announcement),
    /// XEP-0425: a moderator retracts a message. Since feature level 4.
    Retract(Retraction),
    /// Deletes the history messages from before this time, because the service's retention period has passed. Since feature level
    /// 6.
    TrimHistory(Timestamp),
    /// §8.1: an occupant sets the subject.
    Subject {
        /// The message that sets it.
        said: Said,
        /// The subject's text, for service discovery.
        text: String,
    },
    /// §7.5: an occupant sends a private message to another. This changes nothing in the room.
    Private(Private),
    /// §8, §9: roles and affiliations change. The items are applied atomically.
    Moderate(Moderation),
    /// §9, §10: an admin request that sets affiliations to their current values. Nothing changes, and the sender only gets the IQ
    /// result. Since feature level 6.
    ///
    /// Logging the request lets the home recognise a retry as a duplicate. Otherwise the retry could undo a later change.
    Reaffirm(Vec<Item>),
    /// A timed mute expires. Since feature level 4.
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
    /// §7.10: an admin or owner gives up its reserved nick. A member's unregistration is logged as [`Change::Moderate`] instead,
    /// because the member also loses its affiliation.
    Unregister {
        /// The account.
        jid: BareJid,
    },
    /// The service creates a room that is unlocked from the start. Since feature level 3.
    Create(Box<WholeRoom>),
    /// §10.2: an owner configures the room. This also unlocks a locked room.
    Configure(Configuration),
    /// §10.9: an owner destroys the room.
    Destroy(Destruction),
    /// XEP-0486: sets the room's vCard, or removes it with `None`. Since feature level 4.
    VCard(Option<Arc<VCard>>),
    /// XEP-0317: an admin changes the hats, or who wears them. Since feature level 4.
    Hat(HatChange),
    /// A node incarnation has ended, and its connections are gone. Its sessions keep their seats, and no occupant is notified.
    Detach {
        /// The incarnation that has ended.
        attachment: Attachment,
    },
    /// A session has reconnected, or has moved to another node. No occupant is notified.
    Reattach {
        /// The session.
        session: Session,
        /// The node incarnation that now holds the session's connection.
        attachment: Attachment,
    },
    /// A session has been detached for too long and leaves. This does nothing if the session has come back or left in the
    /// meantime.
    Expire {
        /// The session.
        session: Session,
        /// The log index of the entry that detached the session.
        since: u64,
    },
    /// Stanzas for a node incarnation were lost and cannot be resent. That node's sessions are removed with status 333.
    Lost {
        /// The incarnation that missed the stanzas.
        attachment: Attachment,
    },
}

/// A session enters (§7.2).
#[derive(Clone, PartialEq, Debug)]
pub struct Join {
    /// The session, with its presence.
    pub seat: Seat,
    /// The nick under which the room admits the session.
    pub nick: Nick,
    /// The role of a new occupant. An additional session of an occupant shares that occupant's role.
    pub role: Role,
    /// Whether the room assigned a different nick than the client requested.
    pub renamed: bool,
    /// If the join takes over an existing seat under the same nick, that seat's full JID. `None` if the join adds a new seat.
    pub replaces: Option<FullJid>,
    /// The part of the history that the client wants.
    pub history: HistoryWish,
    /// The versions of the room's presence and affiliation lists that the client has cached. Since feature level 4.
    pub known: NamedVersions,
    /// Present if this join creates the room.
    pub creation: Option<Box<Creation>>,
}

/// A new room (§10.1).
#[derive(Clone, PartialEq, Debug)]
pub struct Creation {
    /// The configuration that the room starts with.
    pub config: RoomConfig,
    /// The key from which the room derives occupant ids.
    pub occupant_key: [u8; 32],
    /// When the room unlocks automatically if its creator does not configure it (§10.1.1). `None` in rooms created at feature
    /// level 1, which use the service's current timeout.
    pub locked_until: Option<Timestamp>,
    /// Whether the room records its creation time. False in entries from before feature level 4.
    pub notes_time: bool,
    /// Whether the room records its creator. False in entries from before feature level 7.
    pub notes_creator: bool,
}

/// §7.2.13: the part of the history that a client wants. Relative times are already resolved.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct HistoryWish {
    /// At most this many characters of XML.
    pub chars: Option<u64>,
    /// At most this many messages.
    pub stanzas: Option<u64>,
    /// The client wants no history message from before this time.
    pub since: Option<Timestamp>,
}

/// A session leaves (§7.14), or the room removes it because a stanza to it bounced.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leave {
    /// The session.
    pub session: Session,
    /// The content of the session's unavailable presence.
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
    /// The old nick.
    pub from: Nick,
    /// The new nick.
    pub to: Nick,
    /// Whether the room assigned a different nick than the client requested.
    pub renamed: bool,
}

/// A groupchat message, or a message that sets the subject.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Said {
    /// The nick of the sender.
    pub nick: Nick,
    /// The sender's id for the message. The room preserves it.
    pub id: Option<CompactString>,
    /// `xml:lang`.
    pub lang: Option<CompactString>,
    /// The content, without elements that only a room may send.
    pub content: Fragment,
    /// Whether the room stores the message in its archive and its history.
    pub historic: bool,
    /// Whether the content has its own `<delay/>` (§7.9). The room then adds none.
    pub dated: bool,
    /// Whether the stanza id includes a keyed hash, which makes it unguessable. False at feature level 1, where the id is only
    /// the log index, so that two clusters issue the same ids.
    pub keyed_id: bool,
    /// When the message was sent; set only if slow mode (XEP-0500) applies to the sender. Since feature level 4.
    pub slowed: Option<ClockTime>,
    /// The stanza id of the message that this one retracts (XEP-0424). Since feature level 4.
    pub retracts: Option<CompactString>,
    /// The retracted message and its corrections, as far as the home found them. Since feature level 6.
    pub revisions: Vec<Retracted>,
    /// Whether the message is archived but left out of the history. Since feature level 6.
    pub skips_history: bool,
    /// Whether the archive records the sender's full JID. Since feature level 6.
    pub names_session: bool,
}

/// A moderator retracts a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Retraction {
    /// The stanza id of the retracted message.
    pub id: CompactString,
    /// The nick of the moderator.
    pub by: Nick,
    /// The reason that the moderator gave.
    pub reason: Option<String>,
    /// The retracted message and its corrections, as far as the home found them. Since feature level 6.
    pub revisions: Vec<Retracted>,
}

/// The fields of a retracted message that its tombstone keeps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Retracted {
    /// The stanza id that the room assigned.
    pub stanza_id: CompactString,
    /// The nick under which the message was sent; `None` if the room itself sent it, or if the sender is unknown.
    pub nick: Option<Nick>,
    /// The occupant id of the retracted message's sender.
    pub occupant_id: Option<Arc<str>>,
    /// The id that the sender assigned.
    pub id: Option<CompactString>,
}

/// A new configuration (§10.2).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Configuration {
    /// The complete configuration.
    pub config: Box<RoomConfig>,
    /// The occupants that the new configuration removes.
    pub removed: Vec<Nick>,
    /// The occupants whose role changes as a result, each with its new role.
    pub roles: Vec<(Nick, Role)>,
    /// The affiliation changes that result from the owner and admin lists in the configuration form. They are applied before the
    /// configuration. Since feature level 4.
    pub ranks: Option<Moderation>,
}

/// The destruction of a room (§10.9).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Destruction {
    /// An alternate room, where the conversation continues.
    pub alternate: Option<BareJid>,
    /// The password of the alternate room.
    pub password: Option<String>,
    /// The reason that the owner gave.
    pub reason: Option<String>,
    /// When the room tombstone expires. `None` if there is no tombstone, for example because the room was temporary. Since
    /// feature level 4.
    pub tombstone_until: Option<Timestamp>,
}

/// A private message (§7.5).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Private {
    /// The nick of the sender.
    pub from: Nick,
    /// The nick of the receiver.
    pub to: Nick,
    /// `chat`, `normal` or `headline`.
    pub kind: MessageKind,
    /// The sender's id for the message. The room preserves it.
    pub id: Option<CompactString>,
    /// `xml:lang`.
    pub lang: Option<CompactString>,
    /// The content, without elements that only a room may send.
    pub content: Fragment,
}

/// A room that the service creates fully configured, so that it is never locked.
#[derive(Clone, PartialEq, Debug)]
pub struct WholeRoom {
    /// Its configuration.
    pub config: RoomConfig,
    /// The key from which the room derives occupant ids.
    pub occupant_key: [u8; 32],
    /// The initial affiliations, in the order in which they are applied.
    pub items: Vec<Item>,
    /// Whether the room records its creation time. False in entries from before feature level 4.
    pub notes_time: bool,
}

/// A groupchat message from the room itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Announcement {
    /// The message id that the author assigned. The room remembers recent ids, and does not broadcast a retry with the same id.
    pub id: Option<CompactString>,
    /// The content.
    pub content: Fragment,
}

/// An invitation that an occupant has sent through the room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Invited {
    /// Identifies the mediated invitation within the room. A new invitation gets a higher number than all stored ones.
    pub number: u64,
    /// The account that invited.
    pub inviter: BareJid,
    /// The inviter's nick at the time of the invitation.
    pub nick: Nick,
    /// The account that was invited.
    pub invitee: BareJid,
    /// When it expires.
    pub until: Timestamp,
}

/// A change to the room's stored invitations.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Invitations {
    /// The memberships that the new invitations grant in a members-only room.
    pub memberships: Option<Moderation>,
    /// The new invitations.
    pub remembered: Vec<Invited>,
    /// The numbers of the invitations to forget, after the new ones are added.
    pub forgotten: Vec<u64>,
}

/// A token that lets users join a room and become members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InviteToken {
    /// The secret that a user sends as the room password.
    pub token: CompactString,
    /// The account that issued the invite token.
    pub creator: BareJid,
    /// When it expires.
    pub until: Timestamp,
    /// The number of remaining uses; `None` means unlimited.
    pub left: Option<u32>,
}

/// A change of the room's invite tokens (XEP-0488).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TokenChange {
    /// The room issues an invite token.
    Issued(InviteToken),
    /// The room revokes this invite token.
    Revoked(CompactString),
}

/// A session joins with an invite token.
#[derive(Clone, PartialEq, Debug)]
pub struct Admission {
    /// The token.
    pub token: CompactString,
    /// The membership that the token grants.
    pub membership: Item,
    /// The join itself.
    pub join: Join,
}
