//! Changes to a room, as stored in the log. A change records decisions that are already made, so applying it checks no rules.

mod hats;
mod moderation;

use std::ops::Range;
use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Attachment, BareJid, Fragment, FullJid, MessageKind, Nick, Session, Timestamp};

use crate::affiliation::Affiliation;
use crate::clock::ClockTime;
use crate::config::RoomConfig;
use crate::features::avatar::VCard;
use crate::features::join_requests::RequestChange;
use crate::features::versions::NamedVersions;
use crate::import_export::ImportedMessage;
use crate::occupant::Seat;
use crate::role::Role;
use crate::state::Subject;
use crate::trimming::Trimming;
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
    /// Whether the room stores `time` as the time when it was last used. False in entries from before feature level 3.
    pub notes_use: bool,
    /// Whether messages are added to the room's archive. False in entries from before feature level 4.
    pub archives: bool,
    /// Whether the memberships that the change begins get `time` as their date. All messages of the room must then be older.
    /// False in entries from before feature level 22.
    pub dates_members: bool,
    /// The change to apply to the room.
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
    /// The session that sent the stanza.
    pub session: Session,
    /// The node incarnation that held the session's connection.
    pub attachment: Attachment,
    /// The request's sequence number within its session.
    pub number: u64,
    /// The lowest request number that the session was still waiting for when it sent this request.
    pub floor: u64,
    /// If the stanza is an IQ, its `id`. The session gets the IQ result once the change is committed.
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
    /// XEP-0488: the room issues or revokes an invite token. Since feature level 4.
    Token(TokenChange),
    /// §7.8.2: the room remembers or forgets who invited whom. Since feature level 6.
    Invite(Invitations),
    /// §7.14: a session leaves the room, or is removed because a stanza to the session bounced.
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
    /// What the room's own limits have erased from here on, and what waits for that. Since feature level 22.
    Trim(Arc<Trimming>),
    /// The archive gets a message of another server. Since feature level 13.
    Import(ImportedMessage),
    /// The room gets the subject that it had on another server. Since feature level 13.
    ImportSubject(Option<Subject>),
    /// §8.1: an occupant sets the subject.
    Subject {
        /// The message that sets the subject.
        said: Said,
        /// The subject's text, for service discovery.
        text: String,
    },
    /// §7.5: an occupant sends a private message to another. This changes nothing in the room.
    Private(Private),
    /// §8, §9: an admin request changes roles and affiliations. All its items are applied atomically.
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
        /// The account that reserves the nick.
        jid: BareJid,
        /// The nick to reserve.
        nick: Nick,
        /// The account's affiliation after the registration.
        affiliation: Affiliation,
        /// Whether the account is a member only through its domain. Since feature level 20.
        is_of_domain: bool,
        /// See [`crate::Affiliate::wants_copies`].
        wants_copies: bool,
    },
    /// §7.10: an admin or owner gives up its reserved nick. A member's unregistration is logged as [`Change::Moderate`] instead,
    /// because the member also loses its affiliation.
    Unregister {
        /// The account that gives up its reserved nick.
        jid: BareJid,
    },
    /// §7.10, §9.9: a request to join begins or ends. Since feature level 22.
    Request(RequestChange),
    /// The service creates a room that is unlocked from the start. Since feature level 3.
    Create(Box<WholeRoom>),
    /// §10.2: an owner configures the room. This also unlocks a locked room.
    Configure(Configuration),
    /// §10.9: an owner destroys the room.
    Destroy(Destruction),
    /// XEP-0486: sets the room's vCard, or removes it with `None`. Since feature level 4.
    VCard(Option<Arc<VCard>>),
    /// Memberships get the dates that a room's file has. Since feature level 22.
    ImportDates(Vec<MembershipDate>),
    /// XEP-0317: an admin changes which hats the room has, or who wears them. Since feature level 4.
    Hat(HatChange),
    /// A node has stopped or was declared dead, so its connections are gone. Its sessions keep their seats, and no occupant is
    /// notified.
    Detach {
        /// The incarnation that has ended.
        attachment: Attachment,
    },
    /// A session has reconnected, or has moved to another node. No occupant is notified.
    Reattach {
        /// The session that has reconnected, or has moved to another node.
        session: Session,
        /// The node incarnation that now holds the session's connection.
        attachment: Attachment,
    },
    /// A detached session's grace period has expired, so the room removes the session. This does nothing if the session has come
    /// back or left in the meantime.
    Expire {
        /// The detached session whose grace period has expired.
        session: Session,
        /// The log index of the entry that detached the session.
        since: u64,
    },
    /// A node has missed stanzas that cannot be resent. The room removes that node's sessions with status 333.
    Lost {
        /// The node that has missed stanzas. The room removes the sessions of this incarnation of the node.
        attachment: Attachment,
    },
}

