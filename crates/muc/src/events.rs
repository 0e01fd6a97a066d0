//! Events: the committed changes of rooms, as an application's backend reads them. Every replica derives them from the log, and
//! stores them in its archive.

mod derivation;
mod kinds;

use std::collections::BTreeMap;

use compact_str::CompactString;
use conclave_xmpp::{BareJid, Nick, Timestamp};

use crate::affiliation::Affiliation;
use crate::archive::ArchivedMessage;
use crate::config::{RoomConfig, short_name};
use crate::features::join_requests::RequestOutcome;
use crate::role::Role;
pub use derivation::Transition;
pub use kinds::{EventKind, EventKinds};

/// The id of the archive with a shard's events. The ids of other archives are log indexes, which never get this high.
pub const EVENTS_ARCHIVE: u64 = (1 << 63) - 1;

/// An event with its place in the history of its shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventRecord {
    /// A shard numbers its events from 1, without gaps.
    pub number: u64,
    /// The log index of the entry that caused the event.
    pub index: u64,
    /// The record's place among the archive records of that entry.
    pub part: u32,
    /// The time of that entry.
    pub time: Timestamp,
    /// What happened.
    pub event: Event,
}

/// What happened in a shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// Something happened in this room.
    Room(BareJid, EventData),
    /// `events.changed`: the shard records these kinds from here on.
    KindsChanged(EventKinds),
}

/// What happened in a room, with the new values.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum EventData {
    /// An occupant or the service sent a groupchat message, or set the subject.
    MessageSent(SentMessage),
    /// A message was retracted. Each of its corrections has an event of its own.
    MessageRetracted {
        /// The stanza id of the retracted message.
        id: CompactString,
        /// The account that retracted it; `None` for the service.
        by: Option<BareJid>,
        /// The moderator's reason.
        reason: Option<String>,
    },
    /// A nick got its first session.
    OccupantJoined(EventOccupant),
    /// A nick lost its last session. The role is `none`.
    OccupantLeft(EventOccupant),
    /// An occupant has another nick or role.
    OccupantChanged {
        /// The occupant after the change.
        occupant: EventOccupant,
        /// The former nick, if the nick has changed.
        previous_nick: Option<Nick>,
    },
    /// An account or a domain has another affiliation or reserved nick.
    AffiliationChanged {
        /// The account or domain.
        jid: BareJid,
        /// The new affiliation.
        affiliation: Affiliation,
        /// The reserved nick.
        nick: Option<Nick>,
    },
    /// The room was created. Its first affiliations and occupant follow.
    RoomCreated(EventConfig),
    /// The room has another configuration.
    RoomChanged(EventConfig),
    /// The room has ended, with its affiliations. The leaves of its occupants precede this.
    RoomDestroyed,
    /// An account has asked to join.
    RequestCreated(EventRequest),
    /// A request to join waits no longer.
    RequestClosed(EventRequest, RequestOutcome),
}

/// The event of a message. It does not store the text, so that a retraction has only one record to wipe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SentMessage {
    /// The stanza id.
    pub id: CompactString,
    /// The sender's account; `None` for the service.
    pub jid: Option<BareJid>,
    /// The sender's nick.
    pub nick: Option<Nick>,
    /// The archive that got the message; `None` if the room did not archive it.
    pub archive: Option<u64>,
    /// The size of the archived content, by which a page ends before its messages are read.
    pub content_bytes: u32,
    /// The message, which a read of the feed adds. `None` in a page: it is erased.
    pub message: Option<Box<ArchivedMessage>>,
}

/// An occupant, whether or not the room shows its presence.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventOccupant {
    /// The occupant's account.
    pub jid: BareJid,
    /// The occupant's nick.
    pub nick: Nick,
    /// The occupant's role.
    pub role: Role,
    /// The account's affiliation, or else that of its domain.
    pub affiliation: Affiliation,
}

/// A request to join. It lacks the applicant's text, which must not outlast the request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventRequest {
    /// The applicant.
    pub jid: BareJid,
    /// The nick that it wants.
    pub nick: Nick,
}

/// A room's configuration without its password.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventConfig {
    /// The configuration. Its `secret` is `None`.
    pub config: Box<RoomConfig>,
    /// Whether the room has a password.
    pub has_password: bool,
}

impl EventConfig {
    /// The values of the configuration form, by the short names of its fields.
    pub fn options(&self) -> BTreeMap<String, Vec<String>> {
        let mut options: BTreeMap<_, _> =
            self.config.fields().map(|field| (short_name(&field.var).to_owned(), field.values)).collect();
        options.remove("roomsecret");
        options.insert("passwordprotectedroom".to_owned(), vec![u8::from(self.has_password).to_string()]);
        options
    }
}

impl EventData {
    /// The event's kind.
    pub fn kind(&self) -> EventKind {
        match self {
            EventData::MessageSent(_) => EventKind::MessageSent,
            EventData::MessageRetracted { .. } => EventKind::MessageRetracted,
            EventData::OccupantJoined(_) => EventKind::OccupantJoined,
            EventData::OccupantLeft(_) => EventKind::OccupantLeft,
            EventData::OccupantChanged { .. } => EventKind::OccupantChanged,
            EventData::AffiliationChanged { .. } => EventKind::AffiliationChanged,
            EventData::RoomCreated(_) => EventKind::RoomCreated,
            EventData::RoomChanged(_) => EventKind::RoomChanged,
            EventData::RoomDestroyed => EventKind::RoomDestroyed,
            EventData::RequestCreated(_) => EventKind::RequestCreated,
            EventData::RequestClosed(..) => EventKind::RequestClosed,
        }
    }
}
