//! The personal eventing protocol (XEP-0163): each account is a publish-subscribe service (XEP-0060) with one publisher. This file
//! has the items and who may read them. Section numbers are those of XEP-0060.

mod config;
pub(crate) mod events;
mod expiry;
mod forms;
pub(super) mod nodes;
mod options;
pub(super) mod paging;
pub(super) mod publishing;
pub(crate) mod subscribers;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::element::escaped_len;
use conclave_xmpp::result_set::PageAnchor;
use conclave_xmpp::{Condition, Element, Fragment, Limit, StanzaError, Timestamp, ns};

use super::{AccountFeature, bad_request, bookmarks, check_name, check_owner};
use crate::query::AccountQuery;
use crate::{AccountData, AccountIq, Decision, QueryOutcome, Serial};
pub use config::{Access, LastItem, NodeConfig};
use paging::Listed;

pub(super) const FEATURE: AccountFeature = AccountFeature {
    of_account: &[ns::PUBSUB, "urn:xmpp:bookmarks:1#compat-pep"],
    is_public: true,
    get: Some(get),
    set: Some(set),
    ..AccountFeature::new(ns::PUBSUB)
};
pub(super) const OWNER: AccountFeature =
    AccountFeature { get: Some(nodes::get), set: Some(nodes::set), ..AccountFeature::new(ns::PUBSUB_OWNER) };

/// The features of §10 that an account announces. Monal turns PEP off if one that it needs is missing.
pub(super) const PUBSUB_FEATURES: &[&str] = &[
    "access-open",
    "access-presence",
    "access-whitelist",
    "auto-create",
    "auto-subscribe",
    "config-node",
    "config-node-max",
    "create-and-configure",
    "create-nodes",
    "delete-items",
    "delete-nodes",
    "filtered-notifications",
    "item-ids",
    "last-published",
    "meta-data",
    "multi-items",
    "persistent-items",
    "presence-notifications",
    "presence-subscribe",
    "publish",
    "publish-options",
    "purge-nodes",
    "retract-items",
    "retrieve-default",
    "retrieve-items",
    "rsm",
    "subscribe",
    "access-roster",
];

/// Node names are namespaces, sometimes with a device id or a fingerprint.
const NODE_NAME: Limit = Limit::xml_bytes("the name of a node", 256);
/// The bytes that an item takes besides its strings: its tags in a result, or its structure in memory.
const ITEM_BYTES: usize = 128;

/// A published item.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Item {
    /// Orders the items of a node, and names the value of a large one.
    pub serial: Serial,
    /// When the item was published.
    pub time: Timestamp,
    /// The item's content.
    pub payload: Payload,
}

/// The content of an item.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Payload {
    /// A small payload, as XML.
    Inline(Fragment),
    /// A large payload, which is a record of its own in the state store.
    Value {
        /// Its size as XML.
        bytes: u32,
    },
}

impl Item {
    pub(super) fn inline(&self) -> Option<&Fragment> {
        if let Payload::Inline(payload) = &self.payload { Some(payload) } else { None }
    }

    /// The bytes that the item counts towards limits.
    pub fn bytes(&self, id: &str) -> usize {
        ITEM_BYTES
            + escaped_len(id)
            + match &self.payload {
                Payload::Inline(payload) => payload.as_str().len(),
                Payload::Value { bytes } => *bytes as usize,
            }
    }
}

impl AccountData {
    /// The ids and items of a node, the newest first.
    pub fn newest_items(&self, node: &str) -> Vec<(&Arc<str>, &Item)> {
        let mut items: Vec<_> = self.items.under(node).iter().map(|((_, id), item)| (id, item)).collect();
        items.sort_unstable_by_key(|(_, item)| Reverse(item.serial));
        items
    }

    pub(super) fn item(&self, node: &str, id: &str) -> Option<&Item> {
        self.items.get(&(node.into(), id.into()))
    }

    pub(crate) fn trim(&mut self, node: &str, kept: u32) {
        if let Some(last_gone) = self.newest_items(node).get(kept as usize).map(|(_, item)| item.serial) {
            self.items.retain(|(other, _), item| **other != *node || item.serial > last_gone);
        }
    }
}

/// An error with a condition of §14.3.
pub(super) fn error(condition: Condition, detail: &str, text: impl Into<String>) -> StanzaError {
    StanzaError::new(condition).detail(Element::new(detail, ns::PUBSUB_ERRORS)).text(text)
}

/// Profanity publishes its first OMEMO device list only if this error has the legacy code (XEP-0086).
pub(super) fn no_node(node: &str) -> StanzaError {
    StanzaError { code: Some(404), ..StanzaError::new(Condition::ItemNotFound).text(format!("there is no node {node:?}")) }
}

fn unsupported(operation: &Element) -> StanzaError {
    let feature = match (operation.name(), operation.namespace()) {
        ("affiliations", ns::PUBSUB) => "retrieve-affiliations",
        ("affiliations", _) => "modify-affiliations",
        ("subscriptions", ns::PUBSUB) => "retrieve-subscriptions",
        ("subscriptions", _) => "manage-subscriptions",
        ("options" | "default", ns::PUBSUB) => "subscription-options",
        (name, _) => return bad_request(format!("<{name}/> is not a publish-subscribe request of this type")),
    };
    StanzaError::new(Condition::FeatureNotImplemented)
        .detail(Element::new("unsupported", ns::PUBSUB_ERRORS).with("feature", feature))
}

