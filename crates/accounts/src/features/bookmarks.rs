//! Bookmarks. They are stored once, as the items of XEP-0402. The list of XEP-0048 is a view of these items, in PEP and in
//! private XML (XEP-0402 §5.3).

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Condition, Element, Fragment, Jid, Limit, StanzaError, ns, stanza_text};

use super::pep::publishing::{self, INLINE_BYTES_MAX};
use super::pep::{self, Item, NodeConfig, Payload, events};
use super::push::Notify;
use super::{bad_request, jid_of, private_xml, teams};
use crate::{AccountData, Decision};

/// The id of the only item of the old node.
pub(super) const LIST_ID: &str = "current";
/// The id of the private XML that keeps the entries of the old list which are not rooms, such as `<url/>`.
const OTHERS_ID: &str = "storage storage:bookmarks";

/// The view needs every bookmark in memory.
const BOOKMARK: Limit = Limit::xml_bytes("a bookmark", INLINE_BYTES_MAX);
/// An old client reads and writes all bookmarks in one stanza.
pub(super) const BOOKMARKS: Limit = Limit::xml_bytes("the bookmarks of an account", 200 * 1024);
pub(super) const COUNT: Limit = Limit::items("an account", 1000, "bookmarks");

pub(super) fn check_one(item: &Item) -> Result<(), StanzaError> {
    let Payload::Value { bytes } = item.payload else { return Ok(()) };
    BOOKMARK.check_len(bytes as usize).map_err(publishing::too_big)
}

/// A full node refuses a bookmark. It never evicts another.
pub(super) fn check_all(data: &AccountData) -> Result<(), StanzaError> {
    let items = data.items.under(ns::BOOKMARKS);
    let bytes = items.iter().map(|((_, id), item)| id.len() + item.inline().map_or(0, |xml| xml.as_str().len())).sum();
    COUNT
        .check_len(items.len())
        .and(BOOKMARKS.check_len(bytes))
        .map_err(|long| pep::error(Condition::Conflict, "node-full", long.to_string()))
}

pub(super) fn parsed(item: &Item) -> Option<Element> {
    stanza_text::element(item.inline()?.as_str().as_bytes()).ok()
}

/// Whether the account joins `room` automatically, and wants its phone to announce each message (XEP-0492).
pub(super) fn wants_all_talk(data: &AccountData, room: &BareJid) -> bool {
    autojoined(data, room).is_some_and(|bookmark| setting_in(&bookmark) == Notify::Always)
}

/// The bookmark of `room`, if the account joins that automatically.
pub(super) fn autojoined(data: &AccountData, room: &BareJid) -> Option<Element> {
    data.item(ns::BOOKMARKS, room.as_str()).and_then(parsed).filter(is_autojoin)
}

/// Which messages of `room` the account's phones announce.
pub(super) fn setting(data: &AccountData, room: &BareJid) -> Notify {
    data.item(ns::BOOKMARKS, room.as_str()).and_then(restriction).unwrap_or_default()
}

/// The rooms of which the account's phones do not announce all talk.
pub(super) fn settings(data: &AccountData) -> BTreeMap<BareJid, Notify> {
    let restricted = data.items.under(ns::BOOKMARKS).iter().filter_map(|((_, id), item)| Some((id, restriction(item)?)));
    restricted.filter_map(|(id, setting)| Some((BareJid::parse_lenient(id).ok()?, setting))).collect()
}

/// The setting of a bookmark, unless it is the default. Most bookmarks need no parsing for that.
fn restriction(item: &Item) -> Option<Notify> {
    let xml = item.inline()?.as_str();
    if !xml.contains("<never") && !xml.contains("<on-mention") {
        return None;
    }
    Some(setting_in(&parsed(item)?)).filter(|setting| *setting != Notify::Always)
}

fn setting_in(bookmark: &Element) -> Notify {
    let extensions = bookmark.child("extensions", ns::BOOKMARKS).into_iter().flat_map(Element::children);
    let settings =
        extensions.filter(|notify| notify.namespace().starts_with("urn:xmpp:notification-settings:")).flat_map(Element::children);
    let is_for_phones = |setting: &&Element| {
        [("identity-category", "client"), ("identity-type", "phone")]
            .iter()
            .all(|(name, own)| setting.attribute(name).is_none_or(|value| value == *own))
    };
    let most_specific = settings.filter(is_for_phones).max_by_key(|setting| setting.attributes().len());
    match most_specific.map(Element::name) {
        Some("never") => Notify::Never,
        Some("on-mention") => Notify::OnMention,
        _ => Notify::Always,
    }
}

fn is_autojoin(conference: &Element) -> bool {
    matches!(conference.attribute("autojoin"), Some("1" | "true"))
}

/// Copies the fields that both formats have into a `<conference/>` of `namespace`.
fn converted(conference: &Element, namespace: &str) -> Element {
    let field = |name| Some(Element::new(name, namespace).with_text(&conference.child(name, conference.namespace())?.text()));
    Element::new("conference", namespace)
        .with_some("name", conference.attribute("name"))
        .with_some("autojoin", is_autojoin(conference).then_some("true"))
        .with_children(["nick", "password"].into_iter().filter_map(field))
}

