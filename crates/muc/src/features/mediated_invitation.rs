//! Invitations that an occupant sends through the room (§7.8.2), including those that continue a one-to-one chat (§7.9).

use compact_str::CompactString;
use conclave_xmpp::stanza::ID_BYTES_MAX;
use conclave_xmpp::{BareJid, Condition, Element, Head, Jid, Limit, Message as MessageStanza, MessageKind, StanzaError, ns};

use crate::affiliation::Affiliation;
use crate::change::Moderation;
use crate::features::admin::{self, Asker};
use crate::features::{invitation, inviters};
use crate::letter::{LETTERS_MAX, Letter};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::{Context, RoomMessage, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, RoomState};

const INVITATIONS: Limit = Limit::items("a message", LETTERS_MAX, "invitations");
/// The size limit of the thread id in an invitation's `<continue/>` (§7.9). The room copies the id twice into the message to the
/// invitee.
const THREAD: Limit = Limit::bytes("a thread id", ID_BYTES_MAX);

/// One invitation, as the occupant wrote it.
struct Invitation<'a> {
    to: Jid,
    /// §7.8.2: the inviter's reason; empty if none was given. The room always sends `<reason/>`, because clients expect it.
    reason: String,
    /// §7.9: the `<continue/>` element, if the invitation continues a one-to-one chat.
    continued: Option<&'a Element>,
}

pub(crate) fn decide(sent: &RoomMessage, invites: &[&Element]) -> Result<Outcome, Refusal> {
    let RoomMessage { room, stanza, request, context } = *sent;
    let (existing, inviter) = room.must_be_occupant(&request.session)?;
    check_inviter(existing, inviter, context)?;
    INVITATIONS.check_len(invites.len())?;
    let invitations = invites.iter().map(|invite| read(invite, request, context)).collect::<Result<Vec<_>, _>>()?;
    // §9.2: only admins and owners may know who is banned. To other inviters, a banned user appears to be offline. Since invitations
    // wait for offline users, that means no error.
    let authority = |jid: &BareJid| existing.authority(jid, &context.service);
    let hides_bans = authority(&inviter.jid) < Affiliation::Admin;
    let is_withheld = |invitation: &Invitation| hides_bans && authority(&invitation.to.to_bare()) == Affiliation::Outcast;
    let passed: Vec<&Invitation> = invitations.iter().filter(|invitation| !is_withheld(invitation)).collect();
    let memberships = memberships(sent, existing, &passed)?;
    let invitees = passed.iter().map(|invitation| invitation.to.to_bare()).collect();
    let first = inviters::decide(existing, inviter, invitees, memberships, context);
    let letter = |invitation: &Invitation| Letter {
        room: room.jid().clone(),
        message: message(sent, existing, inviter, invitation),
        undelivered: Some(undelivered(invitation, stanza, request)),
    };
    Ok(Outcome::Letters { first, letters: passed.into_iter().map(letter).collect() })
}

/// Checks that the occupant may invite others. In a members-only room, an invitation grants membership. So only admins and owners
/// may invite there, unless `allow_invites` is set.
fn check_inviter(existing: &RoomState, inviter: &Occupant, context: &Context) -> Result<(), Refusal> {
    if inviter.role < Role::Participant {
        return Err(Refusal::forbidden("§7.8.2: you need voice in this room to invite others"));
    }
    let is_admin = existing.authority(&inviter.jid, &context.service) >= Affiliation::Admin;
    if existing.config.members_only && !existing.config.allow_invites && !is_admin {
        return Err(Refusal::forbidden("§7.8.2: only admins and owners may invite others to this room"));
    }
    Ok(())
}

fn read<'a>(invite: &'a Element, request: &RoomRequest, context: &Context) -> Result<Invitation<'a>, Refusal> {
    let to = invite.attribute("to").ok_or_else(|| Refusal::bad_request("§7.8.2: an invitation must name the invitee in `to`"))?;
    let to = context.service.address(to).map_err(|cause| Refusal::new(Condition::JidMalformed, cause.to_string()))?;
    let service = &context.service;
    let is_reachable = match service.domains.is_remote(&to) {
        true => service.has_gateway(),
        false => [request.session.jid.domain(), service.domains.accounts.as_str()].contains(&to.domain()),
    };
    if to.local().is_none() || !is_reachable {
        return Err(Refusal::new(Condition::ItemNotFound, format!("\"{to}\" is not an account on this server")));
    }
    if !service.direct_messages {
        // The inviter's text would be a direct message.
        return Ok(Invitation { to, reason: String::new(), continued: None });
    }

    let reason = invite.child("reason", ns::MUC_USER).map(Element::text).unwrap_or_default();
    admin::REASON.check(&reason)?;
    let continued = invite.child("continue", ns::MUC_USER);
    THREAD.check(continued.and_then(|chat| chat.attribute("thread")).unwrap_or_default())?;
    Ok(Invitation { to, reason, continued })
}

