//! The owner publishes and retracts items (XEP-0060 §7).

use conclave_xmpp::{BareJid, Condition, Element, Fragment, Limit, StanzaError, ns};

use super::{Item, NodeConfig, Payload, error, events, no_node, node_of, nodes};
use crate::features::{avatar, bad_request, bookmarks};
use crate::{AccountData, AccountStep, DataChange, Decision};

/// The largest items are avatars. A picture of 150 KiB fits.
pub(crate) const PAYLOAD: Limit = Limit::xml_bytes("an item", 200 * 1024);
/// A larger payload is a value: it stays on disk, and events name only its item.
pub(crate) const INLINE_BYTES_MAX: usize = 4 * 1024;
/// The longest ids are the JIDs of bookmarked rooms.
const ITEM_ID: Limit = Limit::xml_bytes("the id of an item", 1024);
/// Every replica and every backup stores this much for an account at most.
pub(crate) const STORAGE: Limit = Limit::xml_bytes("the items and the private XML of an account", 2 * 1024 * 1024);

/// The node that an item is published to. If it does not exist yet, it is created with `config`.
pub(crate) struct Node<'a> {
    pub account: &'a BareJid,
    pub name: &'a str,
    pub config: NodeConfig,
}

/// §7.1. Returns the `<publish/>` of the result.
pub(super) fn publish(
    decision: &mut Decision,
    account: &BareJid,
    publish: &Element,
    options: Option<&Element>,
) -> Result<Element, StanzaError> {
    let node = node_of(publish)?;
    let existing = decision.data(account).nodes.get(node).cloned();
    let mut config = NodeConfig::for_publishing(node, existing.as_ref(), options)?;
    let persists = config.persists;
    // A publication must not keep the later items of other clients from being stored.
    config.persists = existing.map_or(persists, |existing| existing.persists);

    let target = Node { account, name: node, config };
    let result = Element::new("publish", ns::PUBSUB).with("node", node);
    if !persists && !target.config.delivers_payloads {
        announce_without_item(decision, &target, publish)?;
        return Ok(result);
    }

    let item = single_item(publish)?;
    let given = item.attribute("id").filter(|id| !id.is_empty());
    let id = given.map_or_else(|| format!("{:016x}", decision.random()), str::to_owned);

    let mut payloads = item.children();
    let payload = match (payloads.next(), payloads.next()) {
        (Some(payload), None) => Some(payload),
        // §4.3: the item of a persistent notification may be empty.
        (None, _) if !target.config.delivers_payloads => None,
        (None, _) => return Err(error(Condition::BadRequest, "payload-required", "the item must have a payload")),
        _ => return Err(error(Condition::BadRequest, "invalid-payload", "the item must have only one payload")),
    };

    let xml = payload.map(Fragment::standalone).unwrap_or_default();
    // No event has a large payload, so its readers must be able to fetch it.
    let is_stored = persists || xml.as_str().len() > INLINE_BYTES_MAX;

    if let Some(list) = payload.filter(|_| node == ns::BOOKMARKS_OLD) {
        bookmarks::replace_all(decision, account, list)?;
    } else if !is_stored {
        announce_only(decision, &target, &id, &xml)?;
    } else {
        put_xml(decision, &target, &id, xml)?;
        bookmarks::note_change(decision, account, node);
        avatar::note_change(decision, account, node);
    }
    check_storage(decision, account)?;
    Ok(result.with_child(Element::new("item", ns::PUBSUB).with("id", &id)))
}

/// A transient notification has no item, in the request or in the event (§4.3, §7.1.3.6).
fn announce_without_item(decision: &mut Decision, target: &Node, publish: &Element) -> Result<(), StanzaError> {
    let Node { account, name: node, ref config } = *target;
    if publish.child("item", ns::PUBSUB).is_some() {
        return Err(error(
            Condition::BadRequest,
            "item-forbidden",
            "the node neither stores nor delivers payloads; send no item",
        ));
    }

    nodes::store(decision, account, node, config)?;
    events::notify(decision, account, node, &Element::new("items", ns::CLIENT).with("node", node).to_string());
    check_storage(decision, account)
}

fn single_item(operation: &Element) -> Result<&Element, StanzaError> {
    let mut items = operation.children().filter(|item| item.is("item", ns::PUBSUB));
    match (items.next(), items.next()) {
        (Some(item), None) => Ok(item),
        (None, _) => Err(error(Condition::BadRequest, "item-required", "the request must have an item")),
        _ => Err(bad_request("the request must have only one item")),
    }
}

