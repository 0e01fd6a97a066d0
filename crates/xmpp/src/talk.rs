//! Distinguishes messages that users read from those that only carry metadata.

use crate::content::is_ciphertext;
use crate::{Element, Message, ns};

/// The XML of an encrypted message contains one of these. Searching for them is faster than parsing.
pub const ENCRYPTION_HINTS: [&str; 2] = ["encrypt", "<openpgp"];

/// Begins the id of each copy that a room sends to an absent member.
pub const OFFLINE_COPY_ID: &str = "conclave-copy-";

impl Message {
    /// Whether this is a room's copy for an absent member, or the error that answers one.
    pub fn has_offline_copy_id(&self) -> bool {
        self.head.id.as_deref().is_some_and(|id| id.starts_with(OFFLINE_COPY_ID))
    }

    /// Whether the message has a subject or a body, encrypted or not. Chat states, markers, receipts and reactions do not count.
    /// Clients send many of those, often automatically.
    pub fn is_talk(&self) -> bool {
        self.payloads.iter().any(is_text)
    }

    /// Whether a room's message sets the subject: it has a `<subject/>`, but no `<body/>` and no `<thread/>` (XEP-0045 §8.1).
    pub fn is_subject(&self) -> bool {
        let has = |name| self.payloads.iter().any(|payload| payload.is(name, ns::CLIENT));
        has("subject") && !has("body") && !has("thread")
    }

    /// Whether the message has content that the server cannot read.
    pub fn is_encrypted(&self) -> bool {
        self.payloads.iter().any(is_ciphertext)
    }
}

pub(crate) fn is_text(payload: &Element) -> bool {
    matches!((payload.name(), payload.namespace()), ("body" | "subject", ns::CLIENT)) || is_ciphertext(payload)
}

#[cfg(test)]
mod tests {
    use crate::Stanza;

    #[test]
    fn talk_has_a_text() {
        let cases = [
            ("<body>hi</body>", true),
            ("<subject/>", true),
            ("<encrypted xmlns='eu.siacs.conversations.axolotl'><header/><payload>AA</payload></encrypted>", true),
            ("<encrypted xmlns='urn:xmpp:omemo:2'><header/></encrypted>", false),
            ("<encryption xmlns='urn:xmpp:eme:0' namespace='urn:xmpp:omemo:2'/>", true),
            ("<body>hi</body><active xmlns='http://jabber.org/protocol/chatstates'/>", true),
            ("<composing xmlns='http://jabber.org/protocol/chatstates'/>", false),
            ("<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>", false),
            ("<reactions xmlns='urn:xmpp:reactions:0' id='1'><reaction>+</reaction></reactions>", false),
            ("<body xmlns='urn:other'>hi</body>", false),
            ("", false),
        ];
        for (payloads, expected) in cases {
            let text = format!("<message xmlns='jabber:client' to='r@c' type='groupchat'>{payloads}</message>");
            let Ok(Stanza::Message(message)) = Stanza::from_text(text.as_bytes()) else { panic!("{text}") };
            assert_eq!(message.is_talk(), expected, "{text}");
        }
    }
}
