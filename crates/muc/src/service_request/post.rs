//! The request to post a message, and its reply.

use conclave_xmpp::{BareJid, Element, Stanza, ns};

use super::{NS, ServiceRequest};

/// The error text for a retry that has caught up with its original. The asking node then tries again.
pub const IN_FLIGHT_TEXT: &str = "a message with this id is being committed; retry";

/// A groupchat message for the service to post.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Post {
    /// The text of the message.
    pub body: Option<String>,
    /// A JSON text for programs (XEP-0335).
    pub json: Option<String>,
    /// Without a body, this becomes the room's subject.
    pub subject: Option<String>,
    /// An idempotency key: the room does not broadcast a second message with the same id.
    pub id: Option<String>,
    /// The nick under which the message appears.
    pub nick: Option<String>,
    /// The account under whose reserved nick the message appears.
    pub from: Option<BareJid>,
}

impl Post {
    /// The request. A plain post has the shorter form.
    pub fn into_request(self) -> ServiceRequest {
        let is_plain = self.is_plain();
        match self {
            Post { body: Some(body), id, nick, .. } if is_plain => ServiceRequest::Say { body, id, nick },
            post => ServiceRequest::Post(post),
        }
    }

    /// Whether [`ServiceRequest::Say`] has all fields of the post.
    fn is_plain(&self) -> bool {
        self.json.is_none() && self.subject.is_none() && self.from.is_none()
    }

    /// The child elements of the message.
    pub(crate) fn payloads(&self) -> Vec<Element> {
        let payload = |name, namespace, text: &Option<String>| Some(Element::new(name, namespace).with_text(text.as_deref()?));

        let subject = payload("subject", ns::CLIENT, &self.subject);
        let body = payload("body", ns::CLIENT, &self.body);
        let json = payload("json", ns::JSON, &self.json);
        [subject, body, json].into_iter().flatten().collect()
    }

    pub(super) fn to_element(&self) -> Element {
        Element::new("post", NS)
            .with_some("id", self.id.as_deref())
            .with_some("nick", self.nick.as_deref())
            .with_some("from", self.from.as_ref().map(|account| account.as_str()))
            .with_children(self.payloads())
    }

    /// Reads either form of the request.
    pub(crate) fn read(request: &Element) -> Post {
        let text = |name, namespace| request.child(name, namespace).map(Element::text);
        Post {
            body: if request.name() == "post" { text("body", ns::CLIENT) } else { Some(request.text()) },
            json: text("json", ns::JSON),
            subject: text("subject", ns::CLIENT),
            id: request.attribute("id").map(str::to_owned),
            nick: request.attribute("nick").map(str::to_owned),
            from: request.attribute("from").map(BareJid::from_stored),
        }
    }
}

/// Whether the stanza asks its room to post a message.
pub fn is_post(stanza: &Stanza) -> bool {
    let Stanza::Iq(iq) = stanza else { return false };
    let is_to_room = iq.head.to.as_ref().is_some_and(|to| to.resource().is_none());
    let is_post = |payload: &Element| payload.namespace() == NS && matches!(payload.name(), "say" | "say-as" | "post");
    is_to_room && iq.payload().is_some_and(is_post)
}

/// The payload of the reply to a post.
pub(crate) fn receipt(stanza_id: &str) -> Element {
    Element::new("posted", NS).with("id", stanza_id)
}

/// Reads the stanza id from the reply to a post.
pub fn stanza_id_of(receipt: &Element) -> Option<String> {
    receipt.attribute("id").map(str::to_owned)
}