/// The beginning of a membership.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MembershipDate {
    /// The account or domain.
    pub jid: BareJid,
    /// See [`crate::Affiliate::since`].
    pub since: Option<Timestamp>,
}

/// A message of another server, as the room remembers it to drop a duplicate. Since feature level 22.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RemoteMessage {
    /// A keyed hash of its sender, its id and its content.
    pub digest: Arc<str>,
    /// See [`crate::RoomRequest::stream`].
    pub stream: u64,
}

/// A session joins a room (§7.2).
#[derive(Clone, PartialEq, Debug)]
pub struct Join {
    /// The joining session, with its presence.
    pub seat: Seat,
    /// The nick under which the room admits the session.
    pub nick: Nick,
    /// The role of a new occupant. An additional session of an occupant shares that occupant's role.
    pub role: Role,
    /// The [`crate::Occupant::assigned_voice`] of a new occupant.
    pub assigned_voice: Option<bool>,
    /// The [`crate::Occupant::is_assigned_visitor`] of a new occupant.
    pub is_assigned_visitor: bool,
    /// Whether the join sets [`crate::Occupant::is_privileged`].
    pub is_privileged: bool,
    /// Whether the room assigned a different nick than the client requested.
    pub renamed: bool,
    /// The full JID of the seat that this join takes over, under the same nick. `None` if the join adds a new seat.
    pub replaces: Option<FullJid>,
    /// The limits that the client set on the discussion history it receives.
    pub history: HistoryWish,
    /// The versions of the room's presence and affiliation lists that the client has cached. Since feature level 4.
    pub known: NamedVersions,
    /// The new room's initial data, if this join creates the room.
    pub creation: Option<Box<Creation>>,
}

/// The initial data of a room that a join creates (§10.1).
#[derive(Clone, PartialEq, Debug)]
pub struct Creation {
    /// The configuration that the room starts with.
    pub config: RoomConfig,
    /// The key from which the room derives occupant ids.
    pub occupant_key: [u8; 32],
    /// The time at which a room that is still unconfigured unlocks automatically (§10.1.1). `None` if the room was created at
    /// feature level 1. The service's current timeout then applies.
    pub locked_until: Option<Timestamp>,
    /// Whether the room records its creation time. False in entries from before feature level 4.
    pub notes_time: bool,
    /// Whether the room records its creator. False in entries from before feature level 7.
    pub notes_creator: bool,
}

/// §7.2.13: the limits in a joining client's `<history/>`. A `seconds` limit is already converted to an absolute time.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct HistoryWish {
    /// The maximum number of XML characters of history to send (`maxchars`).
    pub chars: Option<u64>,
    /// The maximum number of history messages to send (`maxstanzas`).
    pub stanzas: Option<u64>,
    /// The client wants no history message from before this time.
    pub since: Option<Timestamp>,
}

/// A session leaves the room (§7.14), or is removed because a stanza to the session bounced.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leave {
    /// The session that leaves the room.
    pub session: Session,
    /// The content of the session's unavailable presence.
    pub presence: Fragment,
    /// The `xml:lang` of the session's unavailable presence.
    pub lang: Option<CompactString>,
    /// Whether the room removes the session because a stanza to it bounced (status 333).
    pub failed: bool,
}

/// A session changes its nick (§7.6).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rename {
    /// The session that changes its nick, with its presence.
    pub seat: Seat,
    /// The old nick.
    pub from: Nick,
    /// The new nick.
    pub to: Nick,
    /// Whether the room assigned a different nick than the client requested.
    pub renamed: bool,
}

