//! Classifies a message by its payloads. The sender chooses those, so a message of any kind can carry text.

use crate::talk::is_ciphertext;
use crate::{Element, ns};

/// What a message is for. A message with several payloads has the first kind that applies, so a fallback body makes no text.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum ContentKind {
    /// It retracts a message (XEP-0424, XEP-0425).
    Retraction,
    /// It reacts to a message (XEP-0444).
    Reaction,
    /// It corrects a message (XEP-0308).
    Correction,
    /// It says how far the sender has read (XEP-0333).
    Marker,
    /// It confirms a delivery (XEP-0184).
    Receipt,
    /// It has a body or ciphertext.
    Text,
    /// It sets the subject.
    Subject,
    /// Anything else, such as JSON alone, or the tombstone of a retracted message.
    #[default]
    Other,
}

impl ContentKind {
    /// All kinds.
    pub const ALL: [ContentKind; 8] =
        [Self::Retraction, Self::Reaction, Self::Correction, Self::Marker, Self::Receipt, Self::Text, Self::Subject, Self::Other];

    /// The name in JSON and XML.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Retraction => "retraction",
            Self::Reaction => "reaction",
            Self::Correction => "correction",
            Self::Marker => "marker",
            Self::Receipt => "receipt",
            Self::Text => "text",
            Self::Subject => "subject",
            Self::Other => "other",
        }
    }

    /// The reverse of `as_str`. The error lists the names.
    pub fn parse(name: &str) -> Result<ContentKind, String> {
        let found = Self::ALL.into_iter().find(|kind| kind.as_str() == name);
        found.ok_or_else(|| format!("the kind of a message must be one of {}", Self::ALL.map(Self::as_str).join(", ")))
    }
}

/// The kind of a message, and the message that it refers to.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Classified<'a> {
    /// The kind.
    pub kind: ContentKind,
    /// The id of the other message, as the sender wrote it.
    pub target: Option<&'a str>,
}

/// Classifies the message that has these payloads.
pub fn classify(payloads: &[Element]) -> Classified<'_> {
    // A tombstone can keep payloads of its message.
    if payloads.iter().any(|payload| payload.is("retracted", ns::RETRACT)) {
        return Classified::default();
    }
    payloads.iter().filter_map(classify_payload).min_by_key(|found| found.kind).unwrap_or_default()
}

/// The id of the message that this payload retracts, in either version of XEP-0424.
pub fn retracted_id(payload: &Element) -> Option<&str> {
    let is_old = payload.is("apply-to", ns::FASTEN) && payload.child("retract", ns::RETRACT_OLD).is_some();
    payload.attribute("id").filter(|_| is_old || payload.is("retract", ns::RETRACT))
}

/// A reference without an id means nothing, and clients show the body beside it.
fn classify_payload(payload: &Element) -> Option<Classified<'_>> {
    let referring = |kind| payload.attribute("id").map(|id| Classified { kind, target: Some(id) });
    let plain = |kind| Some(Classified { kind, target: None });

    match (payload.name(), payload.namespace()) {
        ("body", ns::CLIENT) => plain(ContentKind::Text),
        ("subject", ns::CLIENT) => plain(ContentKind::Subject),
        ("reactions", ns::REACTIONS) => referring(ContentKind::Reaction),
        ("replace", ns::CORRECT) => referring(ContentKind::Correction),
        ("displayed" | "received" | "acknowledged", ns::CHAT_MARKERS) => referring(ContentKind::Marker),
        ("received", ns::RECEIPTS) => referring(ContentKind::Receipt),
        _ if retracted_id(payload).is_some() => referring(ContentKind::Retraction),
        _ if is_ciphertext(payload) => plain(ContentKind::Text),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stanza_text;

    #[test]
    fn a_reference_outranks_its_fallback_body() {
        for (payloads, expected) in [
            ("<body/><retract xmlns='urn:xmpp:message-retract:1' id='1'/>", "retraction 1"),
            (
                "<apply-to xmlns='urn:xmpp:fasten:0' id='1'><retract xmlns='urn:xmpp:message-retract:0'/></apply-to>",
                "retraction 1",
            ),
            (
                "<replace xmlns='urn:xmpp:message-correct:0' id='1'/><reactions xmlns='urn:xmpp:reactions:0' id='2'/>",
                "reaction 2",
            ),
            ("<body/><replace xmlns='urn:xmpp:message-correct:0' id='1'/>", "correction 1"),
            ("<body/><displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>", "marker 1"),
            ("<received xmlns='urn:xmpp:receipts' id='1'/>", "receipt 1"),
            ("<body/><markable xmlns='urn:xmpp:chat-markers:0'/><request xmlns='urn:xmpp:receipts'/>", "text -"),
            ("<body/><reactions xmlns='urn:xmpp:reactions:0'/>", "text -"),
            ("<subject/><body/>", "text -"),
            ("<encrypted xmlns='urn:xmpp:omemo:2'><payload/></encrypted>", "text -"),
            ("<subject/>", "subject -"),
            ("<encrypted xmlns='urn:xmpp:omemo:2'><header/></encrypted>", "other -"),
            ("<body/><retracted xmlns='urn:xmpp:message-retract:1' id='1'/>", "other -"),
        ] {
            let elements = stanza_text::elements(payloads.as_bytes()).unwrap();
            let Classified { kind, target } = classify(&elements);
            assert_eq!(format!("{} {}", kind.as_str(), target.unwrap_or("-")), expected, "{payloads}");
        }
    }
}