/// Grants membership to invitees who could not join otherwise; `None` if no invitee needs it. The returned change is committed
/// before the invitations are sent.
fn memberships(sent: &RoomMessage, existing: &RoomState, invitations: &[&Invitation]) -> Result<Option<Moderation>, Refusal> {
    let RoomMessage { room, request, context, .. } = *sent;
    let membership = |invitation: &Invitation| invitation::membership(existing, &invitation.to.to_bare(), &context.service);
    let items = invitations.iter().filter_map(|invitation| membership(invitation).transpose());
    let items = items.collect::<Result<Vec<Element>, _>>()?;
    if items.is_empty() {
        return Ok(None);
    }
    let asker = admin::asker(room, existing, request, &context.service);
    let is_admin = asker.authority >= Affiliation::Admin;
    if !is_admin {
        // An open room gets here only for a stranger. Its other occupants may invite, but not open the room to other servers.
        if asker.authority < Affiliation::Member || !existing.config.allow_invites {
            return Err(Refusal::forbidden("§7.8.2: only admins and owners may invite users of other servers to this room"));
        }
        admin::check_places(existing, items.len())?;
    }
    // The right to invite includes the right to make the invitee a member. So treat the inviter as an admin for this change.
    let asker = Asker { authority: asker.authority.max(Affiliation::Admin), ..asker };
    let moderation = admin::decide_items(room, &asker, &items.iter().collect::<Vec<_>>())?;
    // Record the new memberships in the moderation log only if the inviter is an admin or owner. The log has a limited size, so
    // many invitations from members could push out the moderators' actions.
    Ok(Some(Moderation { is_noted: is_admin, ..moderation }))
}

/// Builds the invitation message for the invitee.
fn message(sent: &RoomMessage, existing: &RoomState, inviter: &Occupant, invitation: &Invitation) -> MessageStanza {
    let RoomMessage { room, stanza, request, .. } = *sent;
    let (jid, reason) = (room.jid().as_str(), &invitation.reason);
    let from = match existing.config.non_anonymous {
        true => request.session.jid.to_string(),
        false => room.jid().with_nick(&inviter.nick).to_string(),
    };
    let direct = Element::new("x", ns::CONFERENCE)
        .with("jid", jid)
        .with_some("password", existing.config.secret.as_deref())
        .with_some("reason", Some(reason.as_str()).filter(|reason| !reason.is_empty()))
        .with_some("continue", invitation.continued.map(|_| "true"))
        .with_some("thread", invitation.continued.and_then(|chat| chat.attribute("thread")));
    let payloads = invitation_from(&from, direct);
    MessageStanza { head: head(invitation.to.clone(), stanza.head.id.clone()), kind: MessageKind::Normal, payloads }
}

/// The payloads of a mediated invitation that says the same as `direct` (XEP-0249 §2), and names the inviter. They include a body
/// and `direct` as fallbacks for clients that do not support §7.8.2.
pub fn invitation_from(from: &str, direct: Element) -> Vec<Element> {
    let room = direct.attribute("jid").unwrap_or_default();
    let reason = direct.attribute("reason").unwrap_or_default();

    let user = |name| Element::new(name, ns::MUC_USER);
    let continued = direct.attribute("continue").map(|_| user("continue").with_some("thread", direct.attribute("thread")));
    let invite = user("invite").with("from", from).with_child(user("reason").with_text(reason)).with_children(continued);
    let password = direct.attribute("password").map(|secret| user("password").with_text(secret));

    let because = if reason.is_empty() { String::new() } else { format!(" ({reason})") };
    let body = format!("{from} invited you to the room {room}{because}");
    vec![user("x").with_child(invite).with_children(password), Element::new("body", ns::CLIENT).with_text(&body), direct]
}

/// The error for the inviter if the invitation is not delivered. It does not reveal whether the invitee blocks the inviter.
fn undelivered(invitation: &Invitation, stanza: &MessageStanza, request: &RoomRequest) -> MessageStanza {
    let text = format!("the invitation did not reach {}: there is no such account, or it takes no message now", invitation.to);
    let error = StanzaError::new(Condition::RecipientUnavailable).text(text).to_element();
    let to = Jid::from(request.session.jid.clone());
    MessageStanza { head: head(to, stanza.head.id.clone()), kind: MessageKind::Error, payloads: vec![error] }
}

fn head(to: Jid, id: Option<CompactString>) -> Head {
    Head { to: Some(to), id, ..Head::default() }
}
