//! Names the parts of a `<user/>` that the rules ignore without an error.

use conclave_xmpp::{Credentials, Element, ns};

use super::pep_index::PepIndex;
use super::plan::inside;

/// What the rules read of an element.
struct Schema {
    what: &'static str,
    attributes: &'static [&'static str],
    children: &'static [&'static str],
}

const CONTACT: Schema =
    Schema { what: "a contact", attributes: &["jid", "name", "subscription", "ask", "approved"], children: &["group"] };
const BOOKMARK: Schema = Schema { what: "a bookmark", attributes: &["jid", "name", "autojoin"], children: &["nick", "password"] };
const PREFERENCES: Schema = Schema { what: "the archive preferences", attributes: &["default"], children: &["always", "never"] };
const NODES: Schema = Schema { what: "PEP", attributes: &[], children: &["configure", "affiliations", "subscriptions"] };

pub(super) fn omissions(user: &Element, index: &PepIndex) -> Vec<String> {
    let named = |name: &'static str, namespace: &'static str| user.children().filter(move |child| child.is(name, namespace));
    let lists = inside(user, "query", ns::PRIVATE).chain(index.old_bookmarks());
    let bookmarks = lists.flat_map(Element::children).filter(|entry| entry.is("conference", ns::BOOKMARKS_OLD));

    let mut omissions = unused_keys(user);
    omissions.extend(inside(user, "query", ns::ROSTER).flat_map(|item| CONTACT.excess(item)));
    omissions.extend(bookmarks.flat_map(|bookmark| BOOKMARK.excess(bookmark)));
    omissions.extend(named("prefs", ns::MAM).flat_map(|prefs| PREFERENCES.excess(prefs)));
    omissions.extend(named("pubsub", ns::PUBSUB_OWNER).flat_map(|nodes| NODES.excess(nodes)));
    omissions.extend(named("vCard", ns::VCARD).nth(1).map(|_| "all vCards but the first".to_owned()));
    omissions
}

impl Schema {
    fn excess(&self, element: &Element) -> Vec<String> {
        let attributes = element.attributes().iter().filter(|attribute| !self.attributes.contains(&attribute.name.as_str()));
        let attributes = attributes.map(|attribute| format!("the attribute {} of {}", attribute.name, self.what));

        let is_read = |child: &Element| self.children.iter().any(|name| child.is(name, element.namespace()));
        let children = element.children().filter(|child| !is_read(child));
        attributes.chain(children.map(|child| format!("the element <{}/> of {}", child.name(), self.what))).collect()
    }
}

/// Keys for other hashes, or with a second salt.
fn unused_keys(user: &Element) -> Vec<String> {
    let Ok(Some(credentials)) = Credentials::of_user(user) else { return Vec::new() };
    let kept: Vec<Element> = credentials.to_elements(false).collect();

    let all = user.children().filter(|child| child.is("scram-credentials", ns::PIE_SCRAM));
    let mechanisms = all.filter_map(|keys| keys.attribute("mechanism"));
    let unused = mechanisms.filter(|name| kept.iter().all(|keys| keys.attribute("mechanism") != Some(*name)));
    unused.map(|name| format!("the keys for {name}")).collect()
}
