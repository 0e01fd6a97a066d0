//! A member at another server can wish for copies of the talk. They go to its bare JID, and its server wakes the phones
//! that are not in the room. Siskin and Snikket for iOS use this extension of Tigase.

use std::sync::Arc;

use conclave_xmpp::talk::OFFLINE_COPY_ID;
use conclave_xmpp::{BareJid, Condition, DataForm, Element, Field, Jid, Message, Stanza, ns};

use crate::change::Change;
use crate::config::show_boolean;
use crate::effect::{GroupchatMessage, View, What};
use crate::features::absent_members;
use crate::features::access::{self, AbsenceSettings, Viewer};
use crate::import_export;
use crate::refusal::Refusal;
use crate::request::{RoomIq, Service};
use crate::room::{Outcome, Room, RoomState};

const VAR: &str = "{http://tigase.org/protocol/muc}offline";

/// The most wishes of one room. Each copy is a request to a home, and a stanza to another server.
const WISHES_MAX: usize = 100;

/// The copies of one message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OfflineCopies {
    /// The sender's occupant JID, or the room.
    pub from: Jid,
    /// The message.
    pub message: Message,
    /// The members who get it.
    pub to: Vec<BareJid>,
}

/// This cluster pushes for its own accounts.
fn can_wish(jid: &BareJid, service: &Service) -> bool {
    service.domains.is_remote(jid) && jid.local().is_some()
}

fn has_wish(existing: &RoomState, jid: &BareJid) -> bool {
    existing.derived.index.wishes.contains(jid)
}

/// The field of the registration form. Only a private group offers it: in an open room, clients expect the form of §7.10.
pub(super) fn field(iq: &RoomIq, jid: &BareJid) -> Option<Field> {
    let is_set = has_wish(iq.existing, jid);
    let is_offered = can_wish(jid, &iq.context.service) && (is_set || iq.existing.config.members_only);
    is_offered.then(|| show_boolean(VAR, "Get messages while not in the room", is_set))
}

/// The wish of `jid` after it has submitted `form`. A form without the field keeps the wish.
pub(super) fn wish_after(iq: &RoomIq, jid: &BareJid, form: &DataForm) -> Result<bool, Refusal> {
    let was_set = has_wish(iq.existing, jid);
    let Some(field) = form.get(VAR)?.filter(|_| can_wish(jid, &iq.context.service)) else { return Ok(was_set) };
    let is_set = field.boolean()?;
    if was_set || !is_set {
        return Ok(is_set);
    }

    if iq.request.guard.joins {
        return Err(Refusal::not_allowed("each join of this room needs an approval, so it sends no messages to absent members"));
    }
    if access::check(iq.existing, Viewer::Outside(iq.existing.affiliation(jid))).is_err() {
        return Err(Refusal::not_allowed("this room has a password, so it sends no messages to absent members"));
    }
    check_places(iq.existing).map(|()| true)
}

fn check_places(existing: &RoomState) -> Result<(), Refusal> {
    if existing.derived.index.wishes.size() < WISHES_MAX {
        return Ok(());
    }
    let text = format!("this room already sends its messages to the maximum of {WISHES_MAX} absent members");
    Err(Refusal::new(Condition::ResourceConstraint, text))
}

/// `None` if `jid` has this wish already, or no nick.
pub(super) fn change_wish(existing: &RoomState, jid: &BareJid, wants_copies: bool) -> Option<Change> {
    let record = existing.affiliates.get(jid).filter(|record| record.wants_copies != wants_copies)?;
    Some(Change::Register {
        jid: jid.clone(),
        nick: record.nick.clone()?,
        affiliation: record.affiliation,
        is_of_domain: record.is_of_domain,
        wants_copies,
    })
}

/// Marks an `<item/>` of a room's file whose member has the wish.
pub(crate) fn mark() -> Element {
    Element::new("offline-copies", import_export::NS)
}

pub(crate) fn is_marked(item: &Element) -> bool {
    item.child("offline-copies", import_export::NS).is_some()
}

/// Sets a wish as a room's file has it.
pub(super) fn decide_import(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let jid = iq.context.service.address(iq.payload.attribute("jid").unwrap_or_default());
    let jid = iq.existing.as_listed(&jid.map_err(|cause| Refusal::bad_request(cause.to_string()))?.to_bare());
    let wants_copies = is_marked(iq.payload);

    if wants_copies && !has_wish(iq.existing, &jid) {
        if !can_wish(&jid, &iq.context.service) {
            return Err(Refusal::not_allowed("an account of this cluster gets pushes instead"));
        }
        check_places(iq.existing)?;
    }
    Ok(change_wish(iq.existing, &jid, wants_copies).map_or_else(|| iq.result(None), Outcome::Log))
}

impl Change {
    /// Whether this change may end the text of an earlier message.
    pub fn may_retract(&self) -> bool {
        match self {
            Change::Retract(_) => true,
            Change::Message(said) => !said.revisions.is_empty() || said.content.as_str().contains("urn:xmpp:message-retract"),
            _ => false,
        }
    }
}

impl Room {
    /// Whether any member has the wish.
    pub fn has_offline_wishes(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| !existing.derived.index.wishes.is_empty())
    }

    /// Whether the message of this change is one for members with the wish.
    pub fn copies_offline(&self, change: &Change) -> bool {
        let has_hint = |name| absent_members::talk_of(change).is_some_and(|content| content.as_str().contains(name));
        self.has_offline_wishes()
            && absent_members::is_talk(change)
            && !change.may_retract()
            && !["<no-store", "<no-permanent-store"].into_iter().any(has_hint)
    }

    /// The copies of `message` for the members that have the wish, and may read it now. `None` without any.
    ///
    /// A member with a seat gets one too, because only its server knows whether that seat is the phone's.
    pub fn offline_copies(
        &self,
        message: &Arc<GroupchatMessage>,
        author: &BareJid,
        terms: AbsenceSettings,
    ) -> Option<OfflineCopies> {
        let existing = self.existing.as_deref()?;
        let gets_copy = |member: &&BareJid| !member.is_same(author) && terms.lets_read(existing, member);
        let to: Vec<_> = existing.derived.index.wishes.iter().filter(gets_copy).cloned().collect();
        if to.is_empty() {
            return None;
        }

        let sent = What::Message { message: message.clone(), delayed: false }.encode(View::Plain);
        let Ok(Stanza::Message(mut copy)) = Stanza::from_text(&sent.for_receiver(self.jid().as_str())) else { return None };
        debug_assert!(copy.payloads.iter().all(|payload| !payload.is("no-store", ns::HINTS)), "an unstored message is copied");
        copy.head.id = Some(format!("{OFFLINE_COPY_ID}{}", message.stanza_id).into());
        Some(OfflineCopies { from: copy.head.from.clone()?, message: copy, to })
    }
}
