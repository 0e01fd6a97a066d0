//! §7.8.2: an invitee declines. The decline comes from outside the room and reaches the inviter through the room.

use conclave_xmpp::{BareJid, Condition, Element, Jid, Message as MessageStanza, Nick, StanzaName, StanzaWriter, ns};

use crate::affiliation::Affiliation;
use crate::effect::{Audience, Effect, What};
use crate::features::{admin, private_message, timed};
use crate::refusal::Refusal;
use crate::request::{Context, Request};
use crate::room::{Existing, Outcome, Room};

pub(crate) fn decide(
    room: &Room,
    decline: &Element,
    stanza: &MessageStanza,
    request: &Request,
    context: &Context,
) -> Result<Outcome, Refusal> {
    let existing = room.visible_to(&request.session, context)?;
    let decliner = request.session.jid.to_bare();
    // Those who could not have been invited have no say in the room.
    match existing.authority(&decliner, &context.service) {
        Affiliation::Outcast => return Err(Refusal::forbidden("§7.2.7: you are banned from this room")),
        Affiliation::None if existing.config.members_only => {
            return Err(Refusal::registration_required("§7.2.6: this room is for members only"));
        }
        _ => {}
    }
    let to = decline.attribute("to").ok_or_else(|| Refusal::bad_request("§7.8.2: a decline must name the inviter in `to`"))?;
    let to = Jid::parse(to).map_err(|cause| Refusal::new(Condition::JidMalformed, cause.to_string()))?;
    let reason = decline.child("reason", ns::MUC_USER).map(Element::text);
    admin::check_reason(reason.as_deref().unwrap_or_default())?;
    // Strangers may not learn who is in the room, so they get no error if the inviter is not.
    let Some(inviter) = inviter(room, existing, &to) else { return Ok(Outcome::Nothing) };
    let reason = reason.filter(|_| may_give_reason(existing, &decliner, context));
    let reason = reason.map(|reason| Element::new("reason", ns::MUC_USER).with_text(&reason));
    let declined = Element::new("decline", ns::MUC_USER).with("from", decliner.as_str()).with_children(reason);
    let told = StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.jid().as_str())
        .attribute_some("id", stanza.head.id.as_deref())
        .element(&Element::new("x", ns::MUC_USER).with_child(declined))
        .finish();
    Ok(Outcome::Send(vec![Effect::Send { to: Audience::Occupant(inviter), what: What::Stanza(told) }]))
}

/// The room does not remember its invitations, so a reason is a private message from anybody. The room passes it on only if an
/// occupant of the sender's rank could send one. A password keeps the reasons of strangers out.
fn may_give_reason(existing: &Existing, decliner: &BareJid, context: &Context) -> bool {
    let authority = existing.authority(decliner, &context.service);
    let could_enter = existing.config.secret.is_none() || authority >= Affiliation::Member;
    let on_entry = could_enter.then(|| timed::role_of(existing, decliner, existing.default_role(authority)));
    let role = existing.occupants_of(decliner).iter().map(|occupant| occupant.role).max().or(on_entry);
    role.is_some_and(|role| private_message::may_send(existing, decliner, role))
}

/// The occupant that a decline is for. Invitations name the inviter by its occupant JID in semi-anonymous rooms, and by its real
/// JID in others. Each kind of room takes only what it sent.
fn inviter(room: &Room, existing: &Existing, to: &Jid) -> Option<Nick> {
    if to.to_bare() == *room.jid() {
        let nick = Nick::of(to)?.ok()?;
        return existing.occupants.get(&nick).map(|occupant| occupant.nick.clone());
    }
    let account = Some(to.to_bare()).filter(|_| existing.config.non_anonymous)?;
    existing.occupants.values().find(|occupant| occupant.jid == account).map(|occupant| occupant.nick.clone())
}
