//! The server's own domain: discovery (XEP-0030), ping (XEP-0199), version (XEP-0092), time (XEP-0202), uptime (XEP-0012).

use conclave_accounts::features::{FEATURES, last_activity};
use conclave_muc::Service;
use conclave_xmpp::{BareJid, Condition, Element, Encoded, Iq, IqKind, Stanza, StanzaError, Timestamp, ns};

use super::{Destination, RoutingContext};

/// Names the software in its caps (XEP-0115 §4).
const CAPS_NODE: &str = "urn:conclave:server";

/// Routes a client's stanza.
pub(super) fn route(stanza: Stanza, context: &RoutingContext) -> Destination {
    match stanza {
        Stanza::Iq(iq) if gives_external_services(&iq, context) => Destination::ExternalServices(iq),
        stanza => Destination::Reply(answer(&stanza, context)),
    }
}

/// Whether `iq` asks for TURN servers, and the site has some. Only its own accounts and components may use them.
pub(super) fn gives_external_services(iq: &Iq, context: &RoutingContext) -> bool {
    let asks = iq.kind == IqKind::Get && iq.payload().is_some_and(|query| query.namespace() == ns::EXTERNAL_SERVICES);
    asks && context.has_account_features && !(context.service)().turn_urls.is_empty()
}

/// The answer to a stanza that is addressed to the server itself. The server answers IQ requests. A message gets an error, and
/// presence gets no answer.
pub(super) fn answer(stanza: &Stanza, context: &RoutingContext) -> Option<Encoded> {
    match stanza {
        Stanza::Iq(iq) if iq.is_request() => match payload(iq, context) {
            Ok(payload) => Some(iq.result(payload.as_ref())),
            Err(condition) => stanza.error_reply(&StanzaError::new(condition)),
        },
        Stanza::Message(_) => stanza.error_reply(&StanzaError::new(Condition::ServiceUnavailable)),
        Stanza::Iq(_) | Stanza::Presence(_) => None,
    }
}

fn payload(iq: &Iq, context: &RoutingContext) -> Result<Option<Element>, Condition> {
    let query = iq.payload().ok_or(Condition::BadRequest)?;
    let info = || info(&(context.service)(), context.has_account_features);
    let is_caps_node = |node: &str| node == format!("{CAPS_NODE}#{}", conclave_xmpp::caps::hash(&info()));
    match (iq.kind, query.name(), query.namespace()) {
        (IqKind::Get, "query", ns::DISCO_INFO) if query.attribute("node").is_none_or(is_caps_node) => {
            Ok(Some(info().with_some("node", query.attribute("node"))))
        }
        (IqKind::Get, "query", ns::DISCO_INFO | ns::DISCO_ITEMS) if query.attribute("node").is_some() => {
            Err(Condition::ItemNotFound)
        }
        (IqKind::Get, "query", ns::LAST) if context.has_account_features => Ok(Some(last_activity::result((context.uptime)()))),
        (IqKind::Get, "query", ns::DISCO_ITEMS) => {
            Ok(Some(items(context.service_domain, &(context.components)()).with_children(super::uploads::item(context))))
        }
        (IqKind::Get, "ping", ns::PING) => Ok(None),
        // RFC 3921 §3 addresses this request to the domain. Binding has already established the session.
        (IqKind::Set, "session", ns::SESSION) => Ok(None),
        (IqKind::Get, "query", ns::VERSION) => Ok(Some(version())),
        (IqKind::Get, "time", ns::TIME) => Ok(Some(time((context.now)()))),
        _ => Err(Condition::ServiceUnavailable),
    }
}

/// The server's caps for the stream features.
pub fn caps(service: &Service) -> Element {
    let hash = conclave_xmpp::caps::hash(&info(service, true));
    Element::new("c", ns::CAPS).with("hash", "sha-1").with("node", CAPS_NODE).with("ver", &hash)
}

fn info(service: &Service, has_account_features: bool) -> Element {
    let identity =
        Element::new("identity", ns::DISCO_INFO).with("category", "server").with("type", "im").with("name", "Conclave");
    let of_accounts: Vec<&str> = match has_account_features {
        true => FEATURES.iter().flat_map(|feature| feature.of_domain).copied().chain([ns::CAPS, ns::REGISTER]).collect(),
        false => vec![ns::VCARD],
    };
    let features = [ns::DISCO_INFO, ns::DISCO_ITEMS, ns::PING, ns::VERSION, ns::TIME].into_iter().chain(of_accounts);
    let features = features.chain([ns::REPORTING_OLD, ns::REPORTING].into_iter().filter(|_| has_account_features));
    let feature = |var| Element::new("feature", ns::DISCO_INFO).with("var", var);
    Element::new("query", ns::DISCO_INFO)
        .with_child(identity)
        .with_children(features.map(feature))
        .with_children((has_account_features && !service.turn_urls.is_empty()).then(|| feature(ns::EXTERNAL_SERVICES)))
        .with_children(has_account_features.then(|| feature(ns::COMMANDS)))
        .with_children(service.contacts.to_element())
}

fn items(service_domain: &BareJid, components: &[BareJid]) -> Element {
    let item = |jid: &BareJid| Element::new("item", ns::DISCO_ITEMS).with("jid", jid.as_str());
    Element::new("query", ns::DISCO_ITEMS)
        .with_child(item(service_domain).with("name", "Rooms"))
        .with_children(components.iter().map(item))
}

fn version() -> Element {
    let text = |name, text| Element::new(name, ns::VERSION).with_text(text);
    Element::new("query", ns::VERSION).with_child(text("name", "Conclave")).with_child(text("version", env!("CARGO_PKG_VERSION")))
}

fn time(now: Timestamp) -> Element {
    let text = |name, text| Element::new(name, ns::TIME).with_text(text);
    Element::new("time", ns::TIME).with_child(text("tzo", "+00:00")).with_child(text("utc", &now.to_string()))
}
