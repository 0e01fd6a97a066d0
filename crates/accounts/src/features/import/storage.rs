//! The PEP nodes and the private XML of an imported account.

use conclave_xmpp::{Element, StanzaError, ns, stanza_text};

use super::plan::{AccountPlan, inside};
use crate::features::pep::{self, Access, NodeConfig};
use crate::features::{bad_request, bookmarks, jid_of};

fn node_of(element: &Element) -> &str {
    element.attribute("node").unwrap_or_default()
}

/// The content of the owner's elements `name` for a node: its form, affiliations or subscriptions.
pub(super) fn of_node<'a>(user: &'a Element, name: &'a str, node: &'a str) -> impl Iterator<Item = &'a Element> {
    inside(user, "pubsub", ns::PUBSUB_OWNER)
        .filter(move |one| one.name() == name && node_of(one) == node)
        .flat_map(Element::children)
}

pub(super) fn items<'a>(user: &'a Element, node: &'a str) -> impl Iterator<Item = &'a Element> {
    inside(user, "pubsub", ns::PUBSUB).filter(move |items| node_of(items) == node).flat_map(Element::children)
}

fn pubsub(operation: Element) -> Element {
    Element::new("pubsub", ns::PUBSUB).with_child(operation)
}

impl AccountPlan {
    pub(super) fn add_storage(&mut self, user: &Element) {
        let photos = self.add_vcard(user);
        for node in inside(user, "pubsub", ns::PUBSUB_OWNER).chain(inside(user, "pubsub", ns::PUBSUB)).map(node_of) {
            if node != ns::BOOKMARKS_OLD && self.data().nodes.get(node).is_none() {
                self.take(&format!("the PEP node {node}"), |plan| plan.add_node(user, node));
            }
        }
        for photo in &photos {
            self.take_option("the photo of the vCard", |plan| plan.add_photo(photo));
        }
        for element in inside(user, "query", ns::PRIVATE).chain(items(user, ns::BOOKMARKS_OLD).flat_map(Element::children)) {
            let element = if element.is("storage", ns::BOOKMARKS_OLD) { self.merged(user, element) } else { element.clone() };
            let what = format!("the private XML of {}", element.namespace());
            self.take(&what, |plan| plan.set(Element::new("query", ns::PRIVATE).with_child(element)));
        }
    }

    fn add_node(&mut self, user: &Element, node: &str) -> Result<(), StanzaError> {
        pep::check_node_name(node)?;
        let level = self.decision.at.feature_level;
        let (mut config, refused) =
            NodeConfig::imported(node, of_node(user, "configure", node).next(), items(user, node).count(), level);
        self.omissions.extend(refused.iter().map(|option| format!("the value of {option} in the PEP node {node}")));
        let is_owner = |one: &Element| jid_of(&self.decision, one).is_ok_and(|jid| jid.to_bare().is_same(&self.account));
        for other in of_node(user, "affiliations", node).filter(|one| !is_owner(one)) {
            if other.attribute("affiliation") == Some("outcast") {
                config.access = Access::Whitelist;
            }
            self.omissions.insert(format!("the affiliations of the PEP node {node}; a ban makes the node private"));
        }

        // The items of the file stay, even if the node stores no further ones.
        pep::nodes::store(&mut self.decision, &self.account, node, &NodeConfig { persists: true, ..config.clone() })?;
        pep::publishing::check_storage(&self.decision, &self.account)?;
        for (at, item) in items(user, node).enumerate() {
            // A random id would differ in the next run.
            let id = item.attribute("id").filter(|id| !id.is_empty()).map_or_else(|| format!("imported-{at}"), str::to_owned);
            let publish = Element::new("publish", ns::PUBSUB).with("node", node).with_child(item.clone().with("id", &id));
            self.take(&format!("the item {id} of the PEP node {node}"), |plan| plan.set(pubsub(publish)));
        }
        pep::nodes::store(&mut self.decision, &self.account, node, &config)?;

        if self.data().items.under(node).len() == config.max_items as usize
            && items(user, node).nth(config.max_items as usize).is_some()
        {
            self.losses.insert(format!("all but the last {} items of the PEP node {node}", config.max_items));
        }
        for one in of_node(user, "subscriptions", node).filter(|one| one.attribute("subscription") != Some("none")) {
            self.take_option(&format!("a subscriber of the PEP node {node}"), |plan| {
                if let Some(state) = one.attribute("subscription").filter(|state| *state != "subscribed") {
                    return Err(bad_request(format!("the subscription is {state}")));
                }

                let jid = jid_of(&plan.decision, one)?.to_bare();
                plan.set_as(&jid, pubsub(Element::new("subscribe", ns::PUBSUB).with("node", node).with("jid", jid.as_str())))
            });
        }
        Ok(())
    }

    /// An old list of bookmarks replaces all others, so it must repeat them. Beside bookmarks of XEP-0402, its rooms are outdated.
    fn merged(&mut self, user: &Element, old: &Element) -> Element {
        let (data, is_outdated) = (self.data(), items(user, ns::BOOKMARKS).next().is_some());
        let stored = bookmarks::list(&data).and_then(|list| stanza_text::element(list.as_str().as_bytes()).ok());
        let stored = stored.unwrap_or_else(|| Element::new("storage", ns::BOOKMARKS_OLD));
        let mut list = stored.clone();
        for entry in old.children().filter(|entry| !stored.children().any(|known| known == *entry)) {
            let room = entry.attribute("jid").unwrap_or_default();
            if !entry.is("conference", ns::BOOKMARKS_OLD) || (!is_outdated && jid_of(&self.decision, entry).is_ok()) {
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
