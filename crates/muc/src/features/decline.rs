//! §7.8.2: an invitee declines. The decline comes from outside the room and reaches the inviter through the room.

use std::collections::BTreeSet;

use conclave_xmpp::{BareJid, Condition, Element, Jid, Nick, Session, StanzaError, StanzaName, StanzaWriter, ns};

use crate::affiliation::Affiliation;
use crate::effect::{Audience, Effect, What};
use crate::features::{admin, inviters, private_message, timed};
use crate::refusal::Refusal;
use crate::request::{Context, RoomMessage, RoomRequest};
use crate::room::{Outcome, Room, RoomState};

pub(crate) fn decide(sent: &RoomMessage, decline: &Element) -> Result<Outcome, Refusal> {
    let RoomMessage { room, stanza, request, context } = *sent;
    let existing = room.visible_to(&request.session, context)?;
    let decliner = request.session.jid.to_bare();
    // Refuse declines from users who cannot have a valid invitation: outcasts, and non-members of a members-only room.
    match existing.authority(&decliner, &context.service) {
        Affiliation::Outcast => return Err(Refusal::forbidden("§7.2.7: you are banned from this room")),
        Affiliation::None if existing.config.is_members_only_for(&decliner, &context.service) => {
            return Err(Refusal::registration_required("§7.2.6: this room is for members only"));
        }
        _ => {}
    }
    let to = decline.attribute("to").ok_or_else(|| Refusal::bad_request("§7.8.2: a decline must name the inviter in `to`"))?;
    let to = context.service.address(to).map_err(|cause| Refusal::new(Condition::JidMalformed, cause.to_string()))?;
    let reason = decline.child("reason", ns::MUC_USER).map(Element::text);
    admin::REASON.check(reason.as_deref().unwrap_or_default())?;
    let inviters = inviters(room, existing, &decliner, &to, context);
    // Address sessions, not a nick: the nick may pass to another user before the decline is sent.
    let sessions = sessions_of(existing, &inviters);
    if sessions.is_empty() {
        // Send no error if the inviter is absent, because outsiders must not learn who is in the room.
        return Ok(Outcome::Nothing);
    }
    // If several accounts sent invitations under the same nick, all of them get the decline. Omit its `<reason/>` then, because
    // the text is meant for only one of them.
    let reason = reason.filter(|_| inviters.len() == 1 && may_give_reason(existing, request, context));
    let reason = reason.map(|reason| Element::new("reason", ns::MUC_USER).with_text(&reason));
    let declined = Element::new("decline", ns::MUC_USER).with("from", decliner.as_str()).with_children(reason);
    let told = StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.jid().as_str())
        .attribute_some("id", stanza.head.id.as_deref())
        .element(&Element::new("x", ns::MUC_USER).with_child(declined))
        .finish();
    let what = What::Relayed { stanza: told, sender: vec![request.session.jid.clone().into(), room.jid().clone().into()] };
    Ok(Outcome::Send(vec![Effect::Send { to: Audience::Sessions(sessions.into()), what }]))
}

/// §7.8.2: tells the inviters that the invitee's server has returned an invitation. Only the error's condition passes, because
/// its text could be abused as a private message.
pub(crate) fn undelivered(sent: &RoomMessage) -> Outcome {
    let RoomMessage { room, stanza, request, context } = *sent;
    let invitee = request.session.jid.to_bare();
    let error =
        stanza.payloads.iter().find(|payload| payload.is("error", ns::CLIENT) && context.service.domains.is_remote(&invitee));
    let Some((existing, error)) = room.existing.as_deref().zip(error) else { return Outcome::Nothing };
    let invitations = inviters::valid(existing, context.now).filter(|invited| invited.invitee == invitee);
    let sessions = sessions_of(existing, &invitations.map(|invited| invited.inviter.clone()).collect());
    if sessions.is_empty() {
        return Outcome::Nothing;
    }
    let text =
        format!("the invitation did not reach {invitee}: its server answered {}", StanzaError::condition_of(error).as_str());
    let error = StanzaError::new(Condition::RecipientUnavailable).text(text).to_element();
    let told = private_message::error_from(room.jid().as_str(), stanza.head.id.as_deref(), &error);
    Outcome::Send(vec![Effect::Send { to: Audience::Sessions(sessions.into()), what: What::Stanza(told) }])
}

fn sessions_of(existing: &RoomState, accounts: &BTreeSet<BareJid>) -> Vec<Session> {
    let present = existing.occupants.values().filter(|occupant| accounts.contains(&occupant.jid));
    present.flat_map(|occupant| &occupant.seats).map(|seat| seat.session.clone()).collect()
}

/// Whether the room forwards the `<reason/>` of a decline. That text could be abused as a private message, so the decliner must
/// be allowed to send private messages. In a room with a password or guarded joins, the decliner must also be an occupant,
/// affiliated or invited.
fn may_give_reason(existing: &RoomState, request: &RoomRequest, context: &Context) -> bool {
    let decliner = &request.session.jid.to_bare();
    let authority = existing.authority(decliner, &context.service);
    let is_invited = || inviters::valid(existing, context.now).any(|invited| invited.invitee == *decliner);
    let is_open = existing.config.secret.is_none() && !request.guard.joins;
    let could_enter = is_open || authority >= Affiliation::Member || is_invited();
    let on_entry = could_enter.then(|| timed::role_of(existing, decliner, existing.default_role(authority)));
    let role = existing.occupants_of(decliner).iter().map(|occupant| occupant.role).max().or(on_entry);
    role.is_some_and(|role| private_message::may_send(existing, decliner, role))
}

/// Finds the accounts that should receive a decline. `to` names the inviter: by occupant JID in a semi-anonymous room, and by
/// real JID otherwise. A nick can change hands, so an occupant JID means the accounts that sent invitations under that nick.
fn inviters(room: &Room, existing: &RoomState, decliner: &BareJid, to: &Jid, context: &Context) -> BTreeSet<BareJid> {
    let mut invitations = inviters::valid(existing, context.now).filter(|invited| invited.invitee == *decliner);
    let account = to.to_bare();
    if account == *room.jid() {
        let nick = Nick::of(to).and_then(Result::ok);
        return invitations
            .filter(|invited| nick.as_ref() == Some(&invited.nick))
            .map(|invited| invited.inviter.clone())
            .collect();
    }
    let is_known = existing.config.non_anonymous || invitations.any(|invited| invited.inviter == account);
    is_known.then_some(account).into_iter().collect()
}
