//! `conclave room messages` and `conclave room message`.

use conclave_daemon::admin::call::{CliError, connect, obtain};
use conclave_daemon::admin::message_json::MessageJson;
use conclave_daemon::admin::operations::archive::{RoomMessage, RoomMessages};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use conclave_xmpp::{ns, stanza_text};

use crate::args::AsJson;
use crate::cli::listing;
use crate::complaint::complain;

/// Out of Band Data (XEP-0066), by which clients attach files.
const OOB: &str = "jabber:x:oob";

pub(super) fn list(request: RoomMessages, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    listing::print(&fetch(request, node)?, form, "this room has no such messages", for_people)
}

pub(super) fn show(request: RoomMessage, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    let message = obtain(node, &request)?;
    if form.json { listing::json(&message) } else { Ok(terminal::line(&for_people(&message))) }
}

/// Fetches pages until the request's limit is reached. Returns the messages oldest first.
fn fetch(mut request: RoomMessages, node: &WhichNode) -> Result<Vec<MessageJson>, CliError> {
    let mut client = connect(node)?;
    let mut pages = Vec::new();
    while request.limit > 0 {
        let page = client.obtain(&request)?;
        request.limit = request.limit.saturating_sub(page.messages.len());
        pages.push(page.messages);

        let Some(next) = page.next else { break };
        let (flag, bound) =
            if request.is_backward() { ("--before", &mut request.before) } else { ("--after", &mut request.after) };
        if request.limit == 0 {
            complain(&format!("there may be more messages; continue with {flag} {}", terminal::escaped(&next)));
        }
        *bound = Some(next);
    }

    if request.is_backward() {
        pages.reverse();
    }
    Ok(pages.into_iter().flatten().collect())
}

/// As in `2026-01-31T14:05:09.120Z  000000000000002a5f1c0a7be2d94e63  Romeo (romeo@example.org): Hello`.
pub(super) fn for_people(message: &MessageJson) -> String {
    let id = message.id.as_deref().unwrap_or_default();
    let moderator = message.xml.as_deref().filter(|_| message.nick.is_none()).and_then(moderator);
    let nick = message.nick.as_deref().or(moderator.as_deref()).unwrap_or("the room");
    let jid = message.jid.as_ref().map(|jid| format!(" ({jid})")).unwrap_or_default();
    format!("{}  {id}  {nick}{jid}: {}", message.time, text(message))
}

fn text(message: &MessageJson) -> String {
    if message.retracted {
        return "[retracted]".to_owned();
    }

    let subject = message.subject.as_ref().map(|subject| format!("[subject: {subject}]"));
    let json = message.json.as_ref().map(ToString::to_string);
    let retraction = message.xml.as_deref().and_then(retraction);
    let parts: Vec<String> = [retraction, subject, message.body.clone(), json].into_iter().flatten().collect();
    if parts.is_empty() {
        return message.xml.clone().unwrap_or_default();
    }

    let mut line = parts.join(" ");
    for url in message.xml.as_deref().map(attached_urls).unwrap_or_default() {
        // Most clients repeat the URL as the body.
        if message.body.as_ref() != Some(&url) {
            line = format!("{line} [file] {url}");
        }
    }
    line
}

fn attached_urls(xml: &str) -> Vec<String> {
    let Ok(payloads) = stanza_text::elements(xml.as_bytes()) else { return Vec::new() };
    payloads.iter().filter_map(|payload| payload.child("url", OOB)).map(|url| url.text().trim().to_owned()).collect()
}

/// The nick of the moderator, if these payloads are the room's notice of a retraction (XEP-0425 §3.1).
fn moderator(xml: &str) -> Option<String> {
    let payloads = stanza_text::elements(xml.as_bytes()).ok()?;
    let retract = payloads.iter().find(|payload| payload.is("retract", ns::RETRACT))?;
    let (_, nick) = retract.child("moderated", ns::MODERATE)?.attribute("by")?.split_once('/')?;
    Some(nick.to_owned())
}

/// The short form of the retraction among these payloads, if there is one.
fn retraction(xml: &str) -> Option<String> {
    let payloads = stanza_text::elements(xml.as_bytes()).ok()?;
    let retract = payloads.iter().find(|payload| payload.is("retract", ns::RETRACT))?;
    let id = retract.attribute("id")?;
    let reason = retract.child("reason", ns::RETRACT).map(|reason| format!(": {}", reason.text())).unwrap_or_default();
    Some(format!("[retracts {id}{reason}]"))
}

#[test]
fn a_notice_shows_only_the_id_and_the_reason() {
    let xml = "<retract xmlns='urn:xmpp:message-retract:1' id='7'><reason>spam</reason></retract>";
    let notice: MessageJson = serde_json::from_value(serde_json::json!({"time": "T", "xml": xml})).unwrap();
    assert_eq!(text(&notice), "[retracts 7: spam]");
}

#[test]
fn a_notice_names_its_moderator() {
    for (by, expected) in [("garden@rooms/Nurse", "T    Nurse: [retracts 7]"), ("garden@rooms", "T    the room: [retracts 7]")] {
        let moderated = format!("<moderated xmlns='urn:xmpp:message-moderate:1' by='{by}'/>");
        let xml = format!("<retract xmlns='urn:xmpp:message-retract:1' id='7'>{moderated}</retract>");
        assert_eq!(for_people(&serde_json::from_value(serde_json::json!({"time": "T", "xml": xml})).unwrap()), expected);
    }
}

#[test]
fn an_attached_url_is_shown_once() {
    let url = "https://example.org/a.png";
    let xml = format!("<x xmlns='jabber:x:oob'><url>{url}</url></x>");

    for (body, expected) in [("Look", "Look [file] https://example.org/a.png"), (url, url)] {
        let message: MessageJson = serde_json::from_value(serde_json::json!({"time": "T", "body": body, "xml": xml})).unwrap();
        assert_eq!(text(&message), expected);
    }
}
