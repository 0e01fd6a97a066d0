//! XEP-0424 and XEP-0425: people retract their own messages, and moderators those of others. Newcomers are not shown a retracted message, and the archive
//! forgets its content. Everybody who has it already is told.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Element, Fragment, Iq, IqKind, Message as MessageStanza, ns};

use crate::archive::{Tombstone, place_of};
use crate::change::{Change, Entry, Retraction};
use crate::effect::{Audience, Effect, Message, What};
use crate::features::{archive, history, message};
use crate::occupant::Occupant;
use crate::planted::{self, Bug};
use crate::refusal::Refusal;
use crate::render::occupant_id;
use crate::request::{Context, Request};
use crate::role::Role;
use crate::room::{Existing, Outcome, Room};
use crate::stanza_id;

/// The id that a payload retracts, in either version of XEP-0424.
fn target(payload: &Element) -> Option<&str> {
    let is_old = payload.is("apply-to", ns::FASTEN) && payload.child("retract", ns::RETRACT_OLD).is_some();
    payload.attribute("id").filter(|_| is_old || payload.is("retract", ns::RETRACT))
}

/// XEP-0425 §5: only the room says that a moderator has retracted something, and only its archive has tombstones.
pub(crate) fn check_not_forged(stanza: &MessageStanza) -> Result<(), Refusal> {
    let is_the_rooms = |element: &Element| match element.namespace() {
        ns::RETRACT | ns::RETRACT_OLD => element.name() == "retracted",
        namespace => matches!(namespace, ns::MODERATE | ns::MODERATE_OLD),
    };
    if stanza.payloads.iter().any(|payload| is_the_rooms(payload) || payload.children().any(is_the_rooms)) {
        return Err(Refusal::forbidden("only the room may announce a moderation; moderators request one with an IQ"));
    }
    Ok(())
}

/// A message that the room shows newcomers.
fn shown<'a>(existing: &'a Existing, id: &str) -> Option<&'a Arc<Message>> {
    let subject = existing.subject.as_ref().map(|subject| &subject.message);
    existing.history.iter().chain(subject).find(|message| message.stanza_id == id)
}

/// The message that a client retracts by this one. An id that is not the room's passes as any content does: old clients name
/// messages by their own ids.
pub(crate) fn retracted(
    existing: &Existing,
    occupant: &Occupant,
    stanza: &MessageStanza,
    context: &Context,
) -> Result<Option<CompactString>, Refusal> {
    let mut retracted = None;
    for id in stanza.payloads.iter().filter_map(target) {
        let is_own = match shown(existing, id) {
            Some(message) => message.occupant_id.as_ref() == Some(&occupant.id),
            None if existing.has_sealed(id) => existing.is_sent_by(id, &occupant.id),
            None => continue,
        };
        if !is_own {
            return Err(Refusal::forbidden("you can retract only your own messages; moderators can retract those of others"));
        }
        if retracted.replace(id).is_some_and(|other| other != id) {
            return Err(Refusal::bad_request("a message can retract only one other message"));
        }
    }
    Ok(retracted.filter(|_| context.service.feature_level >= archive::SINCE_LEVEL).map(Into::into))
}

/// Whether the room still shows newcomers this message, and the occupant has said something by it. A retraction says nothing: if it
/// counted, people could retract one by the next, and say a new thing with each.
pub(crate) fn takes_back(existing: &Existing, id: &str) -> bool {
    shown(existing, id).is_some_and(|message| !message.content.as_str().contains("<retract xmlns='urn:xmpp:message-retract:"))
}

/// Newcomers are no longer shown this message, neither as history nor as the subject.
pub(crate) fn forget(existing: &mut Existing, id: &str) {
    history::forget(existing, id);
    existing.subject.take_if(|subject| subject.message.stanza_id == id);
}

/// Both versions of XEP-0425 ask in their own way.
pub(crate) fn decide(room: &Room, iq: &Iq, payload: &Element, request: &Request, context: &Context) -> Result<Outcome, Refusal> {
    let (existing, occupant) = room.must_be_occupant(&request.session)?;
    let asked = if payload.name() == "apply-to" { payload.child("moderate", ns::MODERATE_OLD) } else { Some(payload) };
    let asked = asked.filter(|asked| asked.children().any(|child| child.name() == "retract"));
    let (Some(asked), IqKind::Set) = (asked, iq.kind) else {
        return Err(Refusal::bad_request("a moderation request must be an IQ set with the message id and a retract element"));
    };
    if context.service.feature_level < archive::SINCE_LEVEL {
        return Err(Refusal::service_unavailable("nodes of an older version cannot retract messages; upgrade the cluster first"));
    }
    if occupant.role < Role::Moderator {
        return Err(Refusal::forbidden("only moderators can retract the messages of others"));
    }
    let id = payload.attribute("id").unwrap_or_default();
    // The archive of a room from before level 4 begins with ids that the room cannot check.
    let may_be_old = existing.created.is_none() && stanza_id::is_unsealed(id);
    if shown(existing, id).is_none() && !existing.has_sealed(id) && !may_be_old {
        return Err(Refusal::item_not_found("this room has no message with this id; use the stanza-id that the room assigned"));
    }
    let reason = asked.children().find(|child| child.name() == "reason").map(Element::text).filter(|reason| !reason.is_empty());
    let retraction = Retraction { id: id.into(), by: occupant.nick.clone(), reason };
    message::check_size(&announcement(room, existing, &retraction), context)?;
    Ok(Outcome::Log(Change::Retract(retraction)))
}

