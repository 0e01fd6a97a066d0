//! The records that log entries add to the archives of rooms.

use std::ops::RangeInclusive;
use std::sync::Arc;

use conclave_xmpp::archive::{AccountMessage, ArchiveRecord, ScannedMessage};
use conclave_xmpp::{BareJid, Element, FullJid, Nick, Timestamp, stanza_text};

use super::{room_archive, whole_archive};
use crate::affiliation::Affiliation;
use crate::effect::GroupchatMessage;
use crate::events::{EVENTS_ARCHIVE, EventRecord};
use crate::role::Role;

/// One change to an archive. Retractions and the end of a room are stored as records, just like messages. So a replica that
/// fetches missing records from a peer also learns which messages to wipe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Archived {
    /// A message is added to the archive.
    Kept(ArchivedMessage),
    /// A message of another server is added. Its stanza id does not name its log index.
    Imported(ArchivedMessage),
    /// A message is added to the archive of an account. A shard keeps these in the same files as those of its rooms.
    OfAccount(Box<AccountMessage>),
    /// A message of another server is added to the archive of an account.
    ImportedOfAccount(Box<AccountMessage>),
    /// A retracted message is wiped from the archive, and a placeholder replaces it.
    Retracted(Tombstone),
    /// A message is wiped from the archive of an account.
    WipedOfAccount {
        /// The log index of the entry that wipes it.
        index: u64,
        /// When it is wiped.
        time: Timestamp,
        /// Replaces the message. It has that message's log index and stanza id.
        tombstone: Box<AccountMessage>,
    },
    /// An event is added to the shard's feed.
    Event(Box<EventRecord>),
    /// A room's limits wipe its oldest messages.
    Trimmed {
        /// The id of the part of the room's archive.
        archive: u64,
        /// The log index of the entry that wipes them.
        index: u64,
        /// The time of that entry.
        time: Timestamp,
        /// The log indexes of the messages. All earlier ones are wiped already.
        messages: RangeInclusive<u64>,
    },
    /// The room or account has ceased to exist, and all its archived messages are wiped.
    Ended {
        /// The id of the ended room's archive.
        archive: u64,
        /// The log index of the entry that ended the room.
        index: u64,
        /// When the room ended.
        time: Timestamp,
    },
}

/// A message of a room's archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ArchivedMessage {
    /// The id of the room's archive. A room that is created again under the same name gets a new archive id.
    pub archive: u64,
    /// The log index of the message. It is unique within the archive.
    pub index: u64,
    /// The archived groupchat message.
    pub message: Arc<GroupchatMessage>,
    /// The message's sender; `None` if the room itself sent the message, or if the sender is no longer known.
    pub sender: Option<Sender>,
}

/// The sender of an archived message, at the time of sending.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sender {
    /// The sender's account.
    pub jid: BareJid,
    /// The sender's full JID; `None` in messages from before feature level 6.
    pub session: Option<FullJid>,
    /// The sender's affiliation.
    pub affiliation: Affiliation,
    /// The sender's role.
    pub role: Role,
    /// Whether the room was non-anonymous when the message was sent.
    pub shown: bool,
}

/// The archive record that replaces a retracted message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tombstone {
    /// The id of the part of the archive that holds the retracted message.
    pub archive: u64,
    /// The log index of the retraction.
    pub index: u64,
    /// The log index of the retracted message.
    pub of: u64,
    /// The placeholder that replaces the retracted message. It has that message's stanza id, and the time of the retraction.
    pub message: Arc<GroupchatMessage>,
}

impl Archived {
    /// The id of the archive that changes.
    pub fn archive(&self) -> u64 {
        match self {
            Archived::Kept(ArchivedMessage { archive, .. })
            | Archived::Imported(ArchivedMessage { archive, .. })
            | Archived::Retracted(Tombstone { archive, .. })
            | Archived::Trimmed { archive, .. }
            | Archived::Ended { archive, .. } => *archive,
            Archived::OfAccount(message) | Archived::ImportedOfAccount(message) => message.archive,
            Archived::WipedOfAccount { tombstone, .. } => tombstone.archive,
            Archived::Event(_) => EVENTS_ARCHIVE,
        }
    }

    /// The log index of the entry that caused the change.
    pub fn index(&self) -> u64 {
        match self {
            Archived::Kept(ArchivedMessage { index, .. })
            | Archived::Imported(ArchivedMessage { index, .. })
            | Archived::Retracted(Tombstone { index, .. })
            | Archived::WipedOfAccount { index, .. }
            | Archived::Trimmed { index, .. }
            | Archived::Ended { index, .. } => *index,
            Archived::OfAccount(message) | Archived::ImportedOfAccount(message) => message.index,
            Archived::Event(record) => record.index,
        }
    }

    /// Applies the change to an in-memory list of rooms' messages.
    pub fn apply_to(self, messages: &mut Vec<ArchivedMessage>) {
        match self {
            Archived::Kept(kept) | Archived::Imported(kept) => messages.push(kept),
            Archived::OfAccount(_) | Archived::ImportedOfAccount(_) | Archived::WipedOfAccount { .. } | Archived::Event(_) => {}
            Archived::Retracted(Tombstone { archive, message, .. }) => {
                let is_meant = |kept: &&mut ArchivedMessage| {
                    room_archive(kept.archive) == archive && kept.message.stanza_id == message.stanza_id
                };
                messages.iter_mut().filter(is_meant).for_each(|kept| *kept = kept.replaced_by(&message));
            }
            Archived::Trimmed { archive, messages: wiped, .. } => {
                messages.retain(|kept| room_archive(kept.archive) != archive || !wiped.contains(&kept.index));
            }
            Archived::Ended { archive, .. } => messages.retain(|kept| whole_archive(kept.archive) != archive),
        }
    }
}

impl ArchiveRecord for ArchivedMessage {
    fn index(&self) -> u64 {
        self.index
    }

    fn time(&self) -> Timestamp {
        self.message.time
    }

    fn stanza_id(&self) -> &str {
        &self.message.stanza_id
    }

    fn bytes(&self) -> usize {
        self.message.content.as_str().len()
    }

    fn account(&self) -> Option<&str> {
        self.sender.as_ref().map(|sender| sender.jid.as_str())
    }

    fn scanned(&self) -> ScannedMessage<'_> {
        let GroupchatMessage { occupant_id, nick, id, content, .. } = &*self.message;
        ScannedMessage::of_room(occupant_id.as_deref(), nick.as_ref().map(Nick::as_str), id.as_deref(), content.as_str())
    }
}

impl ArchivedMessage {
    pub(super) fn payloads(&self) -> Vec<Element> {
        stanza_text::elements(self.message.content.as_str().as_bytes()).unwrap_or_default()
    }

    /// Returns this record as it is after a retraction: the placeholder `tombstone` replaces the message, and the sender is
    /// removed. The log index and the time stay the same.
    #[must_use]
    pub fn replaced_by(&self, tombstone: &GroupchatMessage) -> ArchivedMessage {
        ArchivedMessage {
            message: Arc::new(GroupchatMessage { time: self.message.time, ..tombstone.clone() }),
            sender: None,
            ..*self
        }
    }
}
