//! Message carbons (XEP-0280): which messages are copied, and what a copy looks like.

use crate::{BareJid, Encoded, Fragment, Jid, Message, MessageKind, StanzaName, StanzaWriter, ns};

/// §6.1: whether the other devices of an account get a carbon of `message`.
pub fn is_copied(message: &Message) -> bool {
    let has = |name, namespace| message.payloads.iter().any(|payload| payload.is(name, namespace));
    if has("private", ns::CARBONS) || has("no-copy", ns::HINTS) {
        return false;
    }

    let is_storable = !message.is_unstored_chat_state() && !has("no-store", ns::HINTS) && !has("no-permanent-store", ns::HINTS);
    let is_marker = || message.payloads.iter().any(|payload| matches!(payload.namespace(), ns::RECEIPTS | ns::CHAT_MARKERS));
    match message.kind {
        MessageKind::Chat => !message.is_unstored_chat_state(),
        MessageKind::Normal => is_storable || message.is_talk() || is_marker(),
        MessageKind::Groupchat | MessageKind::Headline | MessageKind::Error => false,
    }
}

/// The carbon of `stanza` for the devices of `account`. It has the type of the original (§7).
pub fn wrap(stanza: &Encoded, from: &Jid, to: &Jid, account: &BareJid) -> Encoded {
    let name = if from.to_bare() == *account { "sent" } else { "received" };
    let mut carbon = format!("<{name} xmlns='{}'><forwarded xmlns='{}'>", ns::CARBONS, ns::FORWARD);
    stanza.write_nested(&mut carbon, to.as_str());
    carbon.push_str(&format!("</forwarded></{name}>"));

    let writer = StanzaWriter::new(StanzaName::Message).attribute("from", account.as_str());
    writer.attribute_some("type", stanza.kind()).fragment(&Fragment::from_stored(&carbon)).finish()
}
