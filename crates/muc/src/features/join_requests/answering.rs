//! §9.9: an admin lists the requests, and approves or declines one. It need not be in the room.

use conclave_xmpp::{BareJid, DataForm, Element, Field, FormError, FormKind, IqKind, ns};

use super::forms::{ALLOW_VAR, ID_VAR, JID_VAR};
use super::{JoinRequest, RequestChange};
use crate::affiliation::Affiliation;
use crate::change::Change;
use crate::features::admin::{self, Asker};
use crate::features::nickname;
use crate::refusal::Refusal;
use crate::request::{RoomIq, RoomMessage, Service};
use crate::room::{Outcome, Room, RoomState};
use crate::service_request::{ListedRequest, affiliation_item};

/// Whether a form in a message to the room answers a request.
pub(crate) fn is_answer(x: &Element) -> bool {
    let has_verdict = |form: &DataForm| form.fields.iter().any(|field| field.var == ALLOW_VAR);
    DataForm::parse(x).is_ok_and(|form| form.form_type.as_deref() == Some(ns::MUC_REGISTER) || has_verdict(&form))
}

pub(crate) fn decide_form(sent: &RoomMessage, x: &Element) -> Result<Outcome, Refusal> {
    let RoomMessage { room, request, context, .. } = *sent;
    let existing = room.visible_to(&request.session, context)?;
    let asker = admin::asker(room, existing, request, &context.service);
    check_admin(&asker)?;

    let form = DataForm::submitted(x, ns::MUC_REGISTER)?;
    if form.kind == FormKind::Cancel {
        return Ok(Outcome::Nothing);
    }

    let allows = form.get(ALLOW_VAR)?.ok_or_else(|| FormError::new(ALLOW_VAR, "is missing"))?.boolean()?;
    let named = named_in(existing, &form, &context.service)?;
    if allows { approve(room, existing, &asker, named) } else { Ok(decline(&asker, named)) }
}

/// Decides an operator's `<approve/>` or `<decline/>`.
pub(crate) fn decide_for_service(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let jid = iq.payload.attribute("jid").unwrap_or_default();
    let named = waiting_of(iq.existing, &applicant(jid, &iq.context.service)?)?;
    if iq.payload.attribute("asked").is_some_and(|asked| asked.parse() != Ok(named.asked.0 / 1000)) {
        return Err(no_request());
    }

    let asker = iq.asker();
    if iq.payload.name() == "approve" { approve(iq.room, iq.existing, &asker, named) } else { Ok(decline(&asker, named)) }
}

/// Answers `<requests xmlns='urn:conclave:moderation:1'/>`.
pub(crate) fn list(iq: &RoomIq) -> Result<Outcome, Refusal> {
    check_admin(&iq.asker())?;
    if iq.stanza.kind != IqKind::Get {
        return Err(Refusal::bad_request("the list of requests is read-only"));
    }

    let rows = iq.existing.waiting_requests().map(ListedRequest::write);
    Ok(iq.result(Some(&Element::new("requests", ns::MODERATION).with_children(rows))))
}

fn check_admin(asker: &Asker) -> Result<(), Refusal> {
    if asker.authority < Affiliation::Admin {
        return Err(Refusal::forbidden("§9.9: only admins and owners may see and answer requests to join"));
    }
    Ok(())
}

/// The id outranks the address, so that an old form cannot answer a later request of the same name.
fn named_in<'a>(existing: &'a RoomState, form: &DataForm, service: &Service) -> Result<&'a JoinRequest, Refusal> {
    if let Some(id) = form.get(ID_VAR)?.map(Field::value).transpose()? {
        return existing.waiting_requests().find(|request| &*existing.request_id(request) == id).ok_or_else(no_request);
    }

    let jid = form.get(JID_VAR)?.ok_or_else(|| FormError::new(JID_VAR, "is missing"))?.value()?;
    waiting_of(existing, &applicant(jid, service)?)
}

fn applicant(text: &str, service: &Service) -> Result<BareJid, Refusal> {
    let jid = service.address(text).map_err(|cause| FormError::new(JID_VAR, format!("must be a JID: {cause}")))?;
    Ok(jid.to_bare())
}

fn waiting_of<'a>(existing: &'a RoomState, jid: &BareJid) -> Result<&'a JoinRequest, Refusal> {
    existing.request_of(jid).filter(|request| request.is_waiting()).ok_or_else(no_request)
}

fn no_request() -> Refusal {
    Refusal::item_not_found("§9.9: no such request is waiting; it may have been answered, or have expired")
}

/// The applicant gets its nick only if that is still free. Otherwise the approval would kick the occupant who has it.
fn approve(room: &Room, existing: &RoomState, asker: &Asker, request: &JoinRequest) -> Result<Outcome, Refusal> {
    let JoinRequest { jid, nick, .. } = request;
    let is_taken = nickname::is_reserved_for_others(existing, jid, nick) || nickname::other_bearer(existing, jid, nick).is_some();
    let item = affiliation_item(jid.as_str(), "member").with_some("nick", (!is_taken).then_some(nick.as_str()));

    let moderation = admin::decide_items(room, asker, &[&item])?;
    debug_assert!(!moderation.items.is_empty(), "{jid} waits although it is a member");
    Ok(Outcome::Log(Change::Moderate(moderation)))
}

fn decline(asker: &Asker, request: &JoinRequest) -> Outcome {
    Outcome::Log(Change::Request(RequestChange::Declined { jid: request.jid.clone(), actor: asker.actor.clone() }))
}
