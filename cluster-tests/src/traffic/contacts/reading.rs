//! What the stanzas to a device mean.

use conclave_xmpp::{Element, ns};

use super::writing::NODES;
use crate::judge::{AccountEvent, List, Via};

/// The direct message in a stanza, with its id in the archive of `account`.
pub(super) fn message(stanza: &Element, account: &str) -> Option<AccountEvent> {
    let (message, via) = match stanza.children().find(|child| child.namespace() == ns::CARBONS) {
        Some(carbon) => (forwarded(carbon)?, Via::Carbon),
        None if stanza.child("delay", ns::DELAY).is_some() => (stanza, Via::Delayed),
        None => (stanza, Via::Live),
    };
    let id = message.children().find(|id| id.is("stanza-id", ns::STANZA_ID) && id.attribute("by") == Some(account));
    Some(AccountEvent::Message { send: body(message)?, stanza_id: id.and_then(|id| owned(id, "id")), via })
}

/// For a message of a page: the send of the query, and the stanza id and the send of the message.
pub(super) fn archived(stanza: &Element) -> Option<(&str, (String, String))> {
    let result = stanza.child("result", ns::MAM)?;
    Some((result.attribute("queryid")?, (owned(result, "id")?, body(forwarded(result)?)?)))
}

pub(super) fn presence(stanza: &Element) -> Option<AccountEvent> {
    let status = match (stanza.name(), stanza.attribute("type")) {
        ("presence", None) => Some(stanza.child("status", ns::CLIENT).map(Element::text).unwrap_or_default()),
        ("presence", Some("unavailable")) => None,
        _ => return None,
    };
    Some(AccountEvent::Presence { from: owned(stanza, "from")?, status })
}

/// The changes in a push or a PEP event to `account`.
pub(super) fn pushed(stanza: &Element, account: &str) -> Vec<AccountEvent> {
    let owner = stanza.attribute("from").unwrap_or(account);
    items(stanza).map(|(list, key, value)| AccountEvent::Pushed { owner: owner.to_owned(), list, key, value }).collect()
}

pub(super) fn listed(result: &Element, send: &str, list: List) -> AccountEvent {
    let items = items(result).filter(|(of, ..)| *of == list).filter_map(|(_, key, value)| Some((key, value?)));
    AccountEvent::Listed { send: send.to_owned(), list, items: items.collect() }
}

/// The list, the key and the value of each item in a result, push or event.
fn items(stanza: &Element) -> impl Iterator<Item = (List, String, Option<String>)> {
    let mut items = Vec::new();
    for (payload, child) in stanza.children().flat_map(|payload| payload.children().map(move |child| (payload, child))) {
        if child.is("item", ns::ROSTER) {
            let subscription = owned(child, "subscription").filter(|state| state != "none" && state != "remove");
            items.push((List::Roster, owned(child, "jid"), owned(child, "name")));
            items.push((List::Subscriptions, owned(child, "jid"), subscription));
        } else if child.is("item", ns::BLOCKING) {
            items.push((List::Blocklist, owned(child, "jid"), (payload.name() != "unblock").then(String::new)));
        } else if let Some((list, _)) = NODES.iter().find(|(_, node)| child.attribute("node") == Some(node)) {
            let value = |item: &Element| owned(item.children().next()?, "name");
            items.extend(child.children().map(|item| (*list, owned(item, "id"), value(item))));
        }
    }
    items.into_iter().filter_map(|(list, key, value)| Some((list, key?, value)))
}

fn forwarded(wrapper: &Element) -> Option<&Element> {
    wrapper.child("forwarded", ns::FORWARD)?.child("message", ns::CLIENT)
}

fn body(message: &Element) -> Option<String> {
    message.child("body", ns::CLIENT).map(Element::text)
}

fn owned(element: &Element, attribute: &str) -> Option<String> {
    element.attribute(attribute).map(str::to_owned)
}
