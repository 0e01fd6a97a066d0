//! The service imports the archive and the subject of a room from another server. Occupants get nothing of that.

use std::sync::Arc;

use conclave_xmpp::{Condition, Element, Feature, ns};

use crate::change::{Change, Entry};
use crate::effect::{Effect, GroupchatMessage};
use crate::features::subject;
use crate::import_export::{BATCH_MESSAGES_MAX, ImportMark, ImportedMessage, LIVE_MARK, NO_ARCHIVE, OLDER_MARK, RoomHead};
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq};
use crate::room::{Outcome, Room};
use crate::state::Subject;

/// A new room inherits a kept archive, and would then have its messages twice.
pub(crate) fn check_no_kept_archive(room: &Room, context: &Context) -> Result<(), Refusal> {
    let text = "the archive of a destroyed room is kept at this address; `conclave room create` brings it back";
    room.kept_archive(context).map_or(Ok(()), |_| Err(Refusal::conflict(text)))
}

pub(crate) fn head(iq: &RoomIq) -> Outcome {
    let mut answer = iq.room.head().map(RoomHead::into_element);
    if let Some(answer) = &mut answer {
        iq.existing.imported.iter().for_each(|mark| mark.write(answer, LIVE_MARK));
        iq.existing.merged.iter().for_each(|mark| mark.write(answer, OLDER_MARK));
        if iq.existing.archive.is_none() {
            answer.set(NO_ARCHIVE, "true");
        }
    }
    iq.result(answer.as_ref())
}

fn mark<'a>(iq: &RoomIq<'a>) -> Result<&'a ImportMark, Refusal> {
    iq.existing.imported.as_ref().ok_or_else(|| Refusal::conflict("the room has had a message since its import began"))
}

/// Appends the messages that follow the last one of their part. A retry therefore adds just those that a failover has lost.
pub(crate) fn decide_messages(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let asked = iq.payload;
    let is_older = asked.attribute("older").is_some();
    let mark = if is_older {
        iq.context.check_level(Feature::OlderParts)?;
        iq.existing.merged.clone().unwrap_or_default()
    } else {
        mark(iq)?.clone()
    };

    if iq.context.disk_full {
        return Err(Refusal::new(Condition::ResourceConstraint, "the disk of a node is full"));
    }
    if asked.children().count() > BATCH_MESSAGES_MAX {
        return Err(Refusal::too_much(format!("a request may have at most {BATCH_MESSAGES_MAX} messages")));
    }
    let mut ids = [asked.attribute("after")].into_iter().chain(asked.children().map(|result| result.attribute("id")));
    let known = ids.position(|id| id == Some(mark.last.as_str()));
    let known = known.ok_or_else(|| Refusal::conflict("another import of this room is under way"))?;
    let (mut changes, mut time) = (Vec::new(), mark.time);
    for result in asked.children().skip(known) {
        let mut imported = ImportedMessage::of_result(iq.room.jid(), result, asked.attribute("shows-jids").is_some())?;
        // Queries and expiry rely on times that never go back.
        time = imported.message.time.max(time).min(iq.context.now);
        Arc::make_mut(&mut imported.message).time = time;
        changes.push(Change::Import(ImportedMessage { is_older, ..imported }));
    }
    Ok(Outcome::LogEach { changes, reply: iq.stanza.result(None) })
}

pub(crate) fn decide_subject(iq: &RoomIq) -> Result<Outcome, Refusal> {
    mark(iq)?;
    let stanza = iq.payload.child("message", ns::CLIENT);
    let text = stanza.and_then(|stanza| stanza.child("subject", ns::CLIENT)).map(Element::text).unwrap_or_default();
    subject::SUBJECT.check(&text)?;
    let message =
        stanza.filter(|_| !text.is_empty()).map(|stanza| ImportedMessage::subject(iq.room.jid(), stanza, iq.context.now));
    let subject = message.transpose()?.map(|message| Subject { message: message.into(), text: text.into() });
    Ok(Outcome::Log(Change::ImportSubject(subject)))
}

pub(crate) fn apply(room: &mut Room, ImportedMessage { message, is_older, .. }: &ImportedMessage, entry: &Entry) -> Vec<Effect> {
    if let Some(existing) = room.existing.as_deref_mut() {
        let mark = if *is_older { &mut existing.merged } else { &mut existing.imported };
        *mark = Some(ImportMark { last: message.stanza_id.clone(), time: message.time });
        existing.archive.get_or_insert(entry.index);
    }
    Vec::new()
}

impl Room {
    /// Call this when `other` has extended the older part of the archive that this room shares.
    pub fn follow_merge(&mut self, other: &Room) {
        if let Some((existing, other)) = self.existing.as_deref_mut().zip(other.existing.as_deref()) {
            existing.merged.clone_from(&other.merged);
        }
    }
}

pub(crate) fn apply_subject(room: &mut Room, subject: &Option<Subject>, entry: &Entry) -> Vec<Effect> {
    if let Some(existing) = room.existing.as_deref_mut() {
        existing.subject = subject.clone().map(|Subject { message, text }| {
            let stanza_id = existing.stanza_id(entry, true, None);
            Subject { message: Arc::new(GroupchatMessage { stanza_id, ..Arc::unwrap_or_clone(message) }), text }
        });
    }
    Vec::new()
}
