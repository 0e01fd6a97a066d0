//! Slow mode (XEP-0500): everybody waits for a while between two messages to all. Admins and owners of the room do not.

use std::sync::Arc;

use conclave_xmpp::{Condition, ErrorKind, Field, FieldKind, Message as MessageStanza, ns};

use crate::affiliation::Affiliation;
use crate::clock::ClockTime;
use crate::config::{ConfigField, number_of};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::Context;
use crate::room::Existing;

const VAR: &str = "muc#roomconfig_slow_mode_duration";

/// Seconds of the wait, at most: a day. With a longer one the room is better moderated.
const SECONDS_MAX: u32 = 86_400;

/// People whose last message a room remembers, at most. This is as many as a room has by default. If more of them talk within one
/// wait, the first may talk again too early.
const SPEAKERS_MAX: usize = 1000;

pub(crate) const FIELD: ConfigField = ConfigField {
    var: VAR,
    since: 4,
    show: |config| {
        let field = Field::new(FieldKind::TextSingle, VAR, &config.slow_mode_seconds.to_string());
        field.label("Slow mode: seconds that each user must wait between messages; 0 to disable").range(0, SECONDS_MAX)
    },
    set: |config, field, _| {
        config.slow_mode_seconds = number_of(field, SECONDS_MAX)?;
        Ok(())
    },
};

/// A sender who has to wait before the next message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Speaker {
    /// The occupant id, which an account keeps under every nick and in every session.
    pub id: Arc<str>,
    /// When it last spoke.
    pub spoke: ClockTime,
}

/// Refuses a message that comes too early. Returns the present time if the sender has to wait after this one. Only messages with a body count.
pub(crate) fn check(
    existing: &Existing,
    occupant: &Occupant,
    stanza: &MessageStanza,
    context: &Context,
) -> Result<Option<ClockTime>, Refusal> {
    let seconds = existing.config.slow_mode_seconds;
    let has_body = stanza.payloads.iter().any(|payload| payload.is("body", ns::CLIENT));
    if seconds == 0 || !has_body || existing.authority(&occupant.jid, &context.service) >= Affiliation::Admin {
        return Ok(None);
    }
    let last = existing.speakers.iter().filter(|speaker| speaker.id == occupant.id).last();
    let wait = last.map_or(0, |last| last.spoke.plus(milliseconds(existing)).0.saturating_sub(context.clock.0));
    if wait > 0 {
        let left = wait.div_ceil(1000);
        let text = format!("this room is in slow mode: wait {seconds} seconds between two messages. Try again in {left} seconds");
        return Err(Refusal::new(Condition::PolicyViolation, text).kind(ErrorKind::Wait));
    }
    Ok(Some(context.clock))
}

fn milliseconds(existing: &Existing) -> u64 {
    u64::from(existing.config.slow_mode_seconds) * 1000
}

/// Records that a user has sent a message, and drops those whose wait is over.
pub(crate) fn note(existing: &mut Existing, speaker: Speaker) {
    let (now, wait) = (speaker.spoke, milliseconds(existing));
    existing.speakers.enqueue_mut(speaker);
    while existing.speakers.len() > SPEAKERS_MAX || existing.speakers.peek().is_some_and(|first| first.spoke.plus(wait) <= now) {
        existing.speakers.dequeue_mut();
    }
}
