//! Stanzas (RFC 6120 §8), with typed attributes and uninterpreted payload elements.

mod substitute;
mod validation;

use compact_str::CompactString;

use crate::element::Element;
use crate::encoded::{Encoded, Fragment, StanzaName, StanzaWriter};
use crate::jid::{FullJid, Jid};
use crate::limit::Limit;
use crate::ns;
use crate::stanza_error::StanzaError;
pub use validation::StanzaFault;

/// The maximum length of a stanza's id. It is limited because rooms broadcast ids and keep them in their history. The UUIDs and
/// hashes that clients use (XEP-0359) fit easily.
pub const ID_BYTES_MAX: usize = 1024;

/// The maximum length of `xml:lang`. RFC 5646 §4.4.1 requires support for at least 35 bytes.
pub const LANG_BYTES_MAX: usize = 64;

/// Limits the payload of an unavailable presence, because every room that the session leaves broadcasts it.
pub const PARTING: Limit = Limit::xml_bytes("an unavailable presence", 4096);

/// The attributes that all stanzas share (RFC 6120 §8.1).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Head {
    /// The recipient; `None` means the sender's own account.
    pub to: Option<Jid>,
    /// The original `to`; set only if normalisation changed the resource. The room then tells a joining client that its nick was
    /// modified (XEP-0045 §7.2.2).
    pub to_written: Option<CompactString>,
    /// The sender. On a client's stream, the server replaces it with the session's JID.
    pub from: Option<Jid>,
    /// The id that the sender chose.
    pub id: Option<CompactString>,
    /// The stanza's `xml:lang` attribute.
    pub lang: Option<CompactString>,
}

/// A `<message/>` stanza.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Message {
    /// The message's `to`, `from`, `id` and `xml:lang` attributes.
    pub head: Head,
    /// The message's `type` attribute.
    pub kind: MessageKind,
    /// The child elements.
    pub payloads: Vec<Element>,
}

/// The types of a message (RFC 6121 §5.2.2). An unknown one means `normal`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub enum MessageKind {
    #[default]
    Normal,
    Chat,
    Groupchat,
    Headline,
    Error,
}

impl MessageKind {
    /// The value of `type`; `None` for `normal`, which is the default.
    pub fn as_str(self) -> Option<&'static str> {
        match self {
            MessageKind::Normal => None,
            MessageKind::Chat => Some("chat"),
            MessageKind::Groupchat => Some("groupchat"),
            MessageKind::Headline => Some("headline"),
            MessageKind::Error => Some("error"),
        }
    }
}

/// A `<presence/>` stanza.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Presence {
    /// The presence's `to`, `from`, `id` and `xml:lang` attributes.
    pub head: Head,
    /// The presence's `type` attribute.
    pub kind: PresenceKind,
    /// The child elements.
    pub payloads: Vec<Element>,
}

/// The types of a presence (RFC 6121 §4.7.1).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub enum PresenceKind {
    /// The presence has no `type` attribute.
    #[default]
    Available,
    Unavailable,
    Probe,
    Subscribe,
    Subscribed,
    Unsubscribe,
    Unsubscribed,
    Error,
}

impl PresenceKind {
    /// The value of `type`; `None` for an available presence.
    pub fn as_str(self) -> Option<&'static str> {
        match self {
            PresenceKind::Available => None,
            PresenceKind::Unavailable => Some("unavailable"),
            PresenceKind::Probe => Some("probe"),
            PresenceKind::Subscribe => Some("subscribe"),
            PresenceKind::Subscribed => Some("subscribed"),
            PresenceKind::Unsubscribe => Some("unsubscribe"),
            PresenceKind::Unsubscribed => Some("unsubscribed"),
            PresenceKind::Error => Some("error"),
        }
    }
}

/// An `<iq/>` stanza.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Iq {
    /// The IQ's `to`, `from`, `id` and `xml:lang` attributes. An IQ always has an `id`.
    pub head: Head,
    /// The IQ's `type` attribute.
    pub kind: IqKind,
    /// The child elements: exactly one in a request.
    pub payloads: Vec<Element>,
}

/// The types of an IQ (RFC 6120 §8.2.3).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum IqKind {
    Get,
    Set,
    Result,
    Error,
}

impl IqKind {
    /// The value of the IQ's `type` attribute.
    pub fn as_str(self) -> &'static str {
        match self {
            IqKind::Get => "get",
            IqKind::Set => "set",
            IqKind::Result => "result",
            IqKind::Error => "error",
        }
    }
}

impl Iq {
    /// Whether the IQ is a `get` or a `set`, which requires a reply.
    pub fn is_request(&self) -> bool {
        matches!(self.kind, IqKind::Get | IqKind::Set)
    }

