//! Groupchat messages (XEP-0045 §7.4).

use std::sync::Arc;

use conclave_xmpp::stanza::ID_BYTES_MAX;
use conclave_xmpp::{Condition, Element, Feature, Fragment, Limit, Message as MessageStanza, Nick, StanzaName, StanzaWriter, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Entry, Said};
use crate::effect::{Audience, Effect, GroupchatMessage, What};
use crate::features::{correction, history, listed, retraction, slow_mode, subject};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::render::{cleaned_message, is_senders_stamp, occupant_id};
use crate::request::{Context, RoomMessage};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

/// The size limit for a client-assigned message id. It bounds the memory for a retraction. A retraction searches the archive for
/// corrections, and that search holds thousands of ids at once.
pub(crate) const ID: Limit = Limit::bytes("a message id", ID_BYTES_MAX);

pub(crate) fn decide(sent: &RoomMessage) -> Result<Outcome, Refusal> {
    let RoomMessage { room, stanza, request, context } = *sent;
    let (existing, occupant) = room.must_be_occupant(&request.session)?;
    let mut said = said(existing, occupant, stanza, context);
    check_size(&said.content, context)?;
    stanza.payloads.iter().filter_map(message_id).try_for_each(|id| ID.check(id))?;
    retraction::check_not_forged(stanza)?;
    if stanza.is_subject() {
        return subject::decide(existing, occupant, stanza, said);
    }
    let may_speak = check_voice(existing, occupant);
    if stanza.is_unstored_chat_state() {
        return may_speak.map(|()| Outcome::Send(vec![unlogged(room, occupant, &said)]));
    }
    let turn = may_speak.and_then(|()| slow_mode::check(sent, existing, occupant));
    let corrected = correction::target(stanza)?;
    match retraction::named(sent, existing, occupant)? {
        Some(lookup) => {
            let turn = listed::check(room, &request.session.jid, &context.service).and(turn);
            return retraction::decide_own(existing, lookup, said, turn, request, context);
        }
        None => said.slowed = turn?,
    }
    if let Some(id) = corrected
        && let Some(lookup) = correction::check(room, id, request)?
    {
        return Ok(Outcome::LookUp(Box::new(lookup)));
    }
    Ok(Outcome::Log(Change::Message(said)))
}

/// The `id` attribute of a payload that identifies a message, such as a correction or a retraction; `None` for other payloads.
fn message_id(payload: &Element) -> Option<&str> {
    payload.attribute("id").filter(|_| matches!(payload.namespace(), ns::STANZA_ID | ns::CORRECT | ns::RETRACT | ns::FASTEN))
}

fn check_voice(existing: &RoomState, occupant: &Occupant) -> Result<(), Refusal> {
    if occupant.role < Role::Participant {
        let until = existing.muted.get(&occupant.jid).map_or_else(String::new, |muted| format!(" until {}", muted.until.shown));
        let text = format!("§7.4: you have no voice in this room{until}; a moderator can give it to you");
        return Err(Refusal::new(Condition::Forbidden, text));
    }
    Ok(())
}

/// Refuses content that is too large to be copied to every occupant.
pub(crate) fn check_size(content: &Fragment, context: &Context) -> Result<(), Refusal> {
    let limit = Limit::bytes("a stanza that is broadcast to the room", context.service.groupchat_bytes_max);
    limit
        .check(content.as_str())
        .map_err(|long| Refusal::new(Condition::PolicyViolation, format!("{long} (`groupchat_bytes_max`)")))
}

/// Converts an occupant's message to the form that the log stores. Strips the elements that only a room may send.
pub(crate) fn said(existing: &RoomState, occupant: &Occupant, stanza: &MessageStanza, context: &Context) -> Said {
    // §7.9: only an owner may supply a `<delay/>` that replaces the room's timestamp.
    let is_owner = existing.authority(&occupant.jid, &context.service) == Affiliation::Owner;
    Said {
        nick: occupant.nick.clone(),
        id: stanza.head.id.clone(),
        lang: stanza.head.lang.clone(),
        content: cleaned_message(stanza),
        historic: is_historic(stanza),
        dated: is_owner && stanza.payloads.iter().any(|payload| is_senders_stamp(stanza, payload)),
        keyed_id: true,
        retracts: None,
        revisions: Vec::new(),
        skips_history: is_signal(stanza) || stanza.is_only_chat_state(),
        names_session: true,
        feed_only: false,
        unstored_id: stanza.is_talk() && !is_historic(stanza),
        is_archive_paused: !existing.config.archiving
            && existing.archive.is_some()
            && context.service.has(Feature::PausedArchiveIds),
        slowed: None,
        remote: None,
    }
}

