//! Chat states: who is typing (XEP-0085).

use crate::ns;
use crate::{Element, Message};

/// The five chat states (XEP-0085 §5.1).
const CHAT_STATES: [&str; 5] = ["active", "composing", "gone", "inactive", "paused"];

/// The maximum length of the thread id or origin id in a chat state message. RFC 6121 §5.2.5 recommends a UUID.
const ID_BYTES_MAX: usize = 128;

impl Message {
    /// Whether the message is only a chat state, which can be relayed without being stored. False if any payload could carry
    /// other content.
    pub fn is_only_chat_state(&self) -> bool {
        let states = self.payloads.iter().filter(|payload| payload.namespace() == ns::CHAT_STATES).count();
        states == 1 && self.payloads.iter().all(is_harmless)
    }

    /// Whether the message is only a chat state, and has no hint to store it (XEP-0334 §4.4).
    pub fn is_unstored_chat_state(&self) -> bool {
        self.is_only_chat_state() && !self.payloads.iter().any(|hint| hint.is("store", ns::HINTS))
    }
}

fn is_harmless(payload: &Element) -> bool {
    let is_empty = payload.nodes().is_empty() && payload.attributes().is_empty();
    match payload.namespace() {
        ns::CHAT_STATES => CHAT_STATES.contains(&payload.name()) && is_empty,
        // Allow hints, receipt requests, marker requests and origin ids. Some client libraries add them to every message.
        ns::HINTS | ns::RECEIPTS | ns::CHAT_MARKERS => is_empty,
        ns::STANZA_ID => {
            let is_short = payload.attribute("id").is_some_and(|id| id.len() <= ID_BYTES_MAX);
            payload.name() == "origin-id" && is_short && payload.attributes().len() == 1 && payload.nodes().is_empty()
        }
        _ => payload.is("thread", ns::CLIENT) && payload.children().next().is_none() && payload.text().len() <= ID_BYTES_MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Stanza;

    #[test]
    fn only_a_state_alone_is_forgotten() {
        let state = "<composing xmlns='http://jabber.org/protocol/chatstates'/>";
        let cases = [
            (state.to_owned(), true),
            (format!("{state}<no-store xmlns='urn:xmpp:hints'/><thread>t</thread>"), true),
            (format!("{state}<origin-id xmlns='urn:xmpp:sid:0' id='1'/><request xmlns='urn:xmpp:receipts'/>"), true),
            (format!("{state}<origin-id xmlns='urn:xmpp:sid:0' id='1'>hi</origin-id>"), false),
            (format!("{state}<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>"), false),
            (format!("{state}<body>hi</body>"), false),
            (format!("{state}{state}"), false),
            (format!("{state}<thread>{}</thread>", "t".repeat(ID_BYTES_MAX + 1)), false),
            ("<composing xmlns='http://jabber.org/protocol/chatstates'>hi</composing>".to_owned(), false),
            ("<shouting xmlns='http://jabber.org/protocol/chatstates'/>".to_owned(), false),
            (String::new(), false),
        ];
        for (payloads, expected) in cases {
            let text = format!("<message xmlns='jabber:client' to='a@h' type='chat'>{payloads}</message>");
            let Ok(Stanza::Message(message)) = Stanza::from_text(text.as_bytes()) else { panic!("{text}") };
            assert_eq!(message.is_only_chat_state(), expected, "{text}");
        }
    }
}