/// Stores an item in a node, and announces it. The caller must then call `check_storage`.
pub(crate) fn put(decision: &mut Decision, target: &Node, id: &str, payload: &Element) -> Result<(), StanzaError> {
    put_xml(decision, target, id, Fragment::standalone(payload))
}

fn put_xml(decision: &mut Decision, target: &Node, id: &str, xml: Fragment) -> Result<(), StanzaError> {
    let Node { account, name: node, ref config } = *target;
    nodes::store(decision, account, node, config)?;
    let item = store(decision, account, (node, id), xml)?;
    match node {
        ns::BOOKMARKS => bookmarks::check_one(&item)?,
        _ => nodes::trim(decision, account, node, config.max_items),
    }
    events::notify(decision, account, node, &events::published(account, (node, config), id, item.inline()));
    Ok(())
}

/// Announces an item without storing it (§4.3). The stored item that it outdates goes.
fn announce_only(decision: &mut Decision, target: &Node, id: &str, payload: &Fragment) -> Result<(), StanzaError> {
    let Node { account, name: node, ref config } = *target;
    ITEM_ID.check(id)?;
    nodes::store(decision, account, node, config)?;

    if config.max_items == 1 {
        nodes::trim(decision, account, node, 0);
    } else if decision.data(account).item(node, id).is_some() {
        remove(decision, account, node, id);
    }

    let event = events::published(account, (node, config), id, Some(payload));
    events::notify(decision, account, node, &event);
    Ok(())
}

/// Stores an item without an event.
pub(crate) fn store(
    decision: &mut Decision,
    account: &BareJid,
    (node, id): (&str, &str),
    xml: Fragment,
) -> Result<Item, StanzaError> {
    let bytes = xml.as_str().len();
    ITEM_ID.check(id)?;
    PAYLOAD.check_len(bytes).map_err(too_big)?;
    decision.check_disk()?;
    let serial = decision.serial();
    let payload = if bytes <= INLINE_BYTES_MAX {
        Payload::Inline(xml)
    } else {
        decision.push(AccountStep::Value(serial, xml));
        Payload::Value { bytes: bytes as u32 }
    };
    let item = Item { serial, time: decision.at.now, payload };
    decision.change(account, DataChange::Item((node.into(), id.into()), Some(item.clone())));
    Ok(item)
}

/// §7.1.3.4.
pub(crate) fn too_big(long: conclave_xmpp::TooLong) -> StanzaError {
    error(Condition::NotAcceptable, "payload-too-big", long.to_string())
}

/// Checks the limits on all items of an account together.
pub(crate) fn check_storage(decision: &Decision, account: &BareJid) -> Result<(), StanzaError> {
    let data = decision.data(account);
    bookmarks::check_all(&data)?;
    STORAGE.check_len(stored_bytes(&data)).map_err(too_big)
}

/// What counts towards [`STORAGE`].
pub(crate) fn stored_bytes(data: &AccountData) -> usize {
    let items = data.items.entries().iter().map(|((node, id), item)| node.len() + item.bytes(id));
    let configs = data.nodes.entries().iter().map(|(_, config)| config.bytes());
    items.chain(configs).sum()
}

/// §7.2.
pub(super) fn retract(decision: &mut Decision, account: &BareJid, retract: &Element) -> Result<(), StanzaError> {
    let (node, data) = (node_of(retract)?, decision.data(account));
    let id = single_item(retract)?
        .attribute("id")
        .ok_or_else(|| error(Condition::BadRequest, "item-required", "the item must have an id"))?;
    let config = data.nodes.get(node).ok_or_else(|| no_node(node))?;
    // Subscribers may have an item that the node never stored.
    if config.persists && data.item(node, id).is_none() {
        return Err(StanzaError::new(Condition::ItemNotFound).text(format!("the node has no item {id:?}")));
    }
    ITEM_ID.check(id)?;

    remove(decision, account, node, id);
    if config.notifies_retract || matches!(retract.attribute("notify"), Some("1" | "true")) {
        announce_retraction(decision, account, node, id);
    }
    bookmarks::note_change(decision, account, node);
    Ok(())
}

/// Removes an item without an event.
pub(crate) fn remove(decision: &mut Decision, account: &BareJid, node: &str, id: &str) {
    decision.change(account, DataChange::Item((node.into(), id.into()), None));
}

/// §7.2.2.1.
pub(crate) fn announce_retraction(decision: &mut Decision, account: &BareJid, node: &str, id: &str) {
    let event =
        Element::new("items", ns::CLIENT).with("node", node).with_child(Element::new("retract", ns::CLIENT).with("id", id));
    events::notify(decision, account, node, &event.to_string());
}
