//! The records of an account's archive.

use super::{ArchiveRecord, Words};
use crate::{BareJid, Encoded, Jid, Timestamp};

/// A message that an account has sent or received.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AccountMessage {
    /// The account that has the archive.
    pub account: BareJid,
    /// The archive's id, which is the log index of its first message.
    pub archive: u64,
    /// The log index of the message.
    pub index: u64,
    /// When the account's home logged the message.
    pub time: Timestamp,
    /// The message's id in this archive.
    pub stanza_id: String,
    /// The sender.
    pub from: Jid,
    /// The address that the sender gave.
    pub to: Jid,
    /// The message, without a `<stanza-id/>`.
    pub stanza: Encoded,
}

impl AccountMessage {
    /// Whether the message has all the words.
    pub fn has_words(&self, words: &Words) -> bool {
        let content = || Some(str::from_utf8(&self.stanza.rest).ok()?.split_once('>')?.1);
        words.is_empty() || content().is_some_and(|content| words.are_in(content))
    }
}

impl ArchiveRecord for AccountMessage {
    fn index(&self) -> u64 {
        self.index
    }

    fn time(&self) -> Timestamp {
        self.time
    }

    fn stanza_id(&self) -> &str {
        &self.stanza_id
    }

    fn bytes(&self) -> usize {
        self.stanza.rest.len()
    }
}