/// Whether a message is only a chat marker, a receipt or a reaction. The history omits such messages, because they are so
/// frequent that they would push out the conversation.
fn is_signal(stanza: &MessageStanza) -> bool {
    let is_signal = |payload: &Element| {
        matches!(payload.namespace(), ns::CHAT_MARKERS | ns::RECEIPTS | ns::REACTIONS) && payload.attribute("id").is_some()
    };
    !stanza.is_talk() && stanza.payloads.iter().any(is_signal)
}

/// Whether the room stores the message: it has a body, encrypted content, a file, a chat marker, a reaction or a `store` hint. A
/// hint against storing overrides all of these (XEP-0334).
fn is_historic(stanza: &MessageStanza) -> bool {
    let has = |name, namespace| stanza.payloads.iter().any(|payload| payload.is(name, namespace));
    let kept = has("body", ns::CLIENT)
        || stanza.is_encrypted()
        || has("file-sharing", ns::FILE_SHARING)
        || has("reactions", ns::REACTIONS)
        || has("store", ns::HINTS)
        || stanza.payloads.iter().any(|payload| payload.namespace() == ns::CHAT_MARKERS);
    kept && !has("no-store", ns::HINTS) && !has("no-permanent-store", ns::HINTS)
}

/// Whether `error` replies to a groupchat message that `nick` sent. The error must repeat either the message's `id` or the room's
/// `<stanza-id/>`.
pub(crate) fn is_answered_by(room: &Room, nick: &Nick, error: &MessageStanza) -> bool {
    let Some(existing) = room.existing.as_deref() else { return false };
    let repeated = |payload: &Element| {
        payload.is("stanza-id", ns::STANZA_ID) && payload.attribute("by").is_some_and(|by| by == room.jid().as_str())
    };
    let mut said = existing.history.iter().chain(existing.subject.as_ref().map(|subject| &subject.message));
    error.payloads.iter().any(repeated)
        || error.head.id.is_some() && said.any(|message| message.id == error.head.id && message.nick.as_ref() == Some(nick))
}

/// Broadcasts a chat state without a log entry, and so without a stanza id.
fn unlogged(room: &Room, occupant: &Occupant, said: &Said) -> Effect {
    let stanza = StanzaWriter::new(StanzaName::Message)
        .attribute("from", room.jid().with_nick(&said.nick).as_str())
        .attribute_some("id", said.id.as_deref())
        .attribute("type", "groupchat")
        .attribute_some("xml:lang", said.lang.as_deref())
        .fragment(&said.content)
        .element(&occupant_id(&occupant.id))
        .finish();
    Effect::Send { to: Audience::Everyone, what: What::Stanza(stanza) }
}

pub(crate) fn apply(room: &mut Room, said: &Said, entry: &Entry) -> Vec<Effect> {
    let Some(message) = record(room, said, entry) else { return Vec::new() };
    if let Some((existing, id)) = room.existing.as_deref_mut().zip(said.retracts.as_deref()) {
        retraction::forget(existing, id, &said.revisions);
    }
    if let Some(existing) = room.existing.as_deref_mut().filter(|_| said.historic && !said.skips_history) {
        history::keep(existing, message.clone());
    }
    let speaker = message.occupant_id.clone().zip(said.slowed);
    if let (Some((id, slowed)), Some(existing)) = (speaker, room.existing.as_deref_mut()) {
        slow_mode::note(existing, id, slowed);
    }
    vec![Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } }]
}

/// Builds the message that the room stores and sends. Its stanza id derives from the entry's log index.
pub(crate) fn record(room: &Room, said: &Said, entry: &Entry) -> Option<Arc<GroupchatMessage>> {
    let existing = room.existing.as_deref()?;
    let occupant = existing.occupants.get(&said.nick)?;

    let unstored_id = match said {
        Said { is_archive_paused: true, .. } => existing.id_in_pause(entry, &occupant.id),
        Said { unstored_id: true, historic: false, .. } => existing.unstored_id(entry, &occupant.id),
        _ => None,
    };
    let stanza_id = unstored_id.unwrap_or_else(|| existing.stanza_id(entry, said.keyed_id, Some(&occupant.id)));

    Some(Arc::new(GroupchatMessage {
        room: room.jid().clone(),
        nick: Some(said.nick.clone()),
        occupant_id: Some(occupant.id.clone()),
        id: said.id.clone(),
        stanza_id,
        lang: said.lang.clone(),
        content: said.content.clone(),
        time: entry.time,
        dated: said.dated,
    }))
}