fn storage() -> Element {
    Element::new("storage", ns::BOOKMARKS_OLD)
}

/// The old list; `None` if it is empty.
pub(super) fn list(data: &AccountData) -> Option<Fragment> {
    let room = |id: &str, item| Some(converted(&parsed(item)?, ns::BOOKMARKS_OLD).with("jid", id));
    let rooms = data.items.under(ns::BOOKMARKS).iter().filter_map(|((_, id), item)| room(id, item));
    let others = data.item(private_xml::NODE, OTHERS_ID).and_then(parsed).into_iter().flat_map(Element::into_children);
    let list = storage().with_children(rooms.chain(others));
    (!list.nodes().is_empty()).then(|| Fragment::standalone(&list))
}

/// Stores the differences between the bookmarks and an old client's list. Each bookmark keeps its `<extensions/>`, which that
/// client cannot see.
pub(super) fn replace_all(decision: &mut Decision, account: &BareJid, list: &Element) -> Result<(), StanzaError> {
    if !list.is("storage", ns::BOOKMARKS_OLD) {
        return Err(bad_request("the bookmarks must be in a <storage/> element"));
    }
    let (rooms, others): (Vec<&Element>, Vec<&Element>) =
        list.children().partition(|entry| entry.is("conference", ns::BOOKMARKS_OLD));
    COUNT.check_len(rooms.len())?;
    let (data, steps) = (decision.data(account), decision.steps.len());
    // A bookmark keeps the id that a new client gave it, even if that id is not a normalised JID.
    let id_of = |room: &Element| match room.attribute("jid").filter(|id| data.item(ns::BOOKMARKS, id).is_some()) {
        Some(id) => Ok(id.to_owned()),
        None => jid_of(room).map(|jid| jid.to_bare().to_string()),
    };
    let rooms = rooms.into_iter().map(|room| Ok((id_of(room)?, room))).collect::<Result<BTreeMap<String, _>, StanzaError>>()?;

    // The client may have read its list before a team added a bookmark.
    let omitted = data.items.under(ns::BOOKMARKS).iter().map(|((_, id), _)| &**id).filter(|id| !rooms.contains_key(*id));
    let (kept, dropped): (Vec<&str>, Vec<&str>) = omitted.partition(|id| data.is_team_bookmark(id));
    for id in dropped {
        publishing::remove(decision, account, ns::BOOKMARKS, id);
        publishing::announce_retraction(decision, account, ns::BOOKMARKS, id);
    }
    let node = node(&data, account);
    for (id, room) in rooms {
        let (before, after) = (data.item(ns::BOOKMARKS, &id).and_then(parsed), converted(room, ns::BOOKMARKS));
        if before.as_ref().is_none_or(|before| converted(before, ns::BOOKMARKS) != after) {
            let extensions = before.and_then(|before| before.child("extensions", ns::BOOKMARKS).cloned());
            publishing::put(decision, &node, &id, &after.with_children(extensions))?;
        }
    }
    let others = (!others.is_empty()).then(|| storage().with_children(others.into_iter().cloned()));
    match others {
        _ if others == data.item(private_xml::NODE, OTHERS_ID).and_then(parsed) => {}
        Some(others) => {
            check_one(&publishing::store(decision, account, (private_xml::NODE, OTHERS_ID), Fragment::standalone(&others))?)?
        }
        None => publishing::remove(decision, account, private_xml::NODE, OTHERS_ID),
    }
    if decision.steps.len() > steps || !kept.is_empty() {
        note_change(decision, account, ns::BOOKMARKS);
    }
    Ok(())
}

/// If `node` has the bookmarks, updates the marks of teams, and sends the whole list to the sessions that want the old node.
pub(super) fn note_change(decision: &mut Decision, account: &BareJid, node: &str) {
    if node != ns::BOOKMARKS {
        return;
    }

    teams::bookmarks::note_retractions(decision, account);
    if decision.state.of(account).any(|bound| bound.is(|state| state.wants(ns::BOOKMARKS_OLD))) {
        let list = list(&decision.data(account)).unwrap_or_else(|| Fragment::standalone(&storage()));
        send_list(decision, account, list);
    }
}

/// `to` is the account or one of its sessions.
pub(super) fn send_list(decision: &mut Decision, to: &Jid, list: Fragment) {
    let (account, mut content) = (to.to_bare(), String::new());
    pep::write_items(&mut content, ns::BOOKMARKS_OLD, None, [(LIST_ID, list)]);
    events::deliver(decision, (&account, ns::BOOKMARKS_OLD), &[to], false, &events::message(&account, &content));
}

/// The bookmark node of the account, to publish to.
pub(super) fn node<'a>(data: &AccountData, account: &'a BareJid) -> publishing::Node<'a> {
    let config = data.nodes.get(ns::BOOKMARKS).cloned().unwrap_or_else(|| NodeConfig::of(ns::BOOKMARKS));
    publishing::Node { account, name: ns::BOOKMARKS, config }
}
