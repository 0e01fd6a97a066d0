//! Letters: messages from a room to accounts that need not be occupants, such as invitations.

use conclave_xmpp::{BareJid, Message};

/// The maximum number of letters that one stanza may cause. Each letter costs a request to the home of another account.
pub(crate) const LETTERS_MAX: usize = 20;

/// A message from the room to an account. The account's shard delivers it, so it is not ordered with the room's other stanzas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Letter {
    /// The room that sends the letter.
    pub room: BareJid,
    /// The message to deliver. Its `to` attribute names the recipient.
    pub message: Message,
    /// The error stanza to send if `message` reaches no session. The error is already addressed to the user to notify.
    pub undelivered: Option<Message>,
}
