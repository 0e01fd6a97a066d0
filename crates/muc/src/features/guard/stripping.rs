//! Where messages are guarded, the room removes the text that the backend is not asked about: that of presences, invitations,
//! declines and errors. The room rebuilds the payloads that it keeps, because any attribute or child could carry text.

use std::sync::Arc;

use conclave_xmpp::{Element, Message, MessageKind, Presence, Stanza, StanzaError, ns};

use crate::request::RequestBody;

/// RFC 6121 §4.7.2.1.
const SHOWS: [&str; 4] = ["away", "chat", "dnd", "xa"];

/// RFC 6120 §8.3.2.
const ERROR_KINDS: [&str; 5] = ["auth", "cancel", "continue", "modify", "wait"];

/// The length of an avatar's SHA-1 hash (XEP-0153 §3.1).
const HASH_DIGITS: usize = 40;

pub(super) fn stripped(what: &RequestBody) -> RequestBody {
    let stanza = match what.stanza() {
        None => return RequestBody::Gone { presence: Vec::new() },
        Some(Stanza::Presence(Presence { head, kind, payloads })) => {
            let payloads = payloads.iter().filter_map(presence_payload).collect();
            Stanza::Presence(Presence { head: head.clone(), kind: *kind, payloads })
        }
        Some(Stanza::Message(Message { head, kind, payloads })) if *kind != MessageKind::Groupchat => {
            let payloads = payloads.iter().map(message_payload).collect();
            Stanza::Message(Message { head: head.clone(), kind: *kind, payloads })
        }
        Some(Stanza::Message(_) | Stanza::Iq(_)) => return what.clone(),
    };
    RequestBody::Stanza(Arc::new(stanza))
}

fn presence_payload(payload: &Element) -> Option<Element> {
    match (payload.name(), payload.namespace()) {
        // The room reads these, and relays none of them.
        (_, ns::MUC | ns::MUC_USER | ns::MUC_ADMIN) => Some(payload.clone()),
        ("error", ns::CLIENT) => Some(bare_error(payload)),
        ("show", ns::CLIENT) => with_valid_text(payload, |show| SHOWS.contains(&show)),
        ("x", ns::VCARD_UPDATE) => {
            let photo = payload.child("photo", ns::VCARD_UPDATE).and_then(|photo| with_valid_text(photo, is_hash_or_empty));
            Some(emptied(payload).with_children(photo))
        }
        _ => None,
    }
}

/// The room relays other payloads only in a private message, about which it asks.
fn message_payload(payload: &Element) -> Element {
    match (payload.name(), payload.namespace()) {
        ("error", ns::CLIENT) => bare_error(payload),
        ("x", ns::MUC_USER) => emptied(payload).with_children(payload.children().map(without_reason)),
        _ => payload.clone(),
    }
}

/// Strips an `<invite/>` or a `<decline/>`. Of a `<continue/>`, the room relays only the thread.
fn without_reason(element: &Element) -> Element {
    emptied(element).with_some("to", element.attribute("to")).with_children(element.child("continue", ns::MUC_USER).cloned())
}

pub(crate) fn bare_error(error: &Element) -> Element {
    let condition = StanzaError::condition_of(error);
    let kind = error.attribute("type").filter(|kind| ERROR_KINDS.contains(kind)).unwrap_or(condition.usual_kind().as_str());
    emptied(error).with("type", kind).with_child(Element::new(condition.as_str(), ns::STANZA_ERRORS))
}

fn with_valid_text(element: &Element, is_valid: impl Fn(&str) -> bool) -> Option<Element> {
    let text = element.text();
    is_valid(&text).then(|| emptied(element).with_text(&text))
}

fn is_hash_or_empty(text: &str) -> bool {
    text.is_empty() || (text.len() == HASH_DIGITS && text.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

fn emptied(element: &Element) -> Element {
    Element::new(element.name(), element.namespace())
}
