//! Validates an element from a client's stream, and converts it to a stanza or to an error reply.

use std::borrow::Cow;

use compact_str::CompactString;

use super::{Head, ID_BYTES_MAX, Iq, IqKind, LANG_BYTES_MAX, Message, MessageKind, Presence, PresenceKind, Stanza, error_stanza};
use crate::element::Element;
use crate::encoded::{Encoded, StanzaName};
use crate::jid::Jid;
use crate::limit::Limit;
use crate::ns;
use crate::stanza_error::{Condition, StanzaError};

/// The length limit of `to`: three JID parts of up to 1,023 bytes each (RFC 7622 §3.1), plus separators. It applies before
/// normalisation, because rooms and error replies echo the original text.
const TO: Limit = Limit::bytes("to", 3071);

/// A client's stanza may be at most `GROWTH_MAX` times the stanza size limit after the server serializes it. Logs and queues
/// store the serialized form. Without a limit, escapes and expanded namespaces could inflate a stanza more than twentyfold.
const GROWTH_MAX: usize = 2;

/// A top-level element that is not a valid stanza.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StanzaFault {
    /// The element is not a stanza. The stream ends with `unsupported-stanza-type` (RFC 6120 §4.9.3.24).
    Unsupported,
    /// The stanza is invalid. Holds the error reply for the sender. An error stanza or an IQ result must not be answered, and
    /// gets `None`.
    Faulty(Option<Encoded>),
}

impl StanzaFault {
    /// Refuses `element` with `error`.
    pub(crate) fn of(element: &Element, error: StanzaError) -> StanzaFault {
        stanza_name(element).map_or(StanzaFault::Unsupported, |name| StanzaFault::Faulty(faulty_reply(name, element, error)))
    }
}

impl Stanza {
    /// Whether the element has the name and the namespace of a stanza.
    pub(crate) fn is_named(element: &Element) -> bool {
        stanza_name(element).is_some()
    }

    /// Validates an element, and converts it to a stanza.
    pub fn from_element(element: Element) -> Result<Stanza, StanzaFault> {
        let Some(name) = stanza_name(&element) else {
            return Err(StanzaFault::Unsupported);
        };
        match Stanza::read(name, &element) {
            Ok(build) => Ok(build.with_payloads(element.into_children().collect())),
            Err(error) => Err(StanzaFault::Faulty(faulty_reply(name, &element, error))),
        }
    }

    /// Validates a client's element and converts it to a stanza. Unlike `from_element`, this also limits the length of `to` and
    /// the serialized size. Stored stanzas are not limited in this way, because older versions have accepted longer ones.
    pub(crate) fn from_client(element: Element, stanza_bytes_max: usize) -> Result<Stanza, StanzaFault> {
        let name = stanza_name(&element).ok_or(StanzaFault::Unsupported)?;
        let written = Limit::xml_bytes("a stanza with its escapes and namespaces", stanza_bytes_max.saturating_mul(GROWTH_MAX));
        let read = match (TO.check(element.attribute("to").unwrap_or_default()), written.check_len(element.to_string().len())) {
            (Ok(()), Ok(())) => Stanza::read(name, &element),
            (Err(long), _) => Err(long.to_error(Condition::JidMalformed)),
            (_, Err(long)) => Err(long.to_error(Condition::PolicyViolation)),
        };

        match read {
            Ok(stanza) => Ok(stanza.with_payloads(element.into_children().collect())),
            Err(error) => Stanza::refuse(&element, error),
        }
    }

    /// Refuses `element` with `error`. A reply goes on to its receiver as its [`Stanza::substitute`].
    pub(crate) fn refuse(element: &Element, error: StanzaError) -> Result<Stanza, StanzaFault> {
        let substitute = Stanza::substitute_for(element, error.text.as_deref().unwrap_or_default());
        let has_short_to = TO.check(element.attribute("to").unwrap_or_default()).is_ok();
        substitute.filter(|_| has_short_to).ok_or_else(|| StanzaFault::of(element, error))
    }

    fn read(name: StanzaName, element: &Element) -> Result<Stanza, StanzaError> {
        let to = read_jid(element, "to")?;
        let is_rewritten =
            |text: &&str| text.split_once('/').map(|(_, resource)| resource) != to.as_ref().and_then(Jid::resource);
        let head = Head {
            to_written: element.attribute("to").filter(is_rewritten).map(Into::into),
            to: to.clone(),
            from: read_jid(element, "from")?,
            id: bounded("id", element.attribute("id"), ID_BYTES_MAX)?,
            lang: bounded("xml:lang", element.lang(), LANG_BYTES_MAX)?,
        };
        let kind = element.attribute("type");
        Ok(match name {
            StanzaName::Message => Stanza::Message(Message { head, kind: message_kind(kind), payloads: Vec::new() }),
            StanzaName::Presence => Stanza::Presence(Presence { head, kind: presence_kind(kind)?, payloads: Vec::new() }),
            StanzaName::Iq => Stanza::Iq(Iq { kind: iq_kind(kind, &head, element)?, head, payloads: Vec::new() }),
        })
    }

