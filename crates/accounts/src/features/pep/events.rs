//! Notifications (XEP-0163 §4.3). The publisher's home checks who may read the node, and each receiver's home picks the sessions.

use std::collections::BTreeSet;
use std::slice::from_ref;

use conclave_xmpp::delay::delay;
use conclave_xmpp::{BareJid, Encoded, Fragment, Jid, StanzaName, StanzaWriter, ns};

use super::{Access, LastItem, NodeConfig, write_items};
use crate::features::bookmarks;
use crate::{AccountData, Content, Decision, Delivery};

/// The most that a subscriber gets of an account's last items at once. An approval must fit into one log entry with them, or a
/// crash could leave it half made.
const LAST_ITEMS_BYTES_MAX: usize = 128 * 1024;

/// The content of the event for a new item.
pub(super) fn published(account: &BareJid, (node, config): (&str, &NodeConfig), id: &str, payload: Option<&Fragment>) -> String {
    let payload = payload.filter(|_| config.delivers_payloads).cloned().unwrap_or_default();
    let mut out = String::new();
    write_items(&mut out, node, config.names_publisher.then(|| account.as_str()), [(id, payload)]);
    out
}

/// `content` is XML without a namespace of its own.
pub(crate) fn message(account: &BareJid, content: &str) -> Encoded {
    let event = Fragment::from_stored(&format!("<event xmlns='{}'>{content}</event>", ns::PUBSUB_EVENT));
    StanzaWriter::new(StanzaName::Message)
        .attribute("from", account.as_str())
        .attribute("type", "headline")
        .fragment(&event)
        .finish()
}

fn may_read(data: &AccountData, account: &BareJid, config: &NodeConfig, reader: &Jid) -> bool {
    let bare = reader.to_bare();
    bare == *account || (config.admits(data.contact(&bare)) && !data.blocks(account, reader))
}

/// Sends an event to the account itself, its contacts and the node's explicit subscribers, once to each.
pub(super) fn notify(decision: &mut Decision, account: &BareJid, node: &str, content: &str) {
    let data = decision.data(account);
    let Some(config) = data.nodes.get(node) else { return };
    let stanza = message(account, content);

    let subscribers = data.subscribers.under(node).iter().flat_map(|(_, jids)| jids.iter());
    let subscribed: Vec<&Jid> = subscribers.filter(|jid| may_read(&data, account, config, jid)).collect();
    // A home also passes a session's event to the account's other interested sessions. Another server does not.
    let reaches_account = |jid: &Jid| jid.resource().is_none() || !decision.at.directory.is_remote(jid);
    let reached: BTreeSet<BareJid> = subscribed.iter().filter(|jid| reaches_account(jid)).map(|jid| jid.to_bare()).collect();

    let contacts =
        data.contacts_with(account, |subscription| subscription.from).take_while(|_| config.access != Access::Whitelist);
    let admitted = contacts.filter(|jid| config.admits(data.contact(jid)));
    let implicit = admitted.chain([account]).filter(|jid| !reached.contains(*jid));

    send(decision, (account, node), implicit.map(|jid| &**jid), false, &stanza);
    send(decision, (account, node), subscribed, true, &stanza);
}

pub(super) fn send<'a>(
    decision: &mut Decision,
    (account, node): (&BareJid, &str),
    to: impl IntoIterator<Item = &'a Jid>,
    is_explicit: bool,
    stanza: &Encoded,
) {
    let (own, others): (Vec<&Jid>, Vec<&Jid>) = to.into_iter().partition(|to| to.to_bare() == *account);
    deliver(decision, (account, node), &own, is_explicit, stanza);
    decision.post(
        account,
        others.into_iter().cloned(),
        &Content::Event { node: node.into(), is_explicit, stanza: stanza.clone() },
    );
}

/// Delivers an event of `publisher` to accounts and sessions of this shard.
pub(crate) fn deliver(
    decision: &mut Decision,
    (publisher, node): (&BareJid, &str),
    to: &[&Jid],
    is_explicit: bool,
    stanza: &Encoded,
) {
    let mut sessions = Vec::new();
    for to in to {
        let account = to.to_bare();
        let is_contact = account == *publisher || decision.data(&account).subscription(publisher).to;
        sessions.extend(decision.sessions(&account, |bound| {
            let is_addressed = bound.session.jid == **to || (to.resource().is_none() && bound.is_available());
            let wants = is_contact && bound.is(|state| state.wants(node));
            if is_explicit { is_addressed || wants } else { is_addressed && wants }
        }));
    }

    // Several subscriptions can reach the same session.
    let mut seen = BTreeSet::new();
    sessions.retain(|session| seen.insert(session.jid.clone()));
    decision.send(&sessions, Delivery::Session, stanza);
}

/// The event for the newest item of a node, with the time of its publication. Large items are never sent unasked.
pub(super) fn last_item(data: &AccountData, account: &BareJid, (node, config): (&str, &NodeConfig)) -> Option<Encoded> {
    let ((_, id), item) = data.items.under(node).iter().max_by_key(|(_, item)| item.serial)?;
    item.inline().filter(|_| config.last_item != LastItem::Never)?;
    Some(message(account, &published(account, (node, config), id, item.inline())).with_child(&delay(account.as_str(), item.time)))
}

/// Sends the last items of `account` to one of its sessions or contacts (XEP-0163 §4.3.4). `nodes` has the names that a session has
/// asked for, one a line. Without it, `to` is a new contact, and gets all nodes.
pub(crate) fn send_last_items(decision: &mut Decision, account: &BareJid, to: &Jid, nodes: Option<&str>) {
    let is_asked = |node: &str| nodes.is_some_and(|nodes| nodes.lines().any(|asked| asked == node));
    send_due_items(decision, account, from_ref(to), |node, when| {
        nodes.is_none() || (when == LastItem::OnPresence && is_asked(node))
    });

    if to.to_bare() == *account
        && is_asked(ns::BOOKMARKS_OLD)
        && let Some(list) = bookmarks::list(&decision.data(account))
    {
        bookmarks::send_list(decision, to, list);
    }
}

/// Sends the last items of the nodes that `is_due` picks by name and option, to those of `to` that may read them.
pub(crate) fn send_due_items(decision: &mut Decision, account: &BareJid, to: &[Jid], is_due: impl Fn(&str, LastItem) -> bool) {
    if decision.at.directory.is_in_trash(account) {
        return;
    }

    let data = decision.data(account);
    let mut room = LAST_ITEMS_BYTES_MAX;
    for (node, config) in data.nodes.entries() {
        let mut readers = to.iter().filter(|to| may_read(&data, account, config, to)).peekable();
        if is_due(node, config.last_item)
            && readers.peek().is_some()
            && let Some(stanza) = last_item(&data, account, (node, config))
            && let Some(left) = room.checked_sub(stanza.rest.len())
        {
            room = left;
            send(decision, (account, node), readers, false, &stanza);
        }
    }
}