    /// The IQ's first child element. A request has exactly one.
    pub fn payload(&self) -> Option<&Element> {
        self.payloads.first()
    }
}

/// A message, a presence or an IQ.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Stanza {
    Message(Message),
    Presence(Presence),
    Iq(Iq),
}

impl Stanza {
    /// The stanza's element name: `message`, `presence` or `iq`.
    pub fn name(&self) -> StanzaName {
        match self {
            Stanza::Message(_) => StanzaName::Message,
            Stanza::Presence(_) => StanzaName::Presence,
            Stanza::Iq(_) => StanzaName::Iq,
        }
    }

    /// The stanza's `to`, `from`, `id` and `xml:lang` attributes.
    pub fn head(&self) -> &Head {
        match self {
            Stanza::Message(Message { head, .. }) | Stanza::Presence(Presence { head, .. }) | Stanza::Iq(Iq { head, .. }) => head,
        }
    }

    /// The child elements.
    pub fn payloads(&self) -> &[Element] {
        match self {
            Stanza::Message(Message { payloads, .. })
            | Stanza::Presence(Presence { payloads, .. })
            | Stanza::Iq(Iq { payloads, .. }) => payloads,
        }
    }

    /// The value of the stanza's `type` attribute; `None` for a normal message or an available presence.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Stanza::Message(message) => message.kind.as_str(),
            Stanza::Presence(presence) => presence.kind.as_str(),
            Stanza::Iq(iq) => Some(iq.kind.as_str()),
        }
    }

    /// Whether an error reply is allowed. Errors (RFC 6120 §8.3.1) and IQ results never get one.
    pub fn may_be_answered(&self) -> bool {
        match self {
            Stanza::Message(message) => message.kind != MessageKind::Error,
            Stanza::Presence(presence) => presence.kind != PresenceKind::Error,
            Stanza::Iq(iq) => iq.is_request(),
        }
    }

    /// The error reply to this stanza's sender; `None` if the stanza must not be answered.
    pub fn error_reply(&self, error: &StanzaError) -> Option<Encoded> {
        if !self.may_be_answered() {
            return None;
        }
        let from = self.head().to.as_ref().map(Jid::as_str);
        Some(error_stanza(self.name(), from, self.head().id.as_deref(), self.payloads(), error))
    }

    /// Serializes the stanza for its recipient, with `sender` as its `from`.
    pub fn relayed(&self, sender: &FullJid) -> Encoded {
        self.relayed_from(sender.as_str())
    }

    /// Serializes the stanza for its recipient, with `sender` as its `from`. `sender` may be a bare or a full JID.
    pub fn relayed_from(&self, sender: &str) -> Encoded {
        let head = self.head();
        let writer = StanzaWriter::new(self.name())
            .attribute("from", sender)
            .attribute_some("id", head.id.as_deref())
            .attribute_some("type", self.kind())
            .attribute_some("xml:lang", head.lang.as_deref());
        self.payloads().iter().fold(writer, |writer, payload| writer.element(payload)).finish()
    }
}

impl Presence {
    /// Copies the payloads of an unavailable presence, for the rooms that the session leaves. Each `<status/>` gets the
    /// `xml:lang` that it inherits from the `<presence/>` (RFC 6120 §8.1.5).
    ///
    /// Returns an empty list if the payloads exceed the size limit [`PARTING`], because the rooms would drop them anyway.
    pub fn payloads_alone(&self) -> Vec<Element> {
        let alone = |payload: &Element| match &self.head.lang {
            Some(lang) if payload.is("status", ns::CLIENT) => payload.clone().in_language(lang),
            _ => payload.clone(),
        };
        let fits = PARTING.check_len(Fragment::of(&self.payloads).as_str().len()).is_ok();
        self.payloads.iter().filter(|_| fits).map(alone).collect()
    }
}

impl Iq {
    /// Builds the IQ result for this request. The result's `from` is the request's `to`.
    pub fn result(&self, payload: Option<&Element>) -> Encoded {
        match payload {
            Some(payload) => self.result_head().element(payload).finish(),
            None => self.result_head().finish(),
        }
    }

    /// Builds the IQ result for this request, from a payload that is already serialized.
    pub fn result_of(&self, payload: &Fragment) -> Encoded {
        self.result_head().fragment(payload).finish()
    }

    fn result_head(&self) -> StanzaWriter {
        StanzaWriter::new(StanzaName::Iq)
            .attribute_some("from", self.head.to.as_ref().map(Jid::as_str))
            .attribute_some("id", self.head.id.as_deref())
            .attribute("type", "result")
    }
}

