//! The stanzas of a device.

use conclave_xmpp::{Element, ns};

use crate::judge::{List, Request};
use crate::traffic::client::stanza;

const NOTES: &str = "urn:example:notes";
pub(super) const NODES: [(List, &str); 3] =
    [(List::Bookmarks, ns::BOOKMARKS), (List::Notes, NOTES), (List::Keys, "urn:example:keys")];

/// Above 4 KiB, a node stores an item apart from its account.
const KEY_BYTES: usize = 5000;

/// So few messages that an archive has several pages.
const PAGE_MESSAGES: usize = 20;

/// The XML of a request.
pub(crate) fn text_of(send: &str, request: &Request) -> String {
    let set = |payload: String| format!("<iq type='set' id='{send}'>{payload}</iq>");
    match request {
        Request::Carbons => set(format!("<enable xmlns='{}'/>", ns::CARBONS)),
        Request::Presence => {
            let caps = format!("<c xmlns='{}' hash='sha-1' node='urn:example:device' ver='1'/>", ns::CAPS);
            format!("<presence id='{send}'><status>{send}</status>{caps}</presence>")
        }
        Request::Message { to } => format!("<message type='chat' id='{send}' to='{to}'><body>{send}</body></message>"),
        Request::Subscription { to, kind } => format!("<presence type='{kind}' id='{send}' to='{to}'/>"),
        Request::Write { list, key, value } => set(write(*list, key, value.as_deref())),
        Request::Read { owner, list } => format!("<iq type='get' id='{send}' to='{owner}'>{}</iq>", read(*list)),
        Request::CatchUp { after } | Request::Audit { after } => {
            let after = after.as_ref().map(|id| format!("<after>{id}</after>")).unwrap_or_default();
            let page = format!("<set xmlns='{}'><max>{PAGE_MESSAGES}</max>{after}</set>", ns::RSM);
            set(format!("<query xmlns='{}' queryid='{send}'>{page}</query>", ns::MAM))
        }
    }
}

/// The result for a push, or for the server's question which events the device wants.
pub(super) fn answer(iq: &Element) -> Element {
    let features = iq.child("query", ns::DISCO_INFO).map(|query| {
        let wanted = |node| Element::new("feature", ns::DISCO_INFO).with("var", &format!("{node}+notify"));
        query.clone().with_children([ns::BOOKMARKS, NOTES].map(wanted))
    });
    stanza("<iq type='result'/>")
        .with_some("id", iq.attribute("id"))
        .with_some("to", iq.attribute("from"))
        .with_children(features)
}

fn node_of(list: List) -> Option<&'static str> {
    NODES.iter().find(|(other, _)| *other == list).map(|(_, node)| *node)
}

fn read(list: List) -> String {
    match node_of(list) {
        Some(node) => pubsub(&format!("<items node='{node}'/>")),
        None if list == List::Blocklist => format!("<blocklist xmlns='{}'/>", ns::BLOCKING),
        None => format!("<query xmlns='{}'/>", ns::ROSTER),
    }
}

fn write(list: List, key: &str, value: Option<&str>) -> String {
    let item = |name, namespace, rest: &str| format!("<{name} xmlns='{namespace}'><item jid='{key}' {rest}/></{name}>");
    match (node_of(list), value) {
        (Some(node), Some(value)) => publish(list, node, key, value),
        (Some(node), None) => pubsub(&format!("<retract node='{node}' notify='true'><item id='{key}'/></retract>")),
        (None, Some(_)) if list == List::Blocklist => item("block", ns::BLOCKING, ""),
        (None, None) if list == List::Blocklist => item("unblock", ns::BLOCKING, ""),
        (None, Some(name)) => item("query", ns::ROSTER, &format!("name='{name}'")),
        (None, None) => item("query", ns::ROSTER, "subscription='remove'"),
    }
}

/// It names no access model, so bookmarks are private only if the server makes them so.
fn publish(list: List, node: &str, key: &str, value: &str) -> String {
    let name = if list == List::Bookmarks { "conference" } else { "entry" };
    let filling = "k".repeat(if list == List::Keys { KEY_BYTES } else { 0 });
    pubsub(&format!(
        "<publish node='{node}'><item id='{key}'><{name} xmlns='{node}' name='{value}'>{filling}</{name}></item></publish>\
         <publish-options><x xmlns='jabber:x:data' type='submit'>\
         <field var='FORM_TYPE' type='hidden'><value>{}#publish-options</value></field>\
         <field var='pubsub#max_items'><value>max</value></field></x></publish-options>",
        ns::PUBSUB
    ))
}

fn pubsub(content: &str) -> String {
    format!("<pubsub xmlns='{}'>{content}</pubsub>", ns::PUBSUB)
}
