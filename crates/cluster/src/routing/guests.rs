//! A guest (XEP-0175) may use rooms and discovery. The list here names what is allowed, so a new feature is closed to guests.

use conclave_accounts::own;
use conclave_xmpp::{Condition, Element, FullJid, IqKind, Jid, Stanza, StanzaError, ns};

use super::{Destination, RoutingContext};

/// The reply to a stanza of a guest; `None` if the stanza is routed like that of any session.
pub(super) fn intercept(sender: &FullJid, stanza: &Stanza, context: &RoutingContext) -> Option<Destination> {
    let to = stanza.head().to.as_ref();
    let is_for_rooms = |to: &Jid| to.domain() == context.service_domain.domain();
    if !sender.has_guest_name() || to.is_some_and(is_for_rooms) || !(context.service)().is_guest(sender) {
        return None;
    }
    let is_for_itself = to.is_none_or(|to| sender.to_bare() == *to);
    let is_allowed = match stanza {
        Stanza::Iq(iq) if is_for_itself && iq.kind == IqKind::Get && iq.payload().is_some_and(asks_for_identity) => {
            return Some(Destination::Reply(Some(iq.result(Some(&own::info("anonymous"))))));
        }
        Stanza::Iq(iq) if is_for_itself => own::own(iq).is_ok(),
        Stanza::Iq(iq) => to.is_some_and(|to| context.domain == to) && iq.payload().is_some_and(is_public),
        Stanza::Presence(_) => to.is_none(),
        Stanza::Message(_) => false,
    };
    let refusal = StanzaError::new(Condition::NotAllowed).text("a guest may only use rooms; log in with an account");
    (!is_allowed).then(|| Destination::Reply(stanza.error_reply(&refusal)))
}

fn asks_for_identity(query: &Element) -> bool {
    query.is("query", ns::DISCO_INFO) && query.attribute("node").is_none()
}

fn is_public(query: &Element) -> bool {
    matches!(query.namespace(), ns::DISCO_INFO | ns::DISCO_ITEMS | ns::PING | ns::SESSION | ns::VERSION | ns::TIME)
}