pub(super) fn check_node_name(node: &str) -> Result<(), StanzaError> {
    if node.is_empty() || node.contains(char::is_control) {
        return Err(error(Condition::BadRequest, "nodeid-required", "the request must name a node, without control characters"));
    }
    Ok(NODE_NAME.check(node)?)
}

fn node_of(operation: &Element) -> Result<&str, StanzaError> {
    let node = operation.attribute("node").unwrap_or_default();
    check_node_name(node).map(|()| node)
}

/// The child of `<pubsub/>` that says what to do. Its options may precede it.
fn operation(pubsub: &Element) -> Result<&Element, StanzaError> {
    check_name(pubsub, "pubsub")?;
    let children = pubsub.children().filter(|child| child.namespace() == pubsub.namespace());
    let operation = children.min_by_key(|child| matches!(child.name(), "publish-options" | "configure" | "options"));
    operation.ok_or_else(|| bad_request("<pubsub/> must contain a request"))
}

/// The configuration of a node, if the requester may read it (§6.5.9). A private node is closed even if it does not exist.
pub(super) fn readable(data: &AccountData, request: &AccountIq, node: &str) -> Result<NodeConfig, StanzaError> {
    let hidden = (config::is_private(node) && !request.is_from_owner()).then(|| NodeConfig::of(node));
    let config = hidden.or(data.nodes.get(node).cloned()).ok_or_else(|| no_node(node))?;
    match config.access {
        _ if request.is_from_owner() || config.admits(data.contact(&request.sender.to_bare())) => Ok(config),
        Access::Roster => Err(error(Condition::NotAuthorized, "not-in-roster-group", "only some contacts may read this node")),
        Access::Whitelist => Err(error(Condition::NotAllowed, "closed-node", "only the account itself may read this node")),
        _ => Err(error(Condition::NotAuthorized, "presence-subscription-required", "only contacts may read this node")),
    }
}

/// Writes `<items/>` in the namespace of its parent. An empty payload makes an item with only its id.
pub fn write_items<'a>(
    out: &mut String,
    node: &str,
    publisher: Option<&str>,
    items: impl IntoIterator<Item = (&'a str, Fragment)>,
) {
    Element::new("items", "").with("node", node).write_start(out, "");
    for (id, payload) in items {
        Element::new("item", "").with("id", id).with_some("publisher", publisher).write_start(out, "");
        out.push_str(payload.as_str());
        out.push_str("</item>");
    }
    out.push_str("</items>");
}

/// §6.5.
fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let (AccountQuery { data, request, .. }, operation) = (query, operation(query.payload)?);
    if operation.name() != "items" {
        return Err(unsupported(operation));
    }
    let node = node_of(operation)?;
    let mut out = format!("<pubsub xmlns='{}'>", ns::PUBSUB);
    if node == ns::BOOKMARKS_OLD && request.is_from_owner() {
        write_items(&mut out, node, None, [(bookmarks::LIST_ID, bookmarks::list(data).ok_or_else(|| no_node(node))?)]);
    } else if node == ns::BOOKMARKS && request.is_from_owner() && data.nodes.get(node).is_none() {
        // After an error, Dino 0.4 would never store its first bookmark.
        write_items(&mut out, node, None, []);
    } else {
        let publisher = readable(data, request, node)?.names_publisher.then(|| request.account.as_str());
        let items = selected(data, node, operation)?;
        let page = paging::page(&items, query.payload, PageAnchor::Last)?;

        write_items(&mut out, node, publisher, page.items.iter().map(|item| (item.id, query.payloads.of(item.value))));
        if let Some(set) = page.set {
            set.write(&mut out, ns::PUBSUB);
        }
    }
    query.result_of(&(out + "</pubsub>"))
}

/// The items that a request asks for, the oldest first.
fn selected<'a>(data: &'a AccountData, node: &str, request: &Element) -> Result<Vec<Listed<'a, &'a Item>>, StanzaError> {
    let max = request
        .attribute("max_items")
        .map_or(Ok(usize::MAX), str::parse)
        .map_err(|_| bad_request("max_items must be a number"))?;
    let ids: BTreeSet<&str> = request.children().filter_map(|item| item.attribute("id")).collect();
    let wanted = data.newest_items(node).into_iter().filter(|(id, _)| ids.is_empty() || ids.contains(&***id));

    let mut items: Vec<_> = wanted.take(max).map(|(id, item)| Listed { id, bytes: item.bytes(id), value: item }).collect();
    items.reverse();
    Ok(items)
}

fn set(decision: &mut Decision, request: &AccountIq, pubsub: &Element) -> Result<Option<Element>, StanzaError> {
    let (account, operation) = (&request.account, operation(pubsub)?);
    let form = |name| pubsub.child(name, ns::PUBSUB).and_then(|options| options.child("x", ns::DATA));
    if !matches!(operation.name(), "subscribe" | "unsubscribe") {
        check_owner(request)?;
    }
    let result = match operation.name() {
        "publish" => publishing::publish(decision, account, operation, form("publish-options")).map(Some),
        "retract" => publishing::retract(decision, account, operation).map(|()| None),
        "create" => nodes::create(decision, account, operation, form("configure")).map(|()| None),
        "subscribe" => subscribers::subscribe(decision, request, operation).map(Some),
        "unsubscribe" => subscribers::unsubscribe(decision, request, operation).map(|()| None),
        _ => Err(unsupported(operation)),
    };
    Ok(result?.map(|result| Element::new("pubsub", ns::PUBSUB).with_child(result)))
}
