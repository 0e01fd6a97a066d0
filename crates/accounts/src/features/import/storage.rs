//! The vCard, PEP and private XML of an imported account.

use conclave_xmpp::{Element, Photo, StanzaError, ns, stanza_text};

use super::login;
use super::plan::{AccountPlan, inside};
use crate::features::pep::{self, Access, NodeConfig};
use crate::features::{avatar, bad_request, bookmarks, jid_of};

const VCARD4_NODE: &str = "urn:xmpp:vcard4";
const VCARD4: &str = "urn:ietf:params:xml:ns:vcard-4.0";

fn node_of(element: &Element) -> &str {
    element.attribute("node").unwrap_or_default()
}

/// The content of the owner's elements `name` for a node: its form, affiliations or subscriptions.
fn of_node<'a>(user: &'a Element, name: &'a str, node: &'a str) -> impl Iterator<Item = &'a Element> {
    inside(user, "pubsub", ns::PUBSUB_OWNER)
        .filter(move |one| one.name() == name && node_of(one) == node)
        .flat_map(Element::children)
}

fn items<'a>(user: &'a Element, node: &'a str) -> impl Iterator<Item = &'a Element> {
    inside(user, "pubsub", ns::PUBSUB).filter(move |items| node_of(items) == node).flat_map(Element::children)
}

fn pubsub(operation: Element) -> Element {
    Element::new("pubsub", ns::PUBSUB).with_child(operation)
}

/// Prosody stores only a vCard4. Anybody may read a vCard, so only a public one is converted. Conclave's own files lack nothing.
fn converted_vcard(user: &Element, level: u32) -> Option<Element> {
    let is_public =
        NodeConfig::imported(VCARD4_NODE, of_node(user, "configure", VCARD4_NODE).next(), 1, level).0.access == Access::Open;
    let item = items(user, VCARD4_NODE).last().filter(|_| is_public && user.child("login", login::NAMESPACE).is_none())?;
    let part = |(old, new)| {
        Some(
            Element::new(new, ns::VCARD)
                .with_text(&item.child("vcard", VCARD4)?.child(old, VCARD4)?.child("text", VCARD4)?.text()),
        )
    };
    Some(Element::new("vCard", ns::VCARD).with_children([("fn", "FN"), ("nickname", "NICKNAME")].into_iter().filter_map(part)))
}

impl AccountPlan {
    pub(super) fn add_storage(&mut self, user: &Element) {
        let vcard = user.child("vCard", ns::VCARD).cloned().or_else(|| converted_vcard(user, self.decision.at.feature_level));
        let (photos, text): (Vec<_>, Vec<_>) =
            vcard.into_iter().flat_map(Element::into_children).partition(|part| part.is("PHOTO", ns::VCARD));
        self.take("the vCard", |plan| plan.set(Element::new("vCard", ns::VCARD).with_children(text)));
        for node in inside(user, "pubsub", ns::PUBSUB_OWNER).chain(inside(user, "pubsub", ns::PUBSUB)).map(node_of) {
            if node != ns::BOOKMARKS_OLD && self.data().nodes.get(node).is_none() {
                self.take(&format!("the PEP node {node}"), |plan| plan.add_node(user, node));
            }
        }
        if let Some(photo) = photos.first().filter(|_| self.data().items.under(ns::AVATAR_METADATA).is_empty()) {
            self.take("the photo of the vCard", |plan| {
                let photo = Photo::read(photo).map_err(|cause| bad_request(cause.to_string()))?;
                avatar::set(&mut plan.decision, &plan.account, photo.as_ref())
            });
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
        self.losses.extend(refused.iter().map(|option| format!("the value of {option} in the PEP node {node}")));
        for other in of_node(user, "affiliations", node).filter(|one| !jid_of(one).is_ok_and(|jid| jid.to_bare() == self.account))
        {
            if other.attribute("affiliation") == Some("outcast") {
                config.access = Access::Whitelist;
            }
            self.losses.insert(format!("the affiliations of the PEP node {node}; a ban makes the node private"));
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
        for one in
            of_node(user, "subscriptions", node).filter(|one| one.attribute("subscription").is_none_or(|is| is == "subscribed"))
        {
            self.take(&format!("a subscriber of the PEP node {node}"), |plan| {
                let jid = jid_of(one)?.to_bare();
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
            if !entry.is("conference", ns::BOOKMARKS_OLD) || (!is_outdated && jid_of(entry).is_ok()) {
                list.push(entry.clone());
            } else if data.item(ns::BOOKMARKS, room).is_none() {
                let why = if is_outdated { "only the outdated list of XEP-0048 has it" } else { "the address is invalid" };
                self.losses.insert(format!("the bookmark of {room}: {why}"));
            }
        }
        list
    }
}
