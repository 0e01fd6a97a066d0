//! Explicit subscriptions (XEP-0060 §6.1, §6.2). Monal uses them for the OMEMO devices of people outside its roster.

use conclave_xmpp::{BareJid, Condition, Element, Jid, Limit, StanzaError, TooLong, ns};

use super::{error, events, no_node, node_of, readable};
use crate::features::jid_of;
use crate::{AccountData, AccountIq, DataChange, Decision};

/// Anybody can subscribe to an open node, and each subscriber costs an address in every event.
pub(crate) const OF_NODE: Limit = Limit::items("a node", 1000, "subscribers");
pub(crate) const OF_ACCOUNT: Limit = Limit::items("the nodes of an account together", 4000, "subscribers");
/// How many JIDs of one user a node keeps. Some clients have a new resource at each login, and never unsubscribe.
const JIDS_OF_USER_MAX: usize = 16;

/// Each JID has its own subscription (§6.1.6). At a limit, it replaces that of the user's oldest full JID.
pub(super) fn subscribe(decision: &mut Decision, request: &AccountIq, subscribe: &Element) -> Result<Element, StanzaError> {
    let (account, node, jid) = (&request.account, node_of(subscribe)?, jid_of(subscribe)?);
    if jid.to_bare() != request.sender.to_bare() {
        return Err(error(Condition::BadRequest, "invalid-jid", "you may subscribe only your own JID"));
    }
    let (data, key) = (decision.data(account), (node.into(), jid.to_bare()));
    readable(&data, request, node)?;

    let former = data.subscribers.get(&key).cloned().unwrap_or_default();
    let mut jids: Vec<Jid> = former.iter().filter(|other| **other != jid).cloned().collect();
    let room = check_room(decision, &data, node);
    if former.is_empty() {
        room?;
    } else if !former.contains(&jid) && (room.is_err() || jids.len() >= JIDS_OF_USER_MAX) {
        let oldest = jids.iter().position(|other| other.resource().is_some());
        jids.remove(oldest.unwrap_or(0));
    }
    jids.push(jid.clone());
    debug_assert!(jids.len() <= JIDS_OF_USER_MAX);

    decision.change(account, DataChange::Subscriber(key, Some(jids.into())));
    if request.is_from_owner() {
        welcome(decision, request);
    }
    Ok(Element::new("subscription", ns::PUBSUB).with("node", node).with("jid", jid.as_str()).with("subscription", "subscribed"))
}

/// Checks that the node, the account and the disk have room for one more subscription.
fn check_room(decision: &Decision, data: &AccountData, node: &str) -> Result<(), StanzaError> {
    let too_many = |long: TooLong| error(Condition::PolicyViolation, "too-many-subscriptions", long.to_string());
    for (limit, subscribers) in [(OF_NODE, data.subscribers.under(node)), (OF_ACCOUNT, data.subscribers.entries())] {
        let count: usize = subscribers.iter().map(|(_, jids)| jids.len()).sum();
        limit.check_len(count + 1).map_err(too_many)?;
    }
    decision.check_disk()
}

/// Sends the node's last item (§6.1.7), if `request` is a subscription that has succeeded. The result must precede it.
pub(crate) fn welcome(decision: &mut Decision, request: &AccountIq) {
    let (account, data) = (&request.account, decision.data(&request.account));
    if let Some(node) = request.iq.payload().and_then(|pubsub| pubsub.child("subscribe", ns::PUBSUB)?.attribute("node"))
        && let Ok(config) = readable(&data, request, node)
        && let Some(stanza) = events::last_item(&data, account, (node, &config))
        && let Some(jids) = data.subscribers.get(&(node.into(), request.sender.to_bare()))
    {
        events::send(decision, (account, node), jids.last(), true, &stanza);
    }
}

pub(super) fn unsubscribe(decision: &mut Decision, request: &AccountIq, unsubscribe: &Element) -> Result<(), StanzaError> {
    let (node, jid) = (node_of(unsubscribe)?, jid_of(unsubscribe)?);
    let subscriber = jid.to_bare();
    if subscriber != request.sender.to_bare() {
        return Err(StanzaError::new(Condition::Forbidden).text("you may unsubscribe only your own JID"));
    }
    let (data, key) = (decision.data(&request.account), (node.into(), subscriber));
    let Some(jids) = data.subscribers.get(&key) else {
        readable(&data, request, node).map_err(|_| no_node(node))?;
        return Err(error(Condition::UnexpectedRequest, "not-subscribed", "you are not subscribed to this node")
            .kind(conclave_xmpp::ErrorKind::Cancel));
    };

    // A JID without a subscription of its own ends those that overlap with it, but never that of another device.
    let has_own = jids.contains(&jid);
    let ends = |other: &Jid| if has_own { *other == jid } else { jid.resource().is_none() || other.resource().is_none() };
    let left: Vec<Jid> = jids.iter().filter(|other| !ends(other)).cloned().collect();
    decision.change(&request.account, DataChange::Subscriber(key, (!left.is_empty()).then(|| left.into())));
    Ok(())
}

/// Cancels the subscriptions that the access model of their node no longer admits (XEP-0163 §7.1).
pub(crate) fn cancel_unauthorized(decision: &mut Decision, account: &BareJid) {
    let data = decision.data(account);
    for (key @ (node, subscriber), _) in data.subscribers.entries() {
        let is_admitted = data.nodes.get(node).is_some_and(|config| config.admits(data.contact(subscriber)));
        if !is_admitted && subscriber != account {
            decision.change(account, DataChange::Subscriber(key.clone(), None));
        }
    }
}
