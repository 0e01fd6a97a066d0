//! Private XML storage (XEP-0049). Each element is an item of a node that PEP does not show.

use conclave_xmpp::{Condition, Element, Fragment, StanzaError, ns};

use super::pep::publishing;
use super::{AccountFeature, bookmarks, check_name};
use crate::query::AccountQuery;
use crate::{AccountIq, Decision, QueryOutcome};

pub(super) const FEATURE: AccountFeature = AccountFeature {
    of_domain: &[ns::PRIVATE],
    of_account: &["urn:xmpp:bookmarks:1#compat", "urn:xmpp:bookmarks-conversion:0"],
    get: Some(get),
    set: Some(set),
    ..AccountFeature::new(ns::PRIVATE)
};

/// The node of the private XML. No PEP request can name it.
pub const NODE: &str = "";

/// The element of a request, and the id of its item (§2.3).
fn element(query: &Element) -> Result<(&Element, String), StanzaError> {
    check_name(query, "query")?;
    let mut children = query.children();
    match (children.next(), children.next()) {
        (Some(element), None) if !matches!(element.namespace(), ns::PRIVATE | ns::CLIENT | "") => {
            Ok((element, format!("{} {}", element.name(), element.namespace())))
        }
        _ => Err(StanzaError::new(Condition::NotAcceptable)
            .text("the request must have exactly one element, with a namespace of its own")),
    }
}

fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let (element, id) = element(query.payload)?;
    let stored = match element.is("storage", ns::BOOKMARKS_OLD) {
        true => bookmarks::list(&query.data),
        false => query.data.item(NODE, &id).map(|item| query.payloads.of(item)),
    };
    let xml = stored.unwrap_or_else(|| Fragment::standalone(&Element::new(element.name(), element.namespace())));
    query.result_of(&format!("<query xmlns='{}'>{}</query>", ns::PRIVATE, xml.as_str()))
}

fn set(decision: &mut Decision, request: &AccountIq, query: &Element) -> Result<Option<Element>, StanzaError> {
    let (account, (element, id)) = (&request.account, element(query)?);
    if element.is("storage", ns::BOOKMARKS_OLD) {
        bookmarks::replace_all(decision, account, element)?;
    } else if !element.nodes().is_empty() || !element.attributes().is_empty() {
        publishing::store(decision, account, (NODE, &id), Fragment::standalone(element))?;
    } else if decision.data(account).item(NODE, &id).is_some() {
        publishing::remove(decision, account, NODE, &id);
    }
    publishing::check_storage(decision, account).map(|()| None)
}
