//! What entries write into the archives of rooms.

use std::sync::Arc;

use conclave_xmpp::{BareJid, FullJid, Timestamp};

use crate::affiliation::Affiliation;
use crate::effect::Message;
use crate::role::Role;

/// One change of an archive. Each is a record there, so a replica that fetches a part of the archive also learns what to wipe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Archived {
    /// A message is added.
    Kept(Kept),
    /// A message is wiped.
    Retracted(Tombstone),
    /// A room has ended, and all its messages are wiped.
    Ended {
        /// The archive.
        archive: u64,
        /// The place in the log at which the room has ended.
        index: u64,
        /// When it has ended.
        time: Timestamp,
    },
}

/// A message of a room's archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Kept {
    /// The archive. A room that is made anew has another one than the room of the same name before.
    pub archive: u64,
    /// The place of the message in the log. No other message of the archive has it.
    pub index: u64,
    /// The message.
    pub message: Arc<Message>,
    /// Who sent it. `None`: the room itself, or nobody knows any more.
    pub sender: Option<Sender>,
}

/// The sender of a message, as it was then.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sender {
    /// Its account.
    pub jid: BareJid,
    /// The full JID of its session; `None` in messages from before feature level 6.
    pub session: Option<FullJid>,
    /// Its affiliation.
    pub affiliation: Affiliation,
    /// Its role.
    pub role: Role,
    /// Whether the room showed the account to everybody.
    pub shown: bool,
}

/// Stands in the place of a message that was retracted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tombstone {
    /// The archive.
    pub archive: u64,
    /// The place of the retraction in the log.
    pub index: u64,
    /// The place of the retracted message.
    pub of: u64,
    /// It has the stanza id of the retracted message, and the time of the retraction.
    pub message: Arc<Message>,
}

impl Archived {
    /// The archive that changes.
    pub fn archive(&self) -> u64 {
        let (Archived::Kept(Kept { archive, .. })
        | Archived::Retracted(Tombstone { archive, .. })
        | Archived::Ended { archive, .. }) = self;
        *archive
    }

    /// Its place in the log.
    pub fn index(&self) -> u64 {
        let (Archived::Kept(Kept { index, .. }) | Archived::Retracted(Tombstone { index, .. }) | Archived::Ended { index, .. }) =
            self;
        *index
    }

    /// Makes the change to messages that are in memory.
    pub fn apply_to(self, messages: &mut Vec<Kept>) {
        match self {
            Archived::Kept(kept) => messages.push(kept),
            Archived::Retracted(Tombstone { archive, message, .. }) => {
                let is_meant = |kept: &&mut Kept| kept.archive == archive && kept.message.stanza_id == message.stanza_id;
                messages.iter_mut().filter(is_meant).for_each(|kept| *kept = kept.replaced_by(&message));
            }
            Archived::Ended { archive, .. } => messages.retain(|kept| kept.archive != archive),
        }
    }
}

impl Kept {
    /// The message of a tombstone at the place and the time of this one.
    #[must_use]
    pub fn replaced_by(&self, tombstone: &Message) -> Kept {
        Kept { message: Arc::new(Message { time: self.message.time, ..tombstone.clone() }), sender: None, ..*self }
    }
}
