//! Replies that another server sends in the name of an occupant. That server does not know that the room hides the occupant's
//! JID, so the room removes what could name it.

use conclave_xmpp::{Element, Session, StanzaError, ns};

use crate::request::Context;
use crate::room::Room;

/// A payload of an IQ reply or an error from `sender`, as the room relays it.
pub(crate) fn relayed(room: &Room, payload: &Element, sender: &Session, context: &Context) -> Element {
    let shows_jids = room.existing.as_deref().is_some_and(|existing| existing.config.non_anonymous);
    if shows_jids || !context.service.domains.is_remote(&sender.jid) {
        return payload.clone();
    }
    let empty = Element::new(payload.name(), payload.namespace());
    match (payload.name(), payload.namespace()) {
        ("error", ns::CLIENT) => {
            let condition = Element::new(StanzaError::condition_of(payload).as_str(), ns::STANZA_ERRORS);
            empty.with_some("type", payload.attribute("type")).with_child(condition)
        }
        (_, ns::VCARD) => {
            empty.with_children(payload.children().filter(|part| matches!(part.name(), "FN" | "NICKNAME" | "PHOTO")).cloned())
        }
        _ => without_pubsub_jids(payload),
    }
}

fn without_pubsub_jids(element: &Element) -> Element {
    if element.namespace() != ns::PUBSUB {
        return element.clone();
    }
    let mut copy = Element::new(element.name(), ns::PUBSUB);
    element.attributes().iter().for_each(|attribute| copy.push_attribute(attribute.clone()));
    copy.remove("publisher");
    copy.remove("jid");
    copy.with_children(element.children().map(without_pubsub_jids))
}
