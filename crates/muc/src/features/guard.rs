//! Guarded rooms ask the backend before a join or a message (I36).
//!
//! The room decides as any other. The guard then looks at the change, not at the stanza, so no kind of stanza gets around it. A
//! change that needs a verdict becomes [`Outcome::Consult`], and the home asks the room again when it has one.
//!
//! Where messages are guarded, the room removes the text that the backend is not asked about: that of presences, invitations,
//! declines and errors. The room rebuilds the payloads that it keeps, because any attribute or child could carry text.

use std::sync::Arc;

use conclave_xmpp::{Condition, Element, ErrorKind, Message, MessageKind, Nick, Presence, Stanza, StanzaError, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Join};
use crate::consent::{Consultation, Guard, Purpose, Question, Requested, Verdict};
use crate::features::join_requests::RequestChange;
use crate::features::{nickname, retraction};
use crate::message_view::MessageView;
use crate::occupant::Occupant;
use crate::planted::{self, Bug};
use crate::refusal::{By, Refusal};
use crate::request::{Context, RequestBody, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

/// RFC 6121 §4.7.2.1.
const SHOWS: [&str; 4] = ["away", "chat", "dnd", "xa"];

/// RFC 6120 §8.3.2.
const ERROR_KINDS: [&str; 5] = ["auth", "cancel", "continue", "modify", "wait"];

/// The length of an avatar's SHA-1 hash (XEP-0153 §3.1).
const HASH_DIGITS: usize = 40;

pub(crate) fn decide(room: &Room, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
    if room.is_asked_by_its_service(request) {
        return room.decide_by_own_rules(&RoomRequest { guard: Guard::default(), ..request.clone() }, context);
    }
    if let Some(Verdict::Deny(reason)) = &request.guard.verdict {
        return Err(denial(request, reason.as_deref()));
    }

    let what = if request.guard.messages { stripped(&request.what) } else { request.what.clone() };
    let request = &RoomRequest { what, ..request.clone() };
    let outcome = room.decide_by_own_rules(request, context)?;

    let requested = match &outcome {
        Outcome::Log(change) if request.guard.verdict.is_none() => {
            requested_join(room, change, request).or_else(|| requested_message(room, change, request, context))
        }
        _ => None,
    };
    let Some(requested) = requested else { return Ok(outcome) };

    let question = Question { room: room.jid().clone(), time: context.now, requested };
    Ok(Outcome::Consult(Box::new(Consultation { question, if_allowed: outcome })))
}

/// The nick under which a session joins, if the guard determines it.
///
/// An account that has a seat joins under that seat's nick, so a failover does not depend on the backend. Its client may still ask
/// for the nick that the backend has replaced.
pub(crate) fn joining_nick(existing: &RoomState, request: &RoomRequest, asked: &Nick) -> Option<Nick> {
    if !request.guard.lacks_join_verdict() {
        return request.guard.assigned_nick().cloned();
    }

    let jid = request.session.jid.to_bare();
    let asked = nickname::as_read(existing, &jid, asked);
    let own = || existing.occupants.of_account(&jid);
    let occupant = own()
        .find(|occupant| occupant.nick == asked)
        .or_else(|| own().find(|occupant| occupant.seat(&request.session.jid).is_some()))
        .or_else(|| own().find(|occupant| occupant.seats.iter().any(|seat| seat.detached.is_some())))
        .or_else(|| own().next())?;
    Some(occupant.nick.clone())
}

/// Whether the backend must be asked before the account takes `nick`. It may assign another, so a conflict does not count yet.
pub(crate) fn must_ask(existing: &RoomState, request: &RoomRequest, nick: &Nick) -> bool {
    request.guard.lacks_join_verdict()
        && existing.occupants.get(nick).is_none_or(|occupant| occupant.jid != request.session.jid.to_bare())
}

/// The role of a new occupant, if the backend has assigned one. Admins stay moderators, and a timed mute outranks the backend.
pub(crate) fn joining_role(existing: &RoomState, request: &RoomRequest, authority: Affiliation) -> Option<Role> {
    let role = request.guard.assigned_role().filter(|_| authority < Affiliation::Admin)?;
    let is_muted = existing.muted.contains_key(&request.session.jid.to_bare());
    Some(if is_muted { Role::Visitor } else { role })
}

/// Whether the assigned role has voice. Only a visitor needs to keep that: a later mute notes the voice of the others.
pub(crate) fn assigned_voice(request: &RoomRequest, joining_role: Role) -> Option<bool> {
    let assigned = request.guard.assigned_role()?;
    (joining_role == Role::Visitor).then_some(assigned > Role::Visitor)
}

pub(crate) fn is_assigned_visitor(request: &RoomRequest) -> bool {
    request.guard.assigned_role() == Some(Role::Visitor)
}

/// Whether the backend has denied the occupant the voice that options and memberships give. A seat from before feature level 20
/// knows that only until its role changes.
pub(crate) fn withholds_voice(occupant: &Occupant) -> bool {
    occupant.is_assigned_visitor || occupant.assigned_voice == Some(false)
}

/// The role that `affiliation` gives an occupant who is in the room already.
pub(crate) fn default_role(existing: &RoomState, occupant: &Occupant, affiliation: Affiliation) -> Role {
    match existing.entry_role(&occupant.jid, affiliation) {
        Role::Participant if withholds_voice(occupant) => Role::Visitor,
        role => role,
    }
}

/// A creator becomes the owner. So the backend must have known of the creation, and must not have limited the user to a role.
pub(crate) fn check_creation(request: &RoomRequest, context: &Context) -> Result<(), Refusal> {
    let Some(Verdict::Allow(assignment)) = &request.guard.verdict else { return Ok(()) };
    if planted::is(Bug::ViewerOwnsRoom) {
        return Ok(());
    }

    if assignment.role.is_some() && !context.service.admins.contains(&request.session.jid.to_bare()) {
        return Err(Refusal::not_allowed("§10.1.1: this room does not exist, and you may not create it").by(By::Service));
    }
    if !assignment.covers_creation {
        return Err(Refusal::no_room("the room has ended while your join waited for approval; try again").kind(ErrorKind::Wait));
    }
    Ok(())
}

fn denial(request: &RoomRequest, reason: Option<&str>) -> Refusal {
    let refusal = Refusal::new(Condition::Forbidden, reason.unwrap_or("this room does not allow that").to_owned());
    match request.what.stanza() {
        Some(Stanza::Presence(_)) => refusal.at_the_door(),
        _ => refusal.by(By::Room),
    }
}

fn requested_join(room: &Room, change: &Change, request: &RoomRequest) -> Option<Requested> {
    if !request.guard.joins {
        return None;
    }

    let nick = match change {
        Change::Join(Join { nick, .. }) | Change::Register { nick, .. } => nick,
        Change::Admit(admission) => &admission.join.nick,
        Change::Rename(rename) => &rename.to,
        Change::Request(RequestChange::Made(asked)) => &asked.nick,
        _ => return None,
    };

    // A registration or a request to join outlasts the seat, so it needs a yes of its own.
    let existing = room.existing.as_deref();
    let is_new = matches!(change, Change::Register { .. } | Change::Request(_))
        || existing.is_none_or(|existing| must_ask(existing, request, nick));

    let jid = request.session.jid.to_bare();
    let affiliation = existing.map_or(Affiliation::None, |existing| existing.affiliation(&jid));
    is_new.then(|| Requested::Join { jid, nick: nick.clone(), affiliation, creates_room: room.is_absent() })
}

fn requested_message(room: &Room, change: &Change, request: &RoomRequest, context: &Context) -> Option<Requested> {
    let stanza = request.what.stanza().filter(|_| request.guard.messages)?;
    if matches!(stanza, Stanza::Message(message) if message.is_only_signal()) {
        return None;
    }

    let (content, kind) = match change {
        Change::Message(said) if retraction::is_without_text(&said.content) => return None,
        Change::Message(said) => (&said.content, Purpose::Groupchat),
        Change::Subject { said, text } => (&said.content, Purpose::Subject(text.clone())),
        Change::Private(private) => (&private.content, Purpose::Private(private.to.clone())),
        _ => return None,
    };

    let sender = room.occupant_of(&request.session).map(|(_, occupant)| occupant);
    let message = MessageView {
        client_id: stanza.head().id.as_deref().map(str::to_owned),
        time: context.now,
        nick: sender.map(|sender| sender.nick.clone()),
        jid: Some(request.session.jid.to_bare()),
        occupant_id: sender.map(|sender| sender.id.to_string()),
        ..MessageView::of_content(content)
    };
    Some(Requested::Message { message: Box::new(message), kind })
}

fn stripped(what: &RequestBody) -> RequestBody {
    let stanza = match what.stanza() {
        None => return RequestBody::Gone { presence: Vec::new() },
        Some(Stanza::Presence(Presence { head, kind, payloads })) => {
            let payloads = payloads.iter().filter_map(presence_payload).collect();
            Stanza::Presence(Presence { head: head.clone(), kind: *kind, payloads })
        }
        Some(Stanza::Message(Message { head, kind, payloads })) if *kind != MessageKind::Groupchat => {
            let payloads = payloads.iter().map(message_payload).collect();
            Stanza::Message(Message { head: head.clone(), kind: *kind, payloads })
        }
        Some(Stanza::Message(_) | Stanza::Iq(_)) => return what.clone(),
    };
    RequestBody::Stanza(Arc::new(stanza))
}

fn presence_payload(payload: &Element) -> Option<Element> {
    match (payload.name(), payload.namespace()) {
        // The room reads these, and relays none of them.
        (_, ns::MUC | ns::MUC_USER | ns::MUC_ADMIN) => Some(payload.clone()),
        ("error", ns::CLIENT) => Some(bare_error(payload)),
        ("show", ns::CLIENT) => with_valid_text(payload, |show| SHOWS.contains(&show)),
        ("x", ns::VCARD_UPDATE) => {
            let photo = payload.child("photo", ns::VCARD_UPDATE).and_then(|photo| with_valid_text(photo, is_hash_or_empty));
            Some(emptied(payload).with_children(photo))
        }
        _ => None,
    }
}

/// The room relays other payloads only in a private message, about which it asks.
fn message_payload(payload: &Element) -> Element {
    match (payload.name(), payload.namespace()) {
        ("error", ns::CLIENT) => bare_error(payload),
        ("x", ns::MUC_USER) => emptied(payload).with_children(payload.children().map(without_reason)),
        _ => payload.clone(),
    }
}

/// Strips an `<invite/>` or a `<decline/>`. Of a `<continue/>`, the room relays only the thread.
fn without_reason(element: &Element) -> Element {
    emptied(element).with_some("to", element.attribute("to")).with_children(element.child("continue", ns::MUC_USER).cloned())
}

pub(crate) fn bare_error(error: &Element) -> Element {
    let condition = StanzaError::condition_of(error);
    let kind = error.attribute("type").filter(|kind| ERROR_KINDS.contains(kind)).unwrap_or(condition.usual_kind().as_str());
    emptied(error).with("type", kind).with_child(Element::new(condition.as_str(), ns::STANZA_ERRORS))
}

fn with_valid_text(element: &Element, is_valid: impl Fn(&str) -> bool) -> Option<Element> {
    let text = element.text();
    is_valid(&text).then(|| emptied(element).with_text(&text))
}

fn is_hash_or_empty(text: &str) -> bool {
    text.is_empty() || (text.len() == HASH_DIGITS && text.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

fn emptied(element: &Element) -> Element {
    Element::new(element.name(), element.namespace())
}
