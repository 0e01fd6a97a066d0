//! Service discovery at an account (XEP-0030, XEP-0163 §6).

use conclave_xmpp::archive::search_offer;
use conclave_xmpp::result_set::PageAnchor;
use conclave_xmpp::{Element, Feature, StanzaError, ns};

use super::pep::paging::{self, Listed};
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

pub(crate) fn identity(category: &str, kind: &str) -> Element {
    Element::new("identity", ns::DISCO_INFO).with("category", category).with("type", kind)
}

pub(crate) fn feature(var: &str) -> Element {
    Element::new("feature", ns::DISCO_INFO).with("var", var)
}

/// The identities and features of every account.
fn info() -> Element {
    Element::new("query", ns::DISCO_INFO)
        .with_children([identity("account", "registered"), identity("pubsub", "pep")])
        .with_children(FEATURES.iter().flat_map(|of| of.of_account).map(|var| feature(var)))
        .with_child(feature(ns::FULLTEXT))
        .with_children(pep::PUBSUB_FEATURES.iter().map(|name| feature(&format!("{}#{name}", ns::PUBSUB))))
}

/// What an account's own sessions see. `has_push` says whether a push service can be reached.
pub fn own_info(has_push: bool, feature_level: u32) -> Element {
    info()
        .with_children(has_push.then(|| feature(ns::PUSH)))
        .with_child(search_offer())
        .with_child(feature(ns::UNREAD))
        .with_children(Feature::RoomSearches.exists_at(feature_level).then(|| feature(ns::ROOM_SEARCH)))
}

fn get_info(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let Some(node) = query.payload.attribute("node") else {
        // XEP-0030 §8: a stranger must not learn whether the account exists.
        return if query.sees_presence() { query.result(&info()) } else { Err(unavailable()) };
    };

    let disclosed = |error| if query.sees_presence() { error } else { unavailable() };
    let config = pep::readable(&query.data, query.request, node).map_err(disclosed)?;
    query.result(&Element::new("query", ns::DISCO_INFO).with("node", node).with_children([
        identity("pubsub", "leaf"),
        feature(ns::PUBSUB),
        config.to_metadata().to_element(),
    ]))
}

/// Lists the nodes that the requester may read, or the items of one. It never lists sessions.
fn get_items(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let AccountQuery { data, request, .. } = query;
    let item = |name, value: &str| Element::new("item", ns::DISCO_ITEMS).with("jid", request.account.as_str()).with(name, value);
    let is_readable = |node: &str| pep::readable(data, request, node).is_ok();
    let node = query.payload.attribute("node");

    let items: Vec<_> = match node {
        None => {
            let nodes = data.nodes.entries().iter().filter(|(node, _)| is_readable(node));
            nodes.map(|(node, config)| listed(node, titled(item("node", node), &config.title))).collect()
        }
        Some(node) if is_readable(node) => {
            data.items.under(node).iter().map(|((_, id), _)| listed(id, item("name", id))).collect()
        }
        Some(_) => Vec::new(),
    };

    let page = paging::page(&items, query.payload, PageAnchor::Index(0))?;
    let children = page.items.iter().map(|item| item.value.clone()).chain(page.set);
    query.result(&Element::new("query", ns::DISCO_ITEMS).with_some("node", node).with_children(children))
}

fn titled(item: Element, title: &str) -> Element {
    if title.is_empty() { item } else { item.with("name", title) }
}

fn listed(id: &str, item: Element) -> Listed<'_, Element> {
    Listed { id, bytes: item.to_string().len(), value: item }
}
