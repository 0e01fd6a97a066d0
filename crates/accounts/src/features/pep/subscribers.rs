//! Explicit subscriptions (XEP-0060 §6.1, §6.2). Monal uses them for the OMEMO devices of people outside its roster.

use conclave_xmpp::{BareJid, Condition, Element, Limit, StanzaError, ns};

use super::{error, events, no_node, node_of, readable};
use crate::features::jid_of;
use crate::{AccountIq, DataChange, Decision};

/// Anybody can subscribe to an open node, and each subscriber costs an address in every event.
const OF_NODE: Limit = Limit::items("a node", 1000, "subscribers");
const OF_ACCOUNT: Limit = Limit::items("the nodes of an account together", 4000, "subscribers");

/// An account has one subscription to a node. A second one replaces the first.
pub(super) fn subscribe(decision: &mut Decision, request: &AccountIq, subscribe: &Element) -> Result<Element, StanzaError> {
    let (account, node, jid) = (&request.account, node_of(subscribe)?, jid_of(subscribe)?);
    if jid.to_bare() != request.sender.to_bare() {
        return Err(error(Condition::BadRequest, "invalid-jid", "you may subscribe only your own JID"));
    }
    let (data, key) = (decision.data(account), (node.into(), jid.to_bare()));
    readable(&data, request, node)?;
    if data.subscribers.get(&key).is_none() {
        let fits = OF_NODE
            .check_len(data.subscribers.under(node).len() + 1)
            .and(OF_ACCOUNT.check_len(data.subscribers.entries().len() + 1));
        fits.map_err(|long| error(Condition::PolicyViolation, "too-many-subscriptions", long.to_string()))?;
        decision.check_disk()?;
    }
    decision.change(account, DataChange::Subscriber(key, Some(jid.clone())));
    if request.is_from_owner() {
        welcome(decision, request);
    }
    Ok(Element::new("subscription", ns::PUBSUB).with("node", node).with("jid", jid.as_str()).with("subscription", "subscribed"))
}

/// Sends the node's last item (§6.1.7), if `request` is a subscription that has succeeded. The result must precede it.
pub(crate) fn welcome(decision: &mut Decision, request: &AccountIq) {
    let (account, data) = (&request.account, decision.data(&request.account));
    if let Some(node) = request.iq.payload().and_then(|pubsub| pubsub.child("subscribe", ns::PUBSUB)?.attribute("node"))
        && let Ok(config) = readable(&data, request, node)
        && let Some(stanza) = events::last_item(&data, account, (node, config))
    {
        events::send(decision, (account, node), data.subscribers.get(&(node.into(), request.sender.to_bare())), true, &stanza);
    }
}

pub(super) fn unsubscribe(decision: &mut Decision, request: &AccountIq, unsubscribe: &Element) -> Result<(), StanzaError> {
    let (node, subscriber) = (node_of(unsubscribe)?, jid_of(unsubscribe)?.to_bare());
    if subscriber != request.sender.to_bare() {
        return Err(StanzaError::new(Condition::Forbidden).text("you may unsubscribe only your own JID"));
    }
    let (data, key) = (decision.data(&request.account), (node.into(), subscriber));
    if data.subscribers.get(&key).is_none() {
        readable(&data, request, node).map_err(|_| no_node(node))?;
        return Err(error(Condition::UnexpectedRequest, "not-subscribed", "you are not subscribed to this node")
            .kind(conclave_xmpp::ErrorKind::Cancel));
    }
    decision.change(&request.account, DataChange::Subscriber(key, None));
    Ok(())
}

/// Cancels the subscriptions that the access model of their node no longer admits (XEP-0163 §7.1).
pub(crate) fn cancel_unauthorized(decision: &mut Decision, account: &BareJid) {
    let data = decision.data(account);
    for (key @ (node, subscriber), _) in data.subscribers.entries() {
        let is_admitted = data.nodes.get(node).is_some_and(|config| config.access.admits(data.subscription(subscriber).from));
        if !is_admitted && subscriber != account {
            decision.change(account, DataChange::Subscriber(key.clone(), None));
        }
    }
}
