//! Routes the stanzas to `upload.<domain>` (XEP-0363).

use conclave_xmpp::{Condition, Element, FullJid, IqKind, Jid, Stanza, StanzaError, ns, upload};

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
    let refusal = |condition| Destination::Reply(stanza.error_reply(&StanzaError::new(condition)));
    let iq = match &stanza {
        Stanza::Iq(iq) if iq.is_request() => iq,
        Stanza::Message(_) => return refusal(Condition::ServiceUnavailable),
        _ => return Destination::Reply(None),
    };
    let result = |payload| Destination::Reply(Some(iq.result(Some(&payload))));
    let is_get_to_domain = iq.kind == IqKind::Get && iq.head.to.as_ref().is_some_and(|to| to.as_str() == to.domain());
    match iq.payload().filter(|_| is_get_to_domain).map(|query| (query.name(), query.namespace(), query.attribute("node"))) {
        Some(("request", upload::NAMESPACE, _)) => Destination::Accounts(sender.to_bare(), stanza),
        Some(("query", ns::DISCO_INFO, None)) => result((context.service)().uploads.info()),
        Some(("query", ns::DISCO_ITEMS, None)) => result(Element::new("query", ns::DISCO_ITEMS)),
        Some(("query", ns::DISCO_INFO | ns::DISCO_ITEMS, Some(_))) => refusal(Condition::ItemNotFound),
        _ => refusal(Condition::ServiceUnavailable),
    }
}
