//! Routes the stanzas to `upload.<domain>` (XEP-0363).

use conclave_xmpp::{Condition, Element, Encoded, FullJid, Iq, IqKind, Jid, Stanza, StanzaError, ns, upload};

use super::{Destination, RoutingContext};

/// Whether `to` is at the upload service, and the service runs.
pub(super) fn serves(to: &Jid, context: &RoutingContext) -> bool {
    upload::is_service_of(context.domain, to) && is_offered(context)
}

/// The service as an item of the domain.
pub(super) fn item(context: &RoutingContext) -> Option<Element> {
    let address = is_offered(context).then(|| format!("{}{}", upload::PREFIX, context.domain))?;
    Some(Element::new("item", ns::DISCO_ITEMS).with("jid", &address).with("name", "Files"))
}

fn is_offered(context: &RoutingContext) -> bool {
    context.has_account_features && (context.service)().uploads.url.is_some()
}

/// The home of the sender's account gives the slots.
pub(super) fn route(sender: &FullJid, stanza: Stanza, context: &RoutingContext) -> Destination {
    if asks_for_slot(&stanza) {
        Destination::Accounts(sender.to_bare(), stanza)
    } else {
        Destination::Reply(answer(&stanza, context))
    }
}

pub(super) fn asks_for_slot(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Iq(iq) if query(iq).is_some_and(|query| query.is("request", upload::NAMESPACE)))
}

/// The answer to anything but a request for a slot.
pub(super) fn answer(stanza: &Stanza, context: &RoutingContext) -> Option<Encoded> {
    let refusal = |condition| stanza.error_reply(&StanzaError::new(condition));
    let iq = match stanza {
        Stanza::Iq(iq) => iq,
        Stanza::Message(_) => return refusal(Condition::ServiceUnavailable),
        Stanza::Presence(_) => return None,
    };

    let result = |payload| Some(iq.result(Some(&payload)));
    match query(iq).map(|query| (query.name(), query.namespace(), query.attribute("node"))) {
        Some(("query", ns::DISCO_INFO, None)) => result((context.service)().uploads.info()),
        Some(("query", ns::DISCO_ITEMS, None)) => result(Element::new("query", ns::DISCO_ITEMS)),
        Some(("query", ns::DISCO_INFO | ns::DISCO_ITEMS, Some(_))) => refusal(Condition::ItemNotFound),
        _ => refusal(Condition::ServiceUnavailable),
    }
}

/// The payload of a `get` to the service itself.
fn query(iq: &Iq) -> Option<&Element> {
    let is_to_domain = iq.head.to.as_ref().is_some_and(|to| to.as_str() == to.domain());
    iq.payload().filter(|_| iq.kind == IqKind::Get && is_to_domain)
}
