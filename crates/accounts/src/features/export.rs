//! Exports an account as an XEP-0227 document, in pages. Joined in order, the pages are well-formed XML, even if the account
//! changes between them. The limits of an account bound the first two pages; only the archive takes more.
//!
//! An export omits what teams have given, because an import would make it the user's own.

use std::fmt;

use conclave_xmpp::archive::joined::{cursor_of, position_at};
use conclave_xmpp::archive::{AccountMessage, Joined, MessageSource, Retention, Wanted};
use conclave_xmpp::delay::delay;
use conclave_xmpp::ns::PIE;
use conclave_xmpp::{BareJid, Element, Encoded, Jid, Timestamp, ns};

use super::messages::stored_message;
use super::pending::Fallback;
use super::pep::{self, NodeConfig};
use super::reports::listing::ReportCursor;
use super::{bookmarks, private_xml};
use crate::{AccountData, Payloads};

pub(super) const PRIVACY: &str = "jabber:iq:privacy";

/// A page of the archive ends once it has this many bytes, so that it does not delay the shard's other answers.
const ARCHIVE_PAGE_BYTES: usize = 256 * 1024;
/// How many messages are read at once. Each may be as large as a page.
const READ_MESSAGES: usize = 32;

/// Names a page of an export.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExportCursor {
    /// The first page: roster, subscription requests, blocklist and archive preferences.
    Contacts,
    /// The vCard, private XML and PEP. They share a page, so that no item lacks the access model of its node.
    Storage,
    /// The archived messages after this [cursor](cursor_of). 0 stands for all.
    Archive(i64),
    /// Only the reports of spam in the archive. They are no page of the document. Since feature level 20.
    Reports(ReportCursor),
    /// Only the offline messages that the archive lacks. They fit after the first page. Since feature level 21.
    Offline,
}

/// A piece of the document.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExportPage {
    /// The text.
    pub xml: String,
    /// The next page; `None` if the document is complete.
    pub next: Option<ExportCursor>,
}

impl ExportCursor {
    /// The reverse of `to_string`.
    pub fn parse(text: &str) -> Option<ExportCursor> {
        match text {
            "contacts" => Some(ExportCursor::Contacts),
            "storage" => Some(ExportCursor::Storage),
            "offline" => Some(ExportCursor::Offline),
            _ if text.starts_with("reports-") => ReportCursor::parse(text).map(ExportCursor::Reports),
            _ => {
                let cursor: i128 = text.strip_prefix("archive-")?.parse().ok()?;
                cursor.min(i64::MAX.into()).try_into().ok().map(ExportCursor::Archive)
            }
        }
    }
}

impl fmt::Display for ExportCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ExportCursor::Contacts => f.write_str("contacts"),
            ExportCursor::Storage => f.write_str("storage"),
            ExportCursor::Offline => f.write_str("offline"),
            ExportCursor::Archive(after) => write!(f, "archive-{after}"),
            ExportCursor::Reports(cursor) => cursor.fmt(f),
        }
    }
}

impl ExportPage {
    /// The page [`ExportCursor::Contacts`].
    pub fn contacts(account: &BareJid, data: &AccountData) -> ExportPage {
        let mut xml = format!("<?xml version='1.0' encoding='UTF-8'?>\n<server-data xmlns='{PIE}'>");
        Element::new("host", PIE).with("jid", account.domain()).write_start(&mut xml, PIE);
        Element::new("user", PIE).with_some("name", account.local()).write_start(&mut xml, PIE);
        let contacts = data.contacts.entries().iter().filter_map(|(jid, contact)| Some(contact.own_part()?.to_element(jid)));
        Element::new("query", ns::ROSTER).with_children(contacts).write(new_line(&mut xml), PIE);
        for (_, request) in data.requests.entries() {
            request.write_nested(new_line(&mut xml), account.as_str());
        }
        for element in blocklist(data).into_iter().chain(data.preferences.as_ref().map(|preferences| preferences.to_element())) {
            element.write(new_line(&mut xml), PIE);
        }
        ExportPage { xml, next: Some(ExportCursor::Storage) }
    }

    /// The page [`ExportCursor::Storage`].
    pub fn storage(data: &AccountData, payloads: &Payloads) -> ExportPage {
        let data = &data.without_team_bookmarks();
        let mut xml = String::new();
        // Anybody may read an imported vCard. So it has only a public avatar; any other is among the PEP items alone.
        if let Some(vcard) = data.vcard_for(None, payloads) {
            new_line(&mut xml).push_str(vcard.as_str());
        }
        write_private_xml(&mut xml, data, payloads);
        write_pep(&mut xml, data, payloads);
        new_line(&mut xml).push_str("<archive xmlns='urn:xmpp:pie:0#mam'>");
        ExportPage { xml, next: Some(ExportCursor::Archive(0)) }
    }

    /// The page [`ExportCursor::Offline`]. It is empty if no such message waits.
    pub fn offline(data: &AccountData, payloads: &Payloads) -> ExportPage {
        let mut xml = String::new();
        for unarchived in data.pending.entries().iter().filter_map(|(_, pending)| pending.tracking.unarchived.as_deref()) {
            if let Fallback::Wait { serial, to, time } = &unarchived.fallback
                && let Some(stored) = payloads.value(*serial)
            {
                write_offline(new_line(&mut xml), &stored_message(&stored), to, *time);
            }
        }

        if !xml.is_empty() {
            xml = format!("\n<offline-messages>{xml}\n</offline-messages>");
        }
        ExportPage { xml, next: None }
    }

