//! The XML that the devices send.

use conclave_xmpp::ns;

use super::schedule::{Chat, Message};
use crate::accounts::name;
use crate::client::of_owner;

const ARCHIVE_PAGE_RESULTS: usize = 50;

/// Clients ask to archive markers and receipts, so that an absent device learns what was read.
const STORE: &str = "<store xmlns='urn:xmpp:hints'/>";

pub fn account(person: usize) -> String {
    format!("{}@localhost", name(person))
}

pub fn room(number: usize) -> String {
    crate::room::address(&format!("team{number}"))
}

/// As long as the UUID of a real client.
pub fn message_id(number: usize) -> String {
    format!("{number:036}")
}

pub fn text(number: usize, message: &Message) -> String {
    let id = message_id(number);
    let body: String = "Shall we go through the figures after lunch? ".chars().cycle().take(message.body_bytes).collect();

    let mut content = format!("<body>{body}</body><origin-id xmlns='urn:xmpp:sid:0' id='{id}'/>");
    content += "<active xmlns='http://jabber.org/protocol/chatstates'/><markable xmlns='urn:xmpp:chat-markers:0'/>";
    if matches!(message.to, Chat::Person(_)) {
        content += "<request xmlns='urn:xmpp:receipts'/>";
    }
    envelope(message.to, &id, &content)
}

pub fn composing(to: Chat, id: &str) -> String {
    envelope(to, id, "<composing xmlns='http://jabber.org/protocol/chatstates'/><no-store xmlns='urn:xmpp:hints'/>")
}

pub fn receipt(to: Chat, id: &str, received: &str) -> String {
    envelope(to, id, &format!("<received xmlns='urn:xmpp:receipts' id='{received}'/>{STORE}"))
}

pub fn marker(to: Chat, id: &str, displayed: &str) -> String {
    envelope(to, id, &format!("<displayed xmlns='urn:xmpp:chat-markers:0' id='{displayed}'/>{STORE}"))
}

fn envelope(to: Chat, id: &str, content: &str) -> String {
    match to {
        Chat::Room(number) => format!("<message type='groupchat' to='{}' id='{id}'>{content}</message>", room(number)),
        Chat::Person(person) => format!("<message type='chat' to='{}' id='{id}'>{content}</message>", account(person)),
    }
}

/// The id of the query is the archive's JID.
pub fn archive_query(archive: &str, after: Option<&String>) -> String {
    let after = after.map(|id| format!("<after>{id}</after>")).unwrap_or_default();
    let page = format!("<set xmlns='{}'><max>{ARCHIVE_PAGE_RESULTS}</max>{after}</set>", ns::RSM);
    format!("<query xmlns='{}' queryid='{archive}'>{page}</query>", ns::MAM)
}

/// Makes a room persistent, members-only and non-anonymous.
pub fn configure_private(room: &str) -> String {
    let options =
        [("muc#roomconfig_persistentroom", "1"), ("muc#roomconfig_membersonly", "1"), ("muc#roomconfig_whois", "anyone")];
    of_owner(room, &configuration(&options))
}

/// The form that gives a room these options.
pub fn configuration(options: &[(&str, &str)]) -> String {
    let fields = [("FORM_TYPE", "http://jabber.org/protocol/muc#roomconfig")].iter().chain(options);
    let fields: String = fields.map(|(name, value)| format!("<field var='{name}'><value>{value}</value></field>")).collect();
    format!("<x xmlns='jabber:x:data' type='submit'>{fields}</x>")
}

/// Prosody reads only the first item of a request.
pub fn add_member(room: &str, person: usize) -> String {
    let item = format!("<item affiliation='member' jid='{}'/>", account(person));
    format!("<iq type='set' id='member{person}' to='{room}'><query xmlns='{}'>{item}</query></iq>", ns::MUC_ADMIN)
}
