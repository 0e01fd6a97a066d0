//! The records of an account's archive.

use super::{ArchiveRecord, ScannedMessage, Words};
use crate::{BareJid, Encoded, Jid, Timestamp, ns, start_tags};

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
    /// The [`ScannedMessage::sender`] of the messages that the account has sent.
    pub const OWN_SENDER: &str = "account";

    /// Whether the account has sent it.
    pub fn is_sent(&self) -> bool {
        bare_part(&self.from) == self.account.as_str()
    }

    /// The other side of the conversation.
    pub fn peer(&self) -> &Jid {
        if self.is_sent() { &self.to } else { &self.from }
    }

    /// Whether the message has all the words.
    pub fn has_words(&self, words: &Words) -> bool {
        words.is_empty() || words.are_in(self.scanned().content)
    }

    /// Whether the message is a private one in a room, or otherwise comes through a room.
    pub fn is_of_room(&self) -> bool {
        start_tags::find(self.scanned().content, "x", ns::MUC_USER).is_some()
    }
}

fn bare_part(jid: &Jid) -> &str {
    jid.as_str().split('/').next().unwrap_or_default()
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

    fn scanned(&self) -> ScannedMessage<'_> {
        // The stored text begins with the quotation mark that closes `to`.
        let stored = str::from_utf8(&self.stanza.rest).ok().and_then(|rest| rest.strip_prefix('\''));
        let (attributes, content) = stored.and_then(|stored| stored.split_once('>')).unwrap_or_default();

        ScannedMessage {
            conversation: bare_part(self.peer()),
            sender: if self.is_sent() { Self::OWN_SENDER } else { "peer" },
            nick: None,
            is_groupchat: false,
            client_id: start_tags::attribute(attributes, "id"),
            content,
        }
    }
}
