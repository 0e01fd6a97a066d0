//! What stays of a wiped direct message (XEP-0424 §4): its addresses, its time, and the ids by which other messages name it.

use conclave_xmpp::archive::{AccountMessage, ArchiveRecord};
use conclave_xmpp::{BareJid, Element, Encoded, Stanza, StanzaName, StanzaWriter, ns};

use super::{DueWipe, WipeTarget};
use crate::features::messages::parse;

/// A tombstone omits a longer id, which could carry the text. Real ones have some dozens of bytes.
const ID_BYTES_MAX: usize = 256;

/// The payloads that a tombstone keeps, each with its `id` alone. `<x/>` marks a private message in a room.
const KEPT: [(&str, &str); 3] = [("origin-id", ns::STANZA_ID), ("replace", ns::CORRECT), ("x", ns::MUC_USER)];

pub(super) fn short_id(id: &str) -> Option<&str> {
    (id.len() <= ID_BYTES_MAX).then_some(id)
}

/// The record that replaces `record`.
pub(super) fn tombstone(record: AccountMessage, due: &DueWipe) -> Option<AccountMessage> {
    let mut message = parse(&record.stanza, &record.to)?;
    message.head.id.take_if(|id| short_id(id).is_none());
    message.head.lang = None;

    let kept = KEPT.into_iter().filter_map(|(name, namespace)| {
        let payload = message.payloads.iter().find(|payload| payload.is(name, namespace))?;
        Some(Element::new(name, namespace).with_some("id", payload.attribute("id").and_then(short_id)))
    });
    let by = match &due.target {
        WipeTarget::Retracted { by, .. } => by.as_deref(),
        WipeTarget::Imported(_) | WipeTarget::Undelivered(_) => None,
    };
    let retracted = Element::new("retracted", ns::RETRACT).with_some("id", by).with("stamp", &due.time.to_string());
    message.payloads = kept.chain([retracted]).collect();

    let stanza = Stanza::Message(message).relayed_from(record.from.as_str());
    Some(AccountMessage { stanza, ..record })
}

/// Stands in for a wiped message of `account` whose tombstone cannot be read.
pub fn blank_tombstone(account: &BareJid) -> Encoded {
    let retracted = Element::new("retracted", ns::RETRACT);
    StanzaWriter::new(StanzaName::Message).attribute("from", account.as_str()).element(&retracted).finish()
}

/// Whether `record` is wiped. A sender can add `<retracted/>` to any message, so this also checks that nothing else is left.
pub fn is_tombstone(record: &AccountMessage) -> bool {
    if !record.scanned().content.contains("<retracted") {
        return false;
    }

    let is_left = |payload: &Element| {
        let is_known = payload.is("retracted", ns::RETRACT) || KEPT.iter().any(|(name, namespace)| payload.is(name, namespace));
        is_known && payload.nodes().is_empty()
    };
    parse(&record.stanza, &record.to).is_some_and(|message| message.payloads.iter().all(is_left))
}
