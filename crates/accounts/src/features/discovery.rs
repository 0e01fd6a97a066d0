//! Service discovery at an account (XEP-0030, XEP-0163 §6).

use conclave_xmpp::{Element, StanzaError, ns};

use super::{AccountFeature, FEATURES, pep, unavailable};
use crate::QueryOutcome;
use crate::query::AccountQuery;

pub(super) const INFO: AccountFeature = AccountFeature {
    of_account: &[ns::DISCO_INFO, ns::PING],
    is_public: true,
    get: Some(get_info),
    ..AccountFeature::new(ns::DISCO_INFO)
};
pub(super) const ITEMS: AccountFeature = AccountFeature {
    of_account: &[ns::DISCO_ITEMS],
    is_public: true,
    get: Some(get_items),
    ..AccountFeature::new(ns::DISCO_ITEMS)
};

fn identity(category: &str, kind: &str) -> Element {
    Element::new("identity", ns::DISCO_INFO).with("category", category).with("type", kind)
}

fn feature(var: &str) -> Element {
    Element::new("feature", ns::DISCO_INFO).with("var", var)
}

/// The identities and features of every account.
fn info() -> Element {
    Element::new("query", ns::DISCO_INFO)
        .with_children([identity("account", "registered"), identity("pubsub", "pep")])
        .with_children(FEATURES.iter().flat_map(|of| of.of_account).map(|var| feature(var)))
        .with_children(pep::PUBSUB_FEATURES.iter().map(|name| feature(&format!("{}#{name}", ns::PUBSUB))))
}

/// What an account's own sessions see. `has_push` says whether a push service can be reached.
pub fn own_info(has_push: bool) -> Element {
    info().with_children(has_push.then(|| feature(ns::PUSH)))
}

fn get_info(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let Some(node) = query.payload.attribute("node") else {
        // XEP-0030 §8: a stranger must not learn whether the account exists.
        return if query.sees_presence() { query.result(&info()) } else { Err(unavailable()) };
    };
    pep::readable(&query.data, query.request, node)?;
    query.result(
        &Element::new("query", ns::DISCO_INFO)
            .with("node", node)
            .with_children([identity("pubsub", "leaf"), feature(ns::PUBSUB)]),
    )
}

/// Lists the nodes that the requester may read, or the items of one. It never lists sessions.
fn get_items(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let AccountQuery { data, request, .. } = query;
    let item = |name, value: &str| Element::new("item", ns::DISCO_ITEMS).with("jid", request.account.as_str()).with(name, value);
    let is_readable = |node: &str| pep::readable(data, request, node).is_ok();
    let node = query.payload.attribute("node");
    let items: Vec<Element> = match node {
        None => data.nodes.entries().iter().filter(|(node, _)| is_readable(node)).map(|(node, _)| item("node", node)).collect(),
        Some(node) if is_readable(node) => data.items.under(node).iter().map(|((_, id), _)| item("name", id)).collect(),
        Some(_) => Vec::new(),
    };
    query.result(&Element::new("query", ns::DISCO_ITEMS).with_some("node", node).with_children(items))
}
