//! Silences the strangers on a shared block list, unless they are members.
//!
//! An outsider maintains the list, so it ends no seat and changes no affiliation. Removing the last occupant would end a temporary
//! room, and wipe its archive.

use std::sync::Arc;

use conclave_xmpp::content::retracted_id;
use conclave_xmpp::{Condition, Element, Iq, IqKind, Jid, Message, MessageKind, Presence, PresenceKind, Session, Stanza, ns};

use crate::affiliation::Affiliation;
use crate::features::guard::bare_error;
use crate::features::join;
use crate::refusal::{By, Refusal};
use crate::request::{RequestBody, RoomRequest, Service};
use crate::room::{Room, addressed_nick};

/// Fails if a list silences `sender` in this room.
pub(crate) fn check(room: &Room, sender: &Jid, service: &Service) -> Result<(), Refusal> {
    if service.ban_lists.is_empty() || !service.is_stranger(sender) {
        return Ok(());
    }

    let jid = sender.to_bare();
    let Some(list) = service.ban_lists.matching(&jid).first().copied() else { return Ok(()) };
    let is_member = room.existing.as_deref().is_some_and(|existing| existing.affiliation(&jid) >= Affiliation::Member);
    if is_member || service.admins.contains(&jid) {
        return Ok(());
    }

    let text = format!("your address or server is on the block list {list}; an admin of the room can make you a member");
    Err(Refusal::new(Condition::Forbidden, text).by(By::Room))
}

/// Refuses the request of a listed address, or returns it without its text. `None` if no list applies.
pub(crate) fn restricted(room: &Room, request: &RoomRequest, service: &Service) -> Result<Option<RoomRequest>, Refusal> {
    let session = &request.session;
    let Err(refusal) = check(room, &session.jid, service) else { return Ok(None) };

    let stanza = match request.what.stanza() {
        None => return Ok(Some(RoomRequest { what: RequestBody::Gone { presence: Vec::new() }, ..request.clone() })),
        Some(Stanza::Presence(presence)) => {
            Stanza::Presence(allowed_presence(room, session, presence).ok_or(refusal.at_the_door())?)
        }
        Some(Stanza::Message(message)) => Stanza::Message(allowed_message(message).ok_or(refusal)?),
        Some(Stanza::Iq(iq)) => Stanza::Iq(allowed_iq(room, session, iq).ok_or(refusal)?),
    };
    Ok(Some(RoomRequest { what: RequestBody::Stanza(Arc::new(stanza)), ..request.clone() }))
}

fn allowed_presence(room: &Room, session: &Session, presence: &Presence) -> Option<Presence> {
    let payloads = match presence.kind {
        // A client that has lost track joins again. After a refusal, it would take itself for absent while it has a seat.
        PresenceKind::Available if join::is_asked_for(presence) && is_own_nick(room, session, presence.head.to.as_ref()) => {
            // The room reads these, and relays neither. A version in the second can be the whole join (XEP-0436).
            let is_for_room = |payload: &&Element| payload.is("x", ns::MUC) || payload.is("x", ns::MUC_USER);
            presence.payloads.iter().filter(is_for_room).cloned().collect()
        }
        PresenceKind::Available | PresenceKind::Probe => return None,
        PresenceKind::Error => vec![error_in(&presence.payloads)],
        _ => Vec::new(),
    };
    Some(Presence { head: presence.head.clone(), kind: presence.kind, payloads })
}

fn allowed_message(message: &Message) -> Option<Message> {
    let payload = match message.kind {
        MessageKind::Error => error_in(&message.payloads),
        // The room then treats it like the retraction of an occupant without voice.
        MessageKind::Groupchat => {
            Element::new("retract", ns::RETRACT).with("id", message.payloads.iter().find_map(retracted_id)?)
        }
        _ => return None,
    };
    Some(Message { head: message.head.clone(), kind: message.kind, payloads: vec![payload] })
}

fn allowed_iq(room: &Room, session: &Session, iq: &Iq) -> Option<Iq> {
    // The occupant who asked must get an answer (I24), but a result could carry text.
    if !iq.is_request() {
        return Some(Iq { head: iq.head.clone(), kind: IqKind::Error, payloads: vec![error_in(&iq.payloads)] });
    }

    let to = iq.head.to.as_ref();
    let is_for_room = to.is_none_or(|to| to.resource().is_none());
    let has_seat = room.nick_of(session).is_some();
    let payload = iq.payload()?;

    let is_allowed = match payload.namespace() {
        // A self-ping must get the true answer (I16).
        ns::PING => payload.name() == "ping" && (is_for_room || !has_seat || is_own_nick(room, session, to)),
        ns::DISCO_INFO | ns::VCARD => is_for_room,
        ns::MAM | ns::UNREAD => is_for_room && has_seat,
        _ => false,
    };
    is_allowed.then(|| iq.clone())
}

fn is_own_nick(room: &Room, session: &Session, to: Option<&Jid>) -> bool {
    let addressed = addressed_nick(to).ok().flatten();
    room.occupant_of(session).is_some_and(|(_, occupant)| addressed.as_ref() == Some(&occupant.nick))
}

/// The condition of the error among these payloads, or else `forbidden`.
fn error_in(payloads: &[Element]) -> Element {
    match payloads.iter().find(|payload| payload.is("error", ns::CLIENT)) {
        Some(error) => bare_error(error),
        None => Element::new("error", ns::CLIENT).with("type", "auth").with_child(Element::new("forbidden", ns::STANZA_ERRORS)),
    }
}
