//! A message as an application's backend sees it: in the API, in events and in questions.
//!
//! A word filter must see all text. So a payload stays in `xml` unless a field holds all of it.

use conclave_xmpp::content::{Classified, ContentKind, classify};
use conclave_xmpp::{BareJid, Element, Fragment, Nick, Timestamp, ns, stanza_text};

use crate::archive::ArchivedMessage;

/// An archived or a proposed message, with its common payloads as fields.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct MessageView {
    /// The stanza id; `None` for a proposed message.
    pub id: Option<String>,
    /// The `id` attribute that the sender gave the message.
    pub client_id: Option<String>,
    /// When the room accepted the message, or received the proposed one.
    pub time: Timestamp,
    /// The sender's nick; `None` if the room itself sent the message.
    pub nick: Option<Nick>,
    /// The sender's account; `None` for the room itself, and after a retraction.
    pub jid: Option<BareJid>,
    /// The sender's occupant id (XEP-0421).
    pub occupant_id: Option<String>,
    /// What the message is for.
    pub content_kind: ContentKind,
    /// The id of the message that it refers to, as the sender wrote it.
    pub target: Option<String>,
    /// The text of the first body.
    pub body: Option<String>,
    /// The text of the first subject.
    pub subject: Option<String>,
    /// The text of the first JSON container (XEP-0335). It need not be valid JSON.
    pub json: Option<String>,
    /// The `client_id` of the message that this one corrects (XEP-0308).
    pub replaces: Option<String>,
    /// Whether only the message's tombstone remains.
    pub retracted: bool,
    /// All other payloads.
    pub xml: Fragment,
}

impl MessageView {
    /// The view of a message of the archive.
    pub fn archived(archived: &ArchivedMessage) -> MessageView {
        let message = &archived.message;
        MessageView {
            id: Some(message.stanza_id.to_string()),
            client_id: message.id.as_deref().map(str::to_owned),
            time: message.time,
            nick: message.nick.clone(),
            jid: archived.sender.as_ref().map(|sender| sender.jid.clone()),
            occupant_id: message.occupant_id.as_deref().map(str::to_owned),
            retracted: is_tombstone(&message.content),
            ..MessageView::of_content(&message.content)
        }
    }

    /// A view with only the fields that come from the payloads. For a proposed message, the caller adds the sender and the time.
    pub fn of_content(content: &Fragment) -> MessageView {
        let Ok(mut payloads) = stanza_text::elements(content.as_str().as_bytes()) else {
            return MessageView { xml: content.clone(), ..MessageView::default() };
        };

        let Classified { kind: content_kind, target } = classify(&payloads);
        let target = target.map(str::to_owned);

        let body = take_text(&mut payloads, "body", ns::CLIENT);
        let subject = take_text(&mut payloads, "subject", ns::CLIENT);
        let json = take_text(&mut payloads, "json", ns::JSON);
        let replaces = take_replaced_id(&mut payloads);
        MessageView {
            content_kind,
            target,
            body,
            subject,
            json,
            replaces,
            xml: Fragment::of(&payloads),
            ..MessageView::default()
        }
    }
}

/// Whether this content of an archived message says that the message was retracted. An unreadable tombstone is empty.
pub(crate) fn is_tombstone(content: &Fragment) -> bool {
    content.is_empty() || content.start_tag("retracted", ns::RETRACT).is_some()
}

/// Returns the text of the first such payload. Removes the payload if it has nothing else.
fn take_text(payloads: &mut Vec<Element>, name: &str, namespace: &str) -> Option<String> {
    let place = payloads.iter().position(|payload| payload.is(name, namespace))?;
    let payload = &payloads[place];
    let text = payload.text();

    if payload.attributes().is_empty() && payload.children().next().is_none() {
        payloads.remove(place);
    }
    Some(text)
}

/// Returns the id in the first `<replace/>`. Removes the payload if it has nothing else.
fn take_replaced_id(payloads: &mut Vec<Element>) -> Option<String> {
    let place = payloads.iter().position(|payload| payload.is("replace", ns::CORRECT))?;
    let payload = &payloads[place];
    let id = payload.attribute("id")?.to_owned();

    if payload.attributes().len() == 1 && payload.nodes().is_empty() {
        payloads.remove(place);
    }
    Some(id)
}