    fn with_payloads(mut self, elements: Vec<Element>) -> Stanza {
        match &mut self {
            Stanza::Message(Message { payloads, .. })
            | Stanza::Presence(Presence { payloads, .. })
            | Stanza::Iq(Iq { payloads, .. }) => *payloads = elements,
        }
        self
    }
}

fn stanza_name(element: &Element) -> Option<StanzaName> {
    if element.namespace() != ns::CLIENT {
        return None;
    }
    match element.name() {
        "message" => Some(StanzaName::Message),
        "presence" => Some(StanzaName::Presence),
        "iq" => Some(StanzaName::Iq),
        _ => None,
    }
}

fn read_jid(element: &Element, attribute: &str) -> Result<Option<Jid>, StanzaError> {
    let malformed = |e: crate::JidError| StanzaError::new(Condition::JidMalformed).text(format!("{attribute}: {e}"));
    element.attribute(attribute).map(Jid::parse_lenient).transpose().map_err(malformed)
}

fn bounded(name: &'static str, value: Option<&str>, max: usize) -> Result<Option<CompactString>, StanzaError> {
    Limit::bytes(name, max).check(value.unwrap_or_default()).map_err(|long| long.to_error(Condition::BadRequest))?;
    Ok(value.map(Into::into))
}

fn message_kind(kind: Option<&str>) -> MessageKind {
    match kind {
        Some("chat") => MessageKind::Chat,
        Some("groupchat") => MessageKind::Groupchat,
        Some("headline") => MessageKind::Headline,
        Some("error") => MessageKind::Error,
        _ => MessageKind::Normal,
    }
}

fn presence_kind(kind: Option<&str>) -> Result<PresenceKind, StanzaError> {
    Ok(match kind {
        None => PresenceKind::Available,
        Some("unavailable") => PresenceKind::Unavailable,
        Some("probe") => PresenceKind::Probe,
        Some("subscribe") => PresenceKind::Subscribe,
        Some("subscribed") => PresenceKind::Subscribed,
        Some("unsubscribe") => PresenceKind::Unsubscribe,
        Some("unsubscribed") => PresenceKind::Unsubscribed,
        Some("error") => PresenceKind::Error,
        Some(other) => return Err(bad_request(format!("unknown presence type \"{other}\""))),
    })
}

fn iq_kind(kind: Option<&str>, head: &Head, element: &Element) -> Result<IqKind, StanzaError> {
    if head.id.is_none() {
        return Err(bad_request("an IQ needs an id"));
    }
    let kind = match kind {
        Some("get") => IqKind::Get,
        Some("set") => IqKind::Set,
        Some("result") => IqKind::Result,
        Some("error") => IqKind::Error,
        _ => return Err(bad_request("an IQ must be of type get, set, result or error")),
    };
    match kind {
        IqKind::Get | IqKind::Set if element.children().count() != 1 => {
            Err(bad_request("an IQ request must have exactly one child element"))
        }
        _ => Ok(kind),
    }
}

fn bad_request(text: impl Into<String>) -> StanzaError {
    StanzaError::new(Condition::BadRequest).text(text)
}

fn faulty_reply(name: StanzaName, element: &Element, error: StanzaError) -> Option<Encoded> {
    let kind = element.attribute("type");
    if kind == Some("error") || (name == StanzaName::Iq && kind == Some("result")) {
        return None;
    }
    let children: Vec<Element> = element.children().cloned().collect();
    // The error reply comes from the stanza's `to`. If `to` is too long, drop its resource, so that the client still sees which
    // room the error is about.
    let to = element
        .attribute("to")
        .into_iter()
        .flat_map(|to| [to, to.split('/').next().unwrap_or(to)])
        .find(|to| TO.check(to).is_ok());
    let bare = to.and_then(|to| Jid::parse_lenient(to.split('/').next().unwrap_or(to)).ok());
    let error = match &bare {
        Some(bare) => error.by(bare.as_str()),
        None => error,
    };
    let id = element.attribute("id").filter(|id| id.len() <= ID_BYTES_MAX);
    let from = to.map(|to| as_far_as_prepared(to, bare.as_ref()));
    Some(error_stanza(name, from.as_deref(), id, &children, &error))
}

/// Normalises as much as possible of an invalid stanza's `to`, and leaves the rest as the client wrote it.
fn as_far_as_prepared<'a>(written: &'a str, bare: Option<&Jid>) -> Cow<'a, str> {
    match (Jid::parse_lenient(written), bare, written.split_once('/')) {
        (Ok(whole), ..) => whole.as_str().to_owned().into(),
        (Err(_), Some(bare), Some((_, resource))) => format!("{bare}/{resource}").into(),
        _ => written.into(),
    }
}