    /// A page [`ExportCursor::Archive`].
    pub fn archive<S: MessageSource<Record = AccountMessage>>(
        source: &S,
        mut after: i64,
        retention: Retention,
    ) -> Result<ExportPage, S::Damage> {
        let older = source.older();
        let source = Joined::of(source, older.as_ref(), retention)?;

        let mut xml = String::new();
        loop {
            let position = (after != 0).then(|| position_at(after));
            let read = source.page(&Wanted { after: position, max: READ_MESSAGES, ..Wanted::default() })?;
            for message in &read.messages {
                if xml.len() >= ARCHIVE_PAGE_BYTES {
                    return Ok(ExportPage { xml, next: Some(ExportCursor::Archive(after)) });
                }
                write_message(new_line(&mut xml), &message.record);
                after = cursor_of(message.position);
            }
            if read.complete || read.messages.is_empty() {
                return Ok(ExportPage::last(xml));
            }
        }
    }

    /// The page that ends the document after the last `messages` of the archive.
    pub fn last(messages: String) -> ExportPage {
        ExportPage { xml: messages + "\n</archive>\n</user></host></server-data>\n", next: None }
    }
}

fn new_line(xml: &mut String) -> &mut String {
    xml.push('\n');
    xml
}

/// XEP-0227 has no blocklists, but privacy lists. XEP-0191 maps a blocklist to the default one.
fn blocklist(data: &AccountData) -> Option<Element> {
    let named = |name| Element::new(name, PRIVACY).with("name", "blocklist");
    let items = data.blocked.entries().iter().enumerate().map(|(order, (jid, ()))| {
        let item = Element::new("item", PRIVACY).with("type", "jid").with("value", jid.as_str());
        item.with("action", "deny").with("order", &order.to_string())
    });
    (items.len() > 0)
        .then(|| Element::new("query", PRIVACY).with_children([named("default"), named("list").with_children(items)]))
}

fn write_private_xml(xml: &mut String, data: &AccountData, payloads: &Payloads) {
    // The stored item has only a part of the old bookmark list.
    let partial = format!("storage {}", ns::BOOKMARKS_OLD);
    let items = data.items.under(private_xml::NODE).iter().filter(|((_, id), _)| **id != *partial);
    let mut elements = items.map(|(_, item)| payloads.of(item)).chain(bookmarks::list(data)).peekable();
    // ejabberd stops the import of a file at an empty query.
    if elements.peek().is_none() {
        return;
    }
    Element::new("query", ns::PRIVATE).write_start(new_line(xml), PIE);
    for element in elements {
        new_line(xml).push_str(element.as_str());
    }
    xml.push_str("</query>");
}

fn write_pep(xml: &mut String, data: &AccountData, payloads: &Payloads) {
    Element::new("pubsub", ns::PUBSUB_OWNER).write_start(new_line(xml), PIE);
    for (node, config) in data.nodes.entries() {
        configuration(node, config).write(new_line(xml), ns::PUBSUB_OWNER);
        subscriptions(data, node).inspect(|list| list.write(new_line(xml), ns::PUBSUB_OWNER));
    }
    xml.push_str("</pubsub>");
    Element::new("pubsub", ns::PUBSUB).write_start(new_line(xml), PIE);
    for (node, _) in data.nodes.entries() {
        // The oldest item comes first, so that an import which publishes them one by one keeps their order.
        let items = data.newest_items(node).into_iter().rev();
        pep::write_items(new_line(xml), node, None, items.map(|(id, item)| (&**id, payloads.of(item))));
    }
    xml.push_str("</pubsub>");
}

fn configuration(node: &str, config: &NodeConfig) -> Element {
    Element::new("configure", ns::PUBSUB_OWNER).with("node", node).with_child(config.to_submission().to_element())
}

/// Names each subscriber by its bare JID, because sessions do not move to another server.
fn subscriptions(data: &AccountData, node: &str) -> Option<Element> {
    let all = data.subscribers.under(node).iter().map(|((_, jid), _)| {
        Element::new("subscription", ns::PUBSUB_OWNER).with("jid", jid.as_str()).with("subscription", "subscribed")
    });
    (all.len() > 0).then(|| Element::new("subscriptions", ns::PUBSUB_OWNER).with("node", node).with_children(all))
}

/// Writes a child of `<offline-messages/>`.
pub(super) fn write_offline(xml: &mut String, stanza: &Encoded, to: &Jid, time: Timestamp) {
    stanza.with_child(&delay(to.domain(), time)).write_nested(xml, to.as_str());
}

fn write_message(xml: &mut String, message: &AccountMessage) {
    Element::new("result", ns::MAM).with("id", &message.stanza_id).write_start(xml, PIE);
    Element::new("forwarded", ns::FORWARD).write_start(xml, ns::MAM);
    Element::new("delay", ns::DELAY).with("stamp", &message.time.to_string()).write(xml, ns::FORWARD);
    message.stanza.write_nested(xml, message.to.as_str());
    xml.push_str("</forwarded></result>");
}
