//! The PEP nodes and the private XML of an imported account.

use std::collections::BTreeSet;

use conclave_xmpp::{Element, Fragment, StanzaError, ns, stanza_text};

use super::ejabberd_ban;
use super::pep_index::{FileNode, PepIndex};
use super::plan::{AccountPlan, inside};
use crate::features::pep::publishing::{PAYLOAD, too_big};
use crate::features::pep::{self, Access, NodeConfig};
use crate::features::{bad_request, bookmarks, jid_of};

/// The nodes whose items the rules for bookmarks and photos read, so they cannot go to the shelf.
const READ_BY_RULES: [&str; 3] = [ns::BOOKMARKS, ns::AVATAR_DATA, ns::AVATAR_METADATA];

fn pubsub(operation: Element) -> Element {
    Element::new("pubsub", ns::PUBSUB).with_child(operation)
}

fn private_query(element: Element) -> Element {
    Element::new("query", ns::PRIVATE).with_child(element)
}

/// The rules check that too, but a request needs a copy of the payload first.
fn check_size(payload: &Element) -> Result<(), StanzaError> {
    PAYLOAD.check_len(Fragment::standalone(payload).as_str().len()).map_err(too_big)
}

/// A random id would differ in the next run.
fn id_of(item: &Element, position: usize) -> String {
    item.attribute("id").filter(|id| !id.is_empty()).map_or_else(|| format!("imported-{position}"), str::to_owned)
}

impl AccountPlan {
    pub(super) fn add_storage(&mut self, user: &Element, index: &PepIndex) {
        let photos = self.add_vcard(user, index);

        let nodes = index.nodes().iter().filter(|node| node.name != ns::BOOKMARKS_OLD);
        self.take_each(nodes, |node| format!("the PEP node {}", node.name), AccountPlan::add_node);

        let failures = self.attempt_each(&photos, |_| "the photo of the vCard".to_owned(), AccountPlan::add_photo);
        self.omissions.extend(failures);

        // Too many bookmarks must not end the list of the other private XML.
        let private = inside(user, "query", ns::PRIVATE).chain(index.old_bookmarks());
        let private = private.filter(|element| !ejabberd_ban::is_record(element));
        let (lists, others): (Vec<_>, Vec<_>) = private.partition(|element| element.is("storage", ns::BOOKMARKS_OLD));

        let what = |element: &Element| format!("the private XML of {}", element.namespace());
        self.take_each(lists, what, |plan, list| {
            let list = plan.merged(list, index);
            plan.set(private_query(list))
        });
        self.take_each(others, what, |plan, element| {
            check_size(element)?;
            plan.set_and_shelve(private_query(element.clone()))
        });
    }

    fn add_node(&mut self, node: &FileNode) -> Result<(), StanzaError> {
        pep::check_node_name(node.name)?;
        let config = self.config_of(node);

        // The items of the file stay, even if the node stores no further ones.
        pep::nodes::store(&mut self.decision, &self.account, node.name, &NodeConfig { persists: true, ..config.clone() })?;
        self.check_storage()?;
        self.add_items(node, config.max_items as usize);
        pep::nodes::store(&mut self.decision, &self.account, node.name, &config)?;

        let failures = self.attempt_each(
            node.subscriptions.iter().filter(|one| one.attribute("subscription") != Some("none")),
            |_| format!("a subscriber of the PEP node {}", node.name),
            |plan, subscription| plan.add_subscriber(node.name, subscription),
        );
        self.omissions.extend(failures);
        Ok(())
    }

    fn config_of(&mut self, node: &FileNode) -> NodeConfig {
        let name = node.name;
        let (mut config, refused) = NodeConfig::imported(name, node.form, node.items.len());
        self.omissions.extend(refused.iter().map(|option| format!("the value of {option} in the PEP node {name}")));

        let is_owner = |one: &Element| jid_of(one).is_ok_and(|jid| jid.to_bare().is_same(&self.account));
        for other in node.affiliations.iter().filter(|one| !is_owner(one)) {
            if other.attribute("affiliation") == Some("outcast") {
                config.access = Access::Whitelist;
            }
            self.omissions.insert(format!("the affiliations of the PEP node {name}; a ban makes the node private"));
        }
        config
    }

    fn add_items(&mut self, node: &FileNode, items_max: usize) {
        let name = node.name;

        // A full node evicts its oldest item, but no bookmark.
        let evicted = if name == ns::BOOKMARKS { 0 } else { node.items.len().saturating_sub(items_max) };
        if evicted > 0 {
            self.losses.insert(format!("all but the last {items_max} items of the PEP node {name}"));
        }

        self.take_each(
            node.items.iter().enumerate().skip(evicted),
            |(position, item)| format!("the item {} of the PEP node {name}", id_of(item, position)),
            |plan, (position, item)| {
                item.children().try_for_each(check_size)?;

                let item = Element::clone(item).with("id", &id_of(item, position));
                let request = pubsub(Element::new("publish", ns::PUBSUB).with("node", name).with_child(item));
                if READ_BY_RULES.contains(&name) { plan.set(request) } else { plan.set_and_shelve(request) }
            },
        );
    }

    fn add_subscriber(&mut self, node: &str, subscription: &Element) -> Result<(), StanzaError> {
        if let Some(state) = subscription.attribute("subscription").filter(|state| *state != "subscribed") {
            return Err(bad_request(format!("the subscription is {state}")));
        }

        let jid = jid_of(subscription)?.to_bare();
        self.set_as(&jid, pubsub(Element::new("subscribe", ns::PUBSUB).with("node", node).with("jid", jid.as_str())))
    }

    /// An old list of bookmarks replaces all others, so it must repeat them. Beside bookmarks of XEP-0402, its rooms are outdated.
    fn merged(&mut self, old: &Element, index: &PepIndex) -> Element {
        let data = self.data();
        let is_outdated = !index.items(ns::BOOKMARKS).is_empty();
        let stored = bookmarks::list(&data).and_then(|list| stanza_text::element(list.as_str().as_bytes()).ok());
        let mut list = stored.unwrap_or_else(|| Element::new("storage", ns::BOOKMARKS_OLD));

        let known: BTreeSet<String> = list.children().map(Element::to_string).collect();
        for entry in old.children().filter(|entry| !known.contains(&entry.to_string())) {
            let room = entry.attribute("jid").unwrap_or_default();
            if !entry.is("conference", ns::BOOKMARKS_OLD) || (!is_outdated && jid_of(entry).is_ok()) {
                list.push(entry.clone());
            } else if !is_outdated {
                self.losses.insert(format!("the bookmark of {room}: the address is invalid"));
            } else if data.item(ns::BOOKMARKS, room).is_none() {
                self.omissions.insert(format!("the bookmark of {room}: only the outdated list of XEP-0048 has it"));
            }
        }
        list
    }
}