/// A message begins its sender's wait in slow mode.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Slowed {
    /// When the wait begins.
    pub spoke: ClockTime,
    /// How many waiting senders the room remembers. `None` in entries from before feature level 18.
    pub speakers_max: Option<u32>,
}

/// A groupchat message, or a message that sets the subject.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Said {
    /// The nick of the sender.
    pub nick: Nick,
    /// The `id` attribute that the sender gave the message. The room preserves it.
    pub id: Option<CompactString>,
    /// The `xml:lang` of the message.
    pub lang: Option<CompactString>,
    /// The child elements of the message, except those that only a room may send.
    pub content: Fragment,
    /// Whether the room stores the message in its archive and its history.
    pub historic: bool,
    /// Whether the message already contains a `<delay/>` from its sender (§7.9). The room then adds none.
    pub dated: bool,
    /// Whether the stanza id includes a keyed hash, which makes the id unguessable. False at feature level 1. There the id is
    /// just the log index, so different clusters issue the same ids.
    pub keyed_id: bool,
    /// When the message was sent; set only if slow mode (XEP-0500) applies to the sender. Since feature level 4.
    pub slowed: Option<Slowed>,
    /// The stanza id of the message that this one retracts (XEP-0424). Since feature level 4.
    pub retracts: Option<CompactString>,
    /// The retracted message and its corrections, as far as the home found them. Since feature level 6.
    pub revisions: Vec<Retracted>,
    /// Whether the message is archived but left out of the history. Since feature level 6.
    pub skips_history: bool,
    /// Whether the archive records the sender's full JID. Since feature level 6.
    pub names_session: bool,
    /// Whether a message that is not `historic` is stored for its event. Since feature level 20.
    pub feed_only: bool,
    /// Whether the stanza id of a message that is not `historic` names the previous line. Since feature level 21.
    pub unstored_id: bool,
    /// Whether the room archives nothing at present, so that the stanza id names the last archived line. Since feature level 22.
    pub is_archive_paused: bool,
    /// Set if the message is from another server, which may repeat it.
    pub remote: Option<RemoteMessage>,
}

/// A moderator retracts a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Retraction {
    /// The stanza id of the retracted message.
    pub id: CompactString,
    /// The nick of the moderator who retracts the message; `None` for the service, since feature level 18.
    pub by: Option<Nick>,
    /// The moderator's reason for the retraction.
    pub reason: Option<String>,
    /// The retracted message and its corrections, as far as the home found them. Since feature level 6.
    pub revisions: Vec<Retracted>,
    /// Whether the notice stays out of the room's archive, like a feed-only message. Since feature level 20.
    pub feed_only: bool,
}

/// The fields of a retracted message that are kept in the placeholder that replaces it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Retracted {
    /// The stanza id that the room gave the retracted message.
    pub stanza_id: CompactString,
    /// The nick under which the message was sent; `None` if the room itself sent it, or if the sender is unknown.
    pub nick: Option<Nick>,
    /// The occupant id of the retracted message's sender.
    pub occupant_id: Option<Arc<str>>,
    /// The `id` attribute that the sender gave the retracted message.
    pub id: Option<CompactString>,
    /// The absent members that the message has mentioned. They get a copy of the retraction. Since feature level 15.
    pub mentioned: Vec<BareJid>,
    /// A digest of the sender with each id by which a correction could name the message. Since feature level 16.
    /// From level 18 on, a digest of the stanza id alone may follow. It reveals a repeated retraction.
    pub id_digests: Vec<u64>,
    /// The [position](conclave_xmpp::archive::joined) of an imported message, whose stanza id names none. Since feature level 22.
    pub imported_at: Option<u64>,
}

/// A change of a room's configuration (§10.2), with its consequences for the occupants.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Configuration {
    /// The room's complete new configuration.
    pub config: Box<RoomConfig>,
    /// The occupants that the new configuration removes.
    pub removed: Vec<Nick>,
    /// The role changes that result from the new configuration: each affected occupant's nick and new role.
    pub roles: Vec<(Nick, Role)>,
    /// The affiliation changes that result from the owner and admin lists in the configuration form. They are applied before the
    /// configuration. Since feature level 4.
    pub ranks: Option<Moderation>,
    /// Whether the occupants who come to see real JIDs get each other's presences again. Since feature level 22.
    pub resends_presences: bool,
}

