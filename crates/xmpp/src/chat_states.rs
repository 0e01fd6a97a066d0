//! Chat states: who is typing (XEP-0085).

use crate::ns;
use crate::{Element, Message};

/// The five chat states (XEP-0085 §5.1).
const CHAT_STATES: [&str; 5] = ["active", "composing", "gone", "inactive", "paused"];

/// The hints of XEP-0334 §4, and two earlier names that clients still send. An unknown name could be any text.
const HINTS: [&str; 6] = ["no-copy", "no-permanent-store", "no-store", "store", "no-permanent-storage", "no-storage"];

/// The maximum length of the thread id or origin id in a chat state message. RFC 6121 §5.2.5 recommends a UUID.
const ID_BYTES_MAX: usize = 128;

impl Message {
    /// Whether the message is only a chat state, which can be relayed without being stored. False if any payload could carry
    /// other content.
    pub fn is_only_chat_state(&self) -> bool {
        let states = self.payloads.iter().filter(|payload| payload.namespace() == ns::CHAT_STATES).count();
        states == 1 && self.payloads.iter().all(is_harmless)
    }

    /// Whether the message has only chat states, markers and receipts, and so no text but ids.
    pub fn is_only_signal(&self) -> bool {
        let has_signal = self.payloads.iter().any(|payload| payload.namespace() == ns::CHAT_STATES || is_bare_marker(payload));
        has_signal
            && self.payloads.iter().all(|payload| is_harmless(payload) || is_bare_marker(payload) || is_private_mark(payload))
    }

    /// Whether the message is only a chat state, and has no hint to store it (XEP-0334 §4.4).
    pub fn is_unstored_chat_state(&self) -> bool {
        self.is_only_chat_state() && !self.payloads.iter().any(|hint| hint.is("store", ns::HINTS))
    }
}

/// A marker (XEP-0333) or a receipt (XEP-0184) with nothing but the id of its message.
fn is_bare_marker(payload: &Element) -> bool {
    let is_marker = matches!(
        (payload.name(), payload.namespace()),
        ("received" | "displayed" | "acknowledged", ns::CHAT_MARKERS) | ("received", ns::RECEIPTS)
    );
    is_marker && has_only_id(payload)
}

/// XEP-0045 §7.5: clients add this to each private message.
fn is_private_mark(payload: &Element) -> bool {
    payload.is("x", ns::MUC_USER) && payload.nodes().is_empty() && payload.attributes().is_empty()
}

fn has_only_id(payload: &Element) -> bool {
    let is_short = payload.attribute("id").is_some_and(|id| id.len() <= ID_BYTES_MAX);
    is_short && payload.attributes().len() == 1 && payload.nodes().is_empty()
}

fn is_harmless(payload: &Element) -> bool {
    let is_empty = payload.nodes().is_empty() && payload.attributes().is_empty();
    match payload.namespace() {
        ns::CHAT_STATES => CHAT_STATES.contains(&payload.name()) && is_empty,
        // Allow hints, receipt requests, marker requests and origin ids. Some client libraries add them to every message.
        ns::HINTS => HINTS.contains(&payload.name()) && is_empty,
        ns::RECEIPTS => payload.name() == "request" && is_empty,
        ns::CHAT_MARKERS => payload.name() == "markable" && is_empty,
        ns::STANZA_ID => payload.name() == "origin-id" && has_only_id(payload),
        _ => payload.is("thread", ns::CLIENT) && is_bare_thread(payload),
    }
}

/// Whether a thread has nothing but its id, and perhaps that of its parent.
fn is_bare_thread(thread: &Element) -> bool {
    let has_parent = thread.attribute("parent").is_some_and(|parent| parent.len() <= ID_BYTES_MAX);
    let has_more = thread.attributes().len() > usize::from(has_parent) || thread.children().next().is_some();
    !has_more && thread.text().len() <= ID_BYTES_MAX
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
            (format!("{state}<markable xmlns='urn:xmpp:chat-markers:0'/><thread parent='p'>t</thread>"), true),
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
