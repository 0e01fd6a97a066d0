//! Slow mode (XEP-0500): each user must wait between two groupchat messages. Admins and owners are exempt.

use std::sync::Arc;

use conclave_xmpp::{Condition, ErrorKind, Field, FieldKind, ns};

use crate::affiliation::Affiliation;
use crate::change::Slowed;
use crate::clock::ClockTime;
use crate::config::{ConfigField, number_of};
use crate::legacy;
use crate::occupant::Occupant;
use crate::recent::Keyed;
use crate::refusal::Refusal;
use crate::request::RoomMessage;
use crate::room::RoomState;

/// The longest slow-mode wait that a room can set: one day. A room that needs more should be moderated instead.
const SECONDS_MAX: u32 = 86_400;

/// How many senders a room tracks for each occupant that it may have, since those who have left still wait. Beyond that it forgets
/// the earliest sender. If it refused new ones instead, guests could fill the list and silence the room.
const SPEAKERS_PER_OCCUPANT: u32 = 2;

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_slow_mode_duration",
    needs: None,
    show: |var, config| {
        let field = Field::new(FieldKind::TextSingle, var, &config.slow_mode_seconds.to_string());
        field.label("Slow mode: seconds that each user must wait between messages; 0 to disable").range(0, SECONDS_MAX)
    },
    set: |config, field, _| {
        config.slow_mode_seconds = number_of(field, SECONDS_MAX)?;
        Ok(())
    },
};

/// A sender who has to wait before the next message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SlowedSender {
    /// The sender's occupant id. It is the same for all nicks and sessions of an account.
    pub id: Arc<str>,
    /// When the sender last sent a message.
    pub spoke: ClockTime,
}

impl Keyed for SlowedSender {
    fn key(&self) -> &Arc<str> {
        &self.id
    }
}

/// Refuses a message if slow mode still makes its sender wait. Otherwise returns the current time, at which the next wait begins.
/// Returns `None` if slow mode is off, the message has no body, or the sender is an admin or owner.
pub(crate) fn check(sent: &RoomMessage, existing: &RoomState, occupant: &Occupant) -> Result<Option<Slowed>, Refusal> {
    let RoomMessage { stanza, context, .. } = *sent;
    let seconds = existing.config.slow_mode_seconds;
    let has_body = stanza.payloads.iter().any(|payload| payload.is("body", ns::CLIENT));
    if seconds == 0 || !has_body || existing.authority(&occupant.jid, &context.service) >= Affiliation::Admin {
        return Ok(None);
    }

    let last = legacy::speaker(existing, &occupant.id).or_else(|| existing.speakers.get(&occupant.id).map(Arc::as_ref));
    let wait = last.map_or(0, |last| last.spoke.plus(milliseconds(existing)).0.saturating_sub(context.clock.0));
    if wait > 0 {
        let left = wait.div_ceil(1000);
        let text = format!("this room is in slow mode: wait {seconds} seconds between two messages. Try again in {left} seconds");
        return Err(Refusal::new(Condition::PolicyViolation, text).kind(ErrorKind::Wait));
    }

    let speakers_max = context.service.occupants_max.saturating_mul(SPEAKERS_PER_OCCUPANT);
    Ok(Some(Slowed { spoke: context.clock, speakers_max: Some(speakers_max) }))
}

fn milliseconds(existing: &RoomState) -> u64 {
    u64::from(existing.config.slow_mode_seconds) * 1000
}

/// Records that a user has sent a message, and forgets the senders whose wait is over.
pub(crate) fn note(existing: &mut RoomState, id: Arc<str>, slowed: Slowed) {
    let speaker = SlowedSender { id, spoke: slowed.spoke };
    let wait = milliseconds(existing);
    let has_waited = |earlier: &SlowedSender| earlier.spoke.plus(wait) <= slowed.spoke;

    let Some(speakers_max) = slowed.speakers_max else {
        legacy::note_speaker(existing, speaker, has_waited);
        return;
    };
    legacy::convert_speakers(existing);

    let speakers = &mut existing.speakers;
    speakers.push(speaker);
    while speakers.size() > speakers_max as usize || speakers.oldest().is_some_and(|oldest| has_waited(oldest)) {
        speakers.remove_oldest();
    }
}