impl Configuration {
    /// The change to `config`, without consequences for the occupants.
    pub fn of(config: Box<RoomConfig>) -> Configuration {
        Configuration { config, removed: Vec::new(), roles: Vec::new(), ranks: None, resends_presences: false }
    }
}

/// The destruction of a room (§10.9).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Destruction {
    /// An alternate room, where the conversation continues.
    pub alternate: Option<BareJid>,
    /// The password of the alternate room.
    pub password: Option<String>,
    /// The owner's reason for destroying the room.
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
    /// The message's `type`: `chat`, `normal` or `headline`.
    pub kind: MessageKind,
    /// The `id` attribute that the sender gave the message. The room preserves it.
    pub id: Option<CompactString>,
    /// The `xml:lang` of the message.
    pub lang: Option<CompactString>,
    /// The child elements of the message, except those that only a room may send.
    pub content: Fragment,
    /// Set if the message is from another server, which may repeat it.
    pub remote: Option<RemoteMessage>,
    /// Whether the sender's other sessions under that nick get a carbon. Since feature level 22.
    pub is_copied: bool,
}

/// A room that the service creates fully configured, so that it is never locked.
#[derive(Clone, PartialEq, Debug)]
pub struct WholeRoom {
    /// The new room's configuration.
    pub config: RoomConfig,
    /// The key from which the room derives occupant ids.
    pub occupant_key: [u8; 32],
    /// The initial affiliations, in the order in which they are applied.
    pub items: Vec<Item>,
    /// Whether the room records its creation time. False in entries from before feature level 4.
    pub notes_time: bool,
    /// Whether an import creates the room. Since feature level 13.
    pub is_imported: bool,
}

/// A groupchat message that the service posts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Announcement {
    /// The nick under which the message appears. It is reserved for `from`, or else no occupant has it.
    pub nick: Option<Nick>,
    /// The message id that the author assigned. The room remembers recent ids, and does not broadcast a retry with the same id.
    pub id: Option<CompactString>,
    /// The child elements of the message.
    pub content: Fragment,
    /// The account that counts as the sender. Since feature level 18.
    pub from: Option<BareJid>,
    /// The room's new subject, if the message sets it. Since feature level 18.
    pub subject: Option<String>,
    /// From the decision until the room may forget `id`. `None` in entries from before feature level 18.
    pub retry_window: Option<Range<ClockTime>>,
}

/// An invitation that an occupant has sent through the room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Invited {
    /// Identifies the mediated invitation within the room. A new invitation gets a higher number than all stored ones.
    pub number: u64,
    /// The account that sent the invitation.
    pub inviter: BareJid,
    /// The inviter's nick at the time of the invitation.
    pub nick: Nick,
    /// The account that was invited.
    pub invitee: BareJid,
    /// When the room's record of this invitation expires.
    pub until: Timestamp,
}

/// A change to the room's stored invitations.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Invitations {
    /// The memberships that the new invitations grant in a members-only room.
    pub memberships: Option<Moderation>,
    /// The mediated invitations that the room starts to store.
    pub remembered: Vec<Invited>,
    /// The stored invitations to delete, identified by `Invited::number`. They are deleted after `remembered` is added.
    pub forgotten: Vec<u64>,
}

/// A token that lets users join a room and become members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InviteToken {
    /// The secret that a user sends as the room password.
    pub token: CompactString,
    /// The account that issued the invite token.
    pub creator: BareJid,
    /// The version of the creator's login. Since feature level 21.
    pub login_version: u64,
    /// Orders the token among the room's other tokens and its removals. 0 in tokens from before feature level 21.
    pub serial: u64,
    /// When the invite token expires.
    pub until: Timestamp,
    /// How many more times the invite token may be used; `None` means unlimited.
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
    /// The invite token that the joining user presented.
    pub token: CompactString,
    /// The affiliation change that makes the joining user a member.
    pub membership: Item,
    /// The join that the invite token permits.
    pub join: Join,
}
