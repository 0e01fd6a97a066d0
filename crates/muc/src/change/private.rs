//! Private messages, which change nothing in the room.

use compact_str::CompactString;
use conclave_xmpp::{Fragment, MessageKind, Nick};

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
