//! Classifies a message by its payloads. The sender chooses those, so a message of any kind can carry text.

use std::borrow::Cow;

use crate::start_tags::{RawElement, elements};
use crate::{Element, ns};

/// The versions of XEP-0384.
const OMEMO: [&str; 3] = ["eu.siacs.conversations.axolotl", "urn:xmpp:omemo:1", "urn:xmpp:omemo:2"];

/// The versions of XEP-0428. Both end in [`FALLBACK_END`].
const FALLBACK: [&str; 2] = ["urn:xmpp:fallback:0", "urn:xmpp:feature-fallback:0"];
const FALLBACK_END: &str = "fallback:0";

/// XEP-0461.
const REPLY: &str = "urn:xmpp:reply:0";

/// A child of a message, parsed or not. A scan of an archive has no time to parse.
pub(crate) trait Payload {
    fn name(&self) -> &str;
    fn namespace(&self) -> &str;
    fn has_id(&self) -> bool;
    fn has_child(&self, name: &str, namespace: &str) -> bool;

    fn is(&self, name: &str, namespace: &str) -> bool {
        self.name() == name && self.namespace() == namespace
    }
}

impl Payload for Element {
    fn name(&self) -> &str {
        Element::name(self)
    }

    fn namespace(&self) -> &str {
        Element::namespace(self)
    }

    fn has_id(&self) -> bool {
        self.attribute("id").is_some()
    }

    fn has_child(&self, name: &str, namespace: &str) -> bool {
        self.child(name, namespace).is_some()
    }
}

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
    /// It has a body, ciphertext or a shared file.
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
    let Some((kind, payload)) = decisive(payloads) else { return Classified::default() };
    Classified { kind, target: payload.attribute("id").filter(|_| kind < ContentKind::Text) }
}

/// The kind of a message, and the payload that decides it.
pub(crate) fn decisive<P: Payload>(payloads: &[P]) -> Option<(ContentKind, &P)> {
    // A tombstone can keep payloads of its message.
    if payloads.iter().any(|payload| payload.is("retracted", ns::RETRACT)) {
        return None;
    }

    // Some clients add the element of XEP-0380 also to a message that only maintains the keys.
    let is_only_a_hint = |payload: &P| payload.is("encryption", ns::ENCRYPTION) && payloads.iter().any(is_omemo);
    let kinds =
        payloads.iter().filter(|payload| !is_only_a_hint(payload)).filter_map(|payload| Some((kind_of(payload)?, payload)));
    kinds.min_by_key(|(kind, _)| *kind)
}

/// The id of the message that this payload retracts, in either version of XEP-0424.
pub fn retracted_id(payload: &Element) -> Option<&str> {
    payload.attribute("id").filter(|_| is_retraction(payload))
}

fn is_retraction(payload: &impl Payload) -> bool {
    payload.is("retract", ns::RETRACT) || (payload.is("apply-to", ns::FASTEN) && payload.has_child("retract", ns::RETRACT_OLD))
}

fn is_omemo(payload: &impl Payload) -> bool {
    payload.name() == "encrypted" && OMEMO.contains(&payload.namespace())
}

/// No scheme requires a fallback body, or the element of XEP-0380.
pub(crate) fn is_ciphertext(payload: &impl Payload) -> bool {
    match (payload.name(), payload.namespace()) {
        ("encryption", ns::ENCRYPTION) | ("openpgp", "urn:xmpp:openpgp:0") | ("x", "jabber:x:encrypted") => true,
        // XEP-0384: a message without a payload only maintains the keys.
        (_, namespace) => is_omemo(payload) && payload.has_child("payload", namespace),
    }
}

/// A reference without an id means nothing, and clients show the body beside it.
fn kind_of(payload: &impl Payload) -> Option<ContentKind> {
    let referring = |kind| payload.has_id().then_some(kind);

    match (payload.name(), payload.namespace()) {
        ("body", ns::CLIENT) | ("file-sharing", ns::FILE_SHARING) => Some(ContentKind::Text),
        ("subject", ns::CLIENT) => Some(ContentKind::Subject),
        ("reactions", ns::REACTIONS) => referring(ContentKind::Reaction),
        ("replace", ns::CORRECT) => referring(ContentKind::Correction),
        ("displayed" | "received" | "acknowledged", ns::CHAT_MARKERS) => referring(ContentKind::Marker),
        ("received", ns::RECEIPTS) => referring(ContentKind::Receipt),
        _ if is_retraction(payload) => referring(ContentKind::Retraction),
        _ if is_ciphertext(payload) => Some(ContentKind::Text),
        _ => None,
    }
}

/// The text of a `body` among the payloads in `content`, without the quote with which a reply begins. That quote is another user's
/// text, which may have been retracted since.
pub(crate) fn body_without_quote<'a>(body: &RawElement<'a>, content: &str) -> Cow<'a, str> {
    let text = body.text();
    if !content.contains(FALLBACK_END) {
        return text;
    }

    let is_of_reply = |payload: &RawElement| {
        payload.name() == "fallback"
            && FALLBACK.contains(&payload.namespace())
            && payload.attribute("for").is_some_and(|reason| reason == REPLY)
    };
    let range = |part: RawElement| Some(part.attribute("start")?.parse().ok()?..part.attribute("end")?.parse().ok()?);

    // XEP-0426: the offsets count code points.
    let quote = elements(content).find(is_of_reply).and_then(|fallback| fallback.children().find_map(range));
    let Some(quote): Option<std::ops::Range<usize>> = quote else { return text };
    text.chars().enumerate().filter(|(at, _)| !quote.contains(at)).map(|(_, one)| one).collect()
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
            ("<encrypted xmlns='urn:xmpp:omemo:2'><header/></encrypted><encryption xmlns='urn:xmpp:eme:0'/>", "other -"),
            ("<encryption xmlns='urn:xmpp:eme:0'/>", "text -"),
            ("<body/><retracted xmlns='urn:xmpp:message-retract:1' id='1'/>", "other -"),
        ] {
            let elements = stanza_text::elements(payloads.as_bytes()).unwrap();
            let Classified { kind, target } = classify(&elements);
            assert_eq!(format!("{} {}", kind.as_str(), target.unwrap_or("-")), expected, "{payloads}");

            let written = crate::Fragment::of(&elements);
            let unparsed = Vec::from_iter(crate::start_tags::elements(written.as_str()));
            assert_eq!(decisive(&unparsed).map(|(kind, _)| kind).unwrap_or_default(), kind, "{payloads}");
        }
    }
}