/// Builds an error stanza. The error for a MUC join includes an empty `<x/>`, as in XEP-0045's examples, because clients look for
/// that element.
fn error_stanza(name: StanzaName, from: Option<&str>, id: Option<&str>, payloads: &[Element], error: &StanzaError) -> Encoded {
    let writer = StanzaWriter::new(name).attribute_some("from", from).attribute_some("id", id).attribute("type", "error");
    let joins = name == StanzaName::Presence && payloads.iter().any(|payload| payload.is("x", ns::MUC));
    let writer = if joins { writer.element(&Element::new("x", ns::MUC)) } else { writer };
    let writer = error.repeated.iter().fold(writer, |writer, repeated| writer.element(repeated));
    writer.element(&error.to_element()).finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn iq() -> Element {
        Element::new("iq", ns::CLIENT)
            .with("id", "1")
            .with("type", "get")
            .with("to", "a@b/c")
            .with_child(Element::new("ping", ns::PING))
    }

    fn reply_to(element: Element) -> String {
        match Stanza::from_element(element) {
            Err(StanzaFault::Faulty(Some(reply))) => format!("{reply:?}"),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn heads_are_typed() {
        let Ok(Stanza::Iq(iq)) = Stanza::from_element(iq()) else { panic!("it is an IQ") };
        assert_eq!(iq.head.to, Some(Jid::parse("a@b/c").unwrap()));
        assert!(iq.is_request());
        assert_eq!(format!("{:?}", iq.result(None)), "<iq to='TO' from='a@b/c' id='1' type='result'/>");
    }

    #[test]
    fn a_status_keeps_its_language_without_the_head() {
        let status = |text: &str| Element::new("status", ns::CLIENT).with_text(text);
        let presence = Element::new("presence", ns::CLIENT).in_language("de").with_children([
            Element::new("show", ns::CLIENT),
            status("weg"),
            status("away").in_language("en"),
        ]);
        let Ok(Stanza::Presence(presence)) = Stanza::from_element(presence) else { panic!("it is a presence") };
        let alone: String = presence.payloads_alone().iter().map(Element::to_string).collect();
        assert_eq!(alone, "<show/><status xml:lang='de'>weg</status><status xml:lang='en'>away</status>");
    }

    #[test]
    fn a_long_last_presence_does_not_travel_to_the_rooms() {
        let payloads = vec![Element::new("status", ns::CLIENT).with_text(&">".repeat(PARTING.max() / 4))];
        assert!(Presence { head: Head::default(), kind: PresenceKind::Unavailable, payloads }.payloads_alone().is_empty());
    }

    #[test]
    fn faults_are_answered_with_the_right_condition() {
        for (element, condition) in [
            (iq().with("type", "take"), "bad-request"),
            (iq().with_child(Element::new("second", "urn:example")), "bad-request"),
            (iq().with("to", "a@@b"), "jid-malformed"),
            (iq().with("id", &"'".repeat(ID_BYTES_MAX + 1)), "bad-request"),
            (Element::new("iq", ns::CLIENT).with("type", "get"), "bad-request"),
            (Element::new("presence", ns::CLIENT).with("type", "away"), "bad-request"),
            (Element::new("message", ns::CLIENT).with("to", "a@b/"), "jid-malformed"),
        ] {
            assert!(reply_to(element).contains(&format!("<{condition} ")), "{condition}");
        }
    }

    #[test]
    fn errors_and_results_are_never_answered() {
        for kind in ["result", "error"] {
            let faulty = iq().with("type", kind).with("to", "@");
            assert_eq!(Stanza::from_element(faulty), Err(StanzaFault::Faulty(None)));
        }
    }

    #[test]
    fn what_is_no_stanza_is_said_to_be_none() {
        assert_eq!(Stanza::from_element(Element::new("query", ns::CLIENT)), Err(StanzaFault::Unsupported));
        assert_eq!(Stanza::from_element(Element::new("iq", "urn:example")), Err(StanzaFault::Unsupported));
    }

    #[test]
    fn a_refused_join_repeats_the_x_and_names_the_room() {
        let join = Element::new("presence", ns::CLIENT).with("to", "r@c/\u{e000}").with_child(Element::new("x", ns::MUC));
        let reply = reply_to(join);
        assert!(
            reply.starts_with("<presence to='TO' from='r@c/\u{e000}' type='error'><x xmlns='http://jabber.org/protocol/muc'/>")
        );
        assert!(reply.contains("<error type='modify' by='r@c'><jid-malformed "), "{reply}");
    }

    #[test]
    fn an_error_comes_from_the_prepared_address() {
        for (to, from) in [("R@C/\u{e000}", "r@c/\u{e000}"), ("R@C/Nick", "r@c/Nick"), ("R@@C/Nick", "R@@C/Nick")] {
            let reply = reply_to(Element::new("presence", ns::CLIENT).with("type", "away").with("to", to));
            assert!(reply.starts_with(&format!("<presence to='TO' from='{from}' type='error'>")), "{reply}");
        }
    }
}
