//! XEP-0452: members who are not in the room get the messages that mention them, and the retractions of those.

use std::sync::Arc;

use conclave_xmpp::delay::delay;
use conclave_xmpp::{
    BareJid, Element, Fragment, Head, Jid, Message as MessageStanza, MessageKind, Nick, StanzaName, StanzaWriter, Timestamp, ns,
    stanza_text,
};

use crate::affiliation::{Affiliate, Affiliation};
use crate::change::{Change, Retraction, Said};
use crate::config::{ConfigField, show_boolean};
use crate::effect::{GroupchatMessage, View, What};
use crate::features::access::AbsenceSettings;
use crate::features::retraction;
use crate::letter::{LETTERS_MAX, Letter};
use crate::room::{Room, RoomState};

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_forwardmentions",
    needs: None,
    show: |var, config| {
        show_boolean(var, "Members who are not in the room get messages that mention them", config.forward_mentions)
    },
    set: |config, field, _| {
        config.forward_mentions = field.boolean()?;
        Ok(())
    },
};

impl Room {
    /// Builds a copy of `message` for each absent member that it mentions (XEP-0372). Call this after applying the message,
    /// because the copies include its stanza id.
    pub fn copies_for_mentioned(&self, message: &Arc<GroupchatMessage>, terms: AbsenceSettings) -> Vec<Letter> {
        let Some(existing) = self.existing.as_deref() else { return Vec::new() };
        self.copies(message, receivers(self.jid(), existing, &message.content, Members::Absent), terms)
    }

    /// If `change` is a retraction, copies its `message` for the members that the retracted message has mentioned.
    pub fn copies_of_retraction(&self, change: &Change, message: &Arc<GroupchatMessage>, terms: AbsenceSettings) -> Vec<Letter> {
        let (Change::Message(Said { revisions, .. }) | Change::Retract(Retraction { revisions, .. })) = change else {
            return Vec::new();
        };
        let members = revisions.iter().flat_map(|revision| &revision.mentioned).cloned().collect();
        let (Change::Retract(moderation), Some(existing)) = (change, self.existing.as_deref()) else {
            return self.copies(message, members, terms);
        };

        // The copy also reaches members who block the moderator, so it must not carry the moderator's words.
        let content = retraction::announcement(self, existing, &Retraction { reason: None, ..moderation.clone() });
        self.copies(&Arc::new(GroupchatMessage { content, ..GroupchatMessage::clone(message) }), members, terms)
    }

    /// The same for a purge in a room of the trash, which sends no message of its own.
    pub fn copies_of_purge(&self, change: &Change, now: Timestamp, terms: AbsenceSettings) -> Vec<Letter> {
        let Change::Retract(retraction) = change else { return Vec::new() };
        let notice = GroupchatMessage {
            room: self.jid().clone(),
            nick: None,
            occupant_id: None,
            id: None,
            stanza_id: format!("moderated-{}", retraction.id).into(),
            lang: None,
            content: Fragment::default(),
            time: now,
            dated: false,
        };
        self.copies_of_retraction(change, &Arc::new(notice), terms)
    }

    /// Whether a moderator retracts the message of somebody else. A member who blocks the moderator has still got that message.
    pub fn is_moderation_of_another(&self, change: &Change) -> bool {
        let (Change::Retract(moderation), Some(existing)) = (change, self.existing.as_deref()) else { return false };
        let Some(nick) = &moderation.by else { return true };
        let moderator = existing.occupants.get(nick).map(|occupant| &occupant.id);
        moderation.revisions.iter().all(|revision| revision.occupant_id.as_ref() != moderator)
    }

    fn copies(&self, message: &Arc<GroupchatMessage>, mut members: Vec<BareJid>, terms: AbsenceSettings) -> Vec<Letter> {
        members.retain(|member| self.existing.as_deref().is_some_and(|existing| terms.lets_read(existing, member)));
        if members.is_empty() {
            return Vec::new();
        }

        let sent = What::Message { message: message.clone(), delayed: false }.encode(View::Plain);
        let Ok(sent) = stanza_text::element(&sent.for_receiver(self.jid().as_str())) else { return Vec::new() };

        // No retraction finds a message that the room has not stored, so its copies must not wait either.
        let is_unstored = ["no-store", "no-permanent-store"].into_iter().any(|hint| sent.child(hint, ns::HINTS).is_some());
        let forwarded =
            Element::new("forwarded", ns::FORWARD).with_child(delay(self.jid().as_str(), message.time)).with_child(sent);
        let mentions = Element::new("mentions", ns::MENTIONS).with_child(forwarded);

        let copy = |member: BareJid| {
            // An occupant has seen the retraction in the room. Its copy only wipes that of the mention.
            let is_present = self.existing.as_deref().is_some_and(|existing| !existing.governed_by(&member).is_empty());
            let hint = (is_unstored || is_present).then(|| Element::new("no-store", ns::HINTS));

            let head = Head { to: Some(Jid::from(member)), ..Head::default() };
            MessageStanza { head, kind: MessageKind::Normal, payloads: [mentions.clone()].into_iter().chain(hint).collect() }
        };
        members.into_iter().map(|member| Letter { room: self.jid().clone(), message: copy(member), undelivered: None }).collect()
    }
}

/// Which of the mentioned members count.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Members {
    Absent,
    /// An occupant may have got its copy before it joined.
    All,
}

/// The members who get a copy of a message with this content, if they may read the room.
pub(crate) fn receivers(room: &BareJid, existing: &RoomState, content: &Fragment, which: Members) -> Vec<BareJid> {
    if !existing.config.forward_mentions || !content.as_str().contains(ns::REFERENCE) {
        return Vec::new();
    }

    let text = StanzaWriter::new(StanzaName::Message).fragment(content).finish().for_receiver(room.as_str());
    let Ok(message) = stanza_text::element(&text) else { return Vec::new() };

    let mut members = Vec::new();
    for member in message.children().filter_map(|payload| mentioned(room, existing, payload)) {
        let counts = which == Members::All || existing.governed_by(&member).is_empty();
        if counts && !members.contains(&member) && members.len() < LETTERS_MAX {
            members.push(member);
        }
    }
    members
}

pub(crate) fn is_mention(payload: &Element) -> bool {
    payload.is("reference", ns::REFERENCE) && payload.attribute("type") == Some("mention")
}

/// Returns the member to notify of a mention. `reference` names the member by JID or reserved nick. Returns `None` unless the
/// member has opted in.
fn mentioned(room: &BareJid, existing: &RoomState, reference: &Element) -> Option<BareJid> {
    let uri = reference.attribute("uri").filter(|_| is_mention(reference))?.strip_prefix("xmpp:")?;
    let jid = Jid::parse_lenient(&decoded(uri.split('?').next()?)?).ok()?;
    let account = match jid.to_bare() == *room {
        true => existing.derived.reserved.get(&Nick::of(&jid)?.ok()?)?.clone(),
        false => existing.as_listed(&jid.to_bare()),
    };
    // XEP-0452 §2: a member opts in by registering a nick.
    let opts_in = |affiliate: &Affiliate| affiliate.affiliation >= Affiliation::Member && affiliate.nick.is_some();
    let wants_copies = existing.affiliates.get(&account).is_some_and(|affiliate| opts_in(affiliate));
    (wants_copies && account.local().is_some()).then_some(account)
}

/// Percent-decodes a part of a URI (RFC 3986 §2.1).
fn decoded(text: &str) -> Option<String> {
    let mut parts = text.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}