/// Adds the moderator and the reason to an element of each version of XEP-0425.
fn moderated(room: &Room, existing: &Existing, retraction: &Retraction, [new, old]: [Element; 2]) -> [Element; 2] {
    let by = room.jid().with_nick(&retraction.by).to_string();
    let moderator = existing.occupants.get(&retraction.by).map(|occupant| occupant_id(&occupant.id));
    let reason = |namespace| retraction.reason.as_deref().map(|reason| Element::new("reason", namespace).with_text(reason));
    let moderated = |namespace| Element::new("moderated", namespace).with("by", &by);
    [
        new.with_child(moderated(ns::MODERATE).with_children(moderator)).with_children(reason(ns::RETRACT)),
        moderated(ns::MODERATE_OLD).with_child(old).with_children(reason(ns::MODERATE_OLD)),
    ]
}

/// What everybody is told, in both versions of the standard.
fn announcement(room: &Room, existing: &Existing, retraction: &Retraction) -> Fragment {
    let retract = [Element::new("retract", ns::RETRACT).with("id", &retraction.id), Element::new("retract", ns::RETRACT_OLD)];
    let [new, old] = moderated(room, existing, retraction, retract);
    Fragment::of([&new, &Element::new("apply-to", ns::FASTEN).with("id", &retraction.id).with_child(old)])
}

pub(crate) fn apply(room: &mut Room, retraction: &Retraction, entry: &Entry) -> Vec<Effect> {
    let Some(existing) = room.existing.as_deref() else { return Vec::new() };
    let message = Arc::new(Message {
        room: room.jid().clone(),
        nick: None,
        occupant_id: None,
        id: None,
        stanza_id: existing.stanza_id(entry, true, None),
        lang: None,
        content: announcement(room, existing, retraction),
        time: entry.time,
        dated: false,
    });
    if let Some(existing) = room.existing.as_deref_mut() {
        forget(existing, &retraction.id);
    }
    vec![Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } }]
}

/// The tombstone that an entry puts into the archive (XEP-0424 §4, XEP-0425 §4). `room` is the room before the entry.
///
/// All replicas must make the same one, also those that lack a part of the archive. So it names the sender only if the room itself
/// can tell: the message is recent, or its sender is in the room.
pub(crate) fn tombstone(room: &Room, entry: &Entry) -> Option<Tombstone> {
    let existing = room.existing.as_deref().filter(|_| !planted::is(Bug::RetractionUnwiped))?;
    let retracted = |by: &str| {
        let stamped = |namespace| Element::new("retracted", namespace).with("stamp", &entry.time.to_string());
        [stamped(ns::RETRACT).with("id", by), stamped(ns::RETRACT_OLD)]
    };
    let (id, content) = match &entry.change {
        Change::Message(said) => {
            let id = said.retracts.as_ref()?;
            let by = message::record(room, said, entry)?;
            (id, retracted(by.id.as_ref().unwrap_or(&by.stanza_id)))
        }
        Change::Retract(retraction) => {
            (&retraction.id, moderated(room, existing, retraction, retracted(&existing.stanza_id(entry, true, None))))
        }
        _ => return None,
    };
    let original = shown(existing, id);
    let present = || existing.occupants.values().find(|occupant| existing.is_sent_by(id, &occupant.id));
    let (nick, occupant_id) = match original {
        Some(original) => (original.nick.clone(), original.occupant_id.clone()),
        None => present().map(|sender| (sender.nick.clone(), sender.id.clone())).unzip(),
    };
    let message = Message {
        room: room.jid().clone(),
        nick,
        occupant_id,
        id: original.and_then(|original| original.id.clone()),
        stanza_id: id.clone(),
        lang: None,
        content: Fragment::of(&content),
        time: entry.time,
        dated: false,
    };
    Some(Tombstone { archive: existing.archive?, index: entry.index, of: place_of(id)?, message: Arc::new(message) })
}
