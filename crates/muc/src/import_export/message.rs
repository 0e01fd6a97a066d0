//! Reads the archived messages and the subject of another server.

use std::sync::Arc;

use conclave_xmpp::delay::delay;
use conclave_xmpp::{BareJid, Element, Head, Jid, Limit, Message, MessageKind, Nick, Timestamp, ns, stanza_text};

use super::NS;
use crate::archive::Sender;
use crate::effect::{GroupchatMessage, View, What};
use crate::features::message::ID;
use crate::refusal::Refusal;
use crate::render::cleaned_message;
use crate::{Affiliation, Role};

/// What Prosody and ejabberd accept from a client by default. It fits into a log entry.
const CONTENT: Limit = Limit::bytes("a message", 256 * 1024);

/// A message with the stanza id, time, nick and occupant id that another server gave it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedMessage {
    /// The message.
    pub message: Arc<GroupchatMessage>,
    /// Its sender, if the other server has named one.
    pub sender: Option<Sender>,
    /// Whether it goes into the older part of the archive. Since feature level 22.
    pub is_older: bool,
}

impl ImportedMessage {
    /// Reads a `<result/>` of XEP-0313. `shows_jids` says whether the room was non-anonymous: ejabberd names the senders to an
    /// admin in any room.
    pub fn of_result(room: &BareJid, result: &Element, shows_jids: bool) -> Result<ImportedMessage, Refusal> {
        let id = result.attribute("id").filter(|id| !id.is_empty()).ok_or_else(|| Refusal::bad_request("a message has no id"))?;
        let forwarded = result.child("forwarded", ns::FORWARD);
        let time = forwarded.and_then(stamp).ok_or_else(|| Refusal::bad_request("a message has no valid time"))?;
        // XEP-0313 §3: the result for a deleted message may have nothing but its id and time.
        let deleted = Element::new("message", ns::CLIENT).with("type", "groupchat");
        let stanza =
            forwarded.and_then(|forwarded| forwarded.children().find(|child| child.name() != "delay")).unwrap_or(&deleted);
        let sender = stanza.child("x", ns::MUC_USER).and_then(|x| sender(x, shows_jids));
        Ok(ImportedMessage { message: Arc::new(read(room, stanza, id, time)?), sender, is_older: false })
    }

    /// What [`ImportedMessage::of_result`] leaves out of a result's sender.
    pub fn losses(result: &Element) -> Vec<String> {
        let stanza = result.child("forwarded", ns::FORWARD).and_then(|forwarded| forwarded.child("message", ns::CLIENT));
        let Some(stanza) = stanza else { return Vec::new() };

        let jid = stanza.child("x", ns::MUC_USER).and_then(|x| x.child("item", ns::MUC_USER)?.attribute("jid"));
        let invalid = jid.filter(|jid| Jid::parse_lenient(jid).is_err());
        let invalid = invalid.map(|jid| format!("the invalid address {jid:.200} of a message's sender"));
        invalid.into_iter().chain(written_nick(stanza).and_then(loss_of_nick)).collect()
    }

    /// Reads the message that tells a joining occupant the subject. It has no stanza id yet.
    pub(crate) fn subject(room: &BareJid, stanza: &Element, now: Timestamp) -> Result<GroupchatMessage, Refusal> {
        read(room, stanza, "", stamp(stanza).map_or(now, |time| time.min(now)))
    }
}

fn read(room: &BareJid, stanza: &Element, stanza_id: &str, time: Timestamp) -> Result<GroupchatMessage, Refusal> {
    // Everybody reads the archive, so a private message must not get into it.
    if !stanza.is("message", ns::CLIENT) || stanza.attribute("type") != Some("groupchat") {
        return Err(Refusal::bad_request("a stanza is not a groupchat message"));
    }
    let (id, lang) = (stanza.attribute("id"), stanza.lang());
    let occupant_id = stanza.child("occupant-id", ns::OCCUPANT_ID).and_then(|element| element.attribute("id"));
    [Some(stanza_id), id, lang, occupant_id].into_iter().flatten().try_for_each(|text| ID.check(text))?;
    let head = Head { to: Some(room.clone().into()), ..Head::default() };
    let content =
        cleaned_message(&Message { head, kind: MessageKind::Groupchat, payloads: stanza.children().cloned().collect() });
    CONTENT.check(content.as_str())?;
    Ok(GroupchatMessage {
        room: room.clone(),
        nick: written_nick(stanza).map(nick),
        occupant_id: occupant_id.map(Into::into),
        id: id.map(Into::into),
        stanza_id: stanza_id.into(),
        lang: lang.map(Into::into),
        content,
        time,
        dated: false,
    })
}

/// Drops the characters that a nick may not have here. Without any nick, a message would seem to come from the room itself.
pub(super) fn nick(text: &str) -> Nick {
    Nick::parse(text).unwrap_or_else(|_| {
        let mut kept = String::new();
        for character in text.chars().take(conclave_xmpp::stanza::ID_BYTES_MAX) {
            kept.push(character);
            if Nick::parse(&kept).is_err() {
                kept.pop();
            }
        }
        Nick::parse(kept.trim()).unwrap_or_else(|_| Nick::from_stored("?"))
    })
}

pub(super) fn written_nick(stanza: &Element) -> Option<&str> {
    stanza.attribute("from")?.split_once('/').map(|(_, text)| text)
}

pub(super) fn loss_of_nick(text: &str) -> Option<String> {
    Nick::parse(text).err()?;

    // The lost characters may be invisible.
    let escaped = text.escape_debug().to_string();
    Some(format!("characters of the nick \"{escaped:.200}\", which becomes \"{}\"", nick(text)))
}

fn stamp(parent: &Element) -> Option<Timestamp> {
    Timestamp::parse(parent.child("delay", ns::DELAY)?.attribute("stamp")?)
}

fn sender(x: &Element, shows_jids: bool) -> Option<Sender> {
    let item = x.child("item", ns::MUC_USER)?;
    let jid = Jid::parse_lenient(item.attribute("jid")?).ok()?;
    Some(Sender {
        jid: jid.to_bare(),
        session: jid.to_full(),
        affiliation: item.attribute("affiliation").and_then(Affiliation::parse).unwrap_or(Affiliation::None),
        role: item.attribute("role").and_then(Role::parse).unwrap_or(Role::Participant),
        shown: shows_jids && x.child("anonymous", NS).is_none(),
    })
}

/// The subject without the ids, which an import assigns again.
pub(super) fn of_subject(message: &Arc<GroupchatMessage>) -> Option<Element> {
    let sent = What::Message { message: message.clone(), delayed: false }.encode(View::Plain).for_receiver("");
    let sent = stanza_text::element(&sent).ok()?;
    let stanza = Element::new("message", ns::CLIENT).with_some("from", sent.attribute("from")).with("type", "groupchat");
    let stanza = message.lang.iter().fold(stanza, |stanza, lang| stanza.in_language(lang));
    let content = sent.into_children().filter(|child| !child.is("stanza-id", ns::STANZA_ID));
    Some(stanza.with_children(content).with_child(delay(message.room.as_str(), message.time)))
}
