//! Answers a session's IQs to its own account (RFC 6120 §10.3).

use conclave_xmpp::{Condition, Element, Iq, IqKind, Presence, PresenceKind, StanzaError, ns};

use crate::features::discovery::{feature, identity};
use crate::features::roster;

/// Answers a session's IQ to its own account. A guest also gets an empty roster here.
pub fn own(iq: &Iq) -> Result<Option<Element>, StanzaError> {
    let query = iq.payload().ok_or_else(|| StanzaError::new(Condition::BadRequest))?;
    match (iq.kind, query.name(), query.namespace()) {
        (IqKind::Get, "query", ns::ROSTER) => Ok(Some(Element::new("query", ns::ROSTER).with("ver", roster::FIRST_VERSION))),
        (IqKind::Get, "query", ns::DISCO_INFO) if query.attribute("node").is_none() => Ok(Some(info("registered"))),
        (IqKind::Get, "query", ns::DISCO_ITEMS) if query.attribute("node").is_none() => {
            Ok(Some(Element::new("query", ns::DISCO_ITEMS)))
        }
        (IqKind::Get, "ping", ns::PING) => Ok(None),
        // Clients that follow RFC 3921 §3 ask for a session after they bind a resource. Binding has already established the
        // session.
        (IqKind::Set, "session", ns::SESSION) => Ok(None),
        _ => Err(StanzaError::new(Condition::ServiceUnavailable)),
    }
}

/// The disco#info of an account without features. `kind` is the type of its identity.
pub fn info(kind: &str) -> Element {
    let features = [ns::DISCO_INFO, ns::DISCO_ITEMS, ns::PING];
    Element::new("query", ns::DISCO_INFO).with_child(identity("account", kind)).with_children(features.map(feature))
}

/// Reads the session's new priority from a presence without `to`. Returns `Some(Some(priority))` for an available presence,
/// `Some(None)` for an unavailable one, and `None` for any other type.
pub fn priority(presence: &Presence) -> Option<Option<i8>> {
    match presence.kind {
        PresenceKind::Available => {
            let priority = presence.payloads.iter().find(|payload| payload.is("priority", ns::CLIENT));
            Some(Some(priority.and_then(|priority| priority.text().trim().parse().ok()).unwrap_or(0)))
        }
        PresenceKind::Unavailable => Some(None),
        _ => None,
    }
}
