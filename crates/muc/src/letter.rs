//! Letters: messages of a room to accounts that need not be in it.

use conclave_xmpp::{BareJid, Message};

/// Letters that follow from one stanza, at most: each is a request to the home of another account.
pub(crate) const LETTERS_MAX: usize = 20;

/// A message from the room to an account. The account's own shard delivers it, so it has no place in the order of the room.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Letter {
    /// The room, which is the sender.
    pub room: BareJid,
    /// The message. Its `to` is the receiver.
    pub message: Message,
    /// The message that follows if nobody receives the first one. Its `to` is the person who has to know.
    pub undelivered: Option<Message>,
}
