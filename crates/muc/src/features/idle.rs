//! Rooms that nobody uses. From feature level 3 on, a room notes when something last happened in it.

use conclave_xmpp::{Element, Timestamp, ns};

use crate::features::{by_service, destroy};
use crate::refusal::Refusal;
use crate::request::Context;
use crate::room::{Existing, Outcome, Room};

/// The time of the last use is exact to an hour, in milliseconds. So a busy room stores it once an hour, not with each message.
const EXACT_TO_MS: u64 = 3_600_000;

/// A day, in milliseconds.
const DAY_MS: u64 = 86_400_000;

impl Existing {
    /// Notes that something has happened.
    pub fn note_use(&mut self, time: Timestamp) {
        if self.used.is_none_or(|used| used.plus(EXACT_TO_MS) <= time) {
            self.used = Some(time);
        }
    }
}

impl Room {
    /// When the room was last used, if it has no occupants and has been idle for `days` days.
    pub fn idle_for(&self, days: u32, now: Timestamp) -> Option<Timestamp> {
        let existing = self.existing.as_deref().filter(|existing| existing.occupants.is_empty())?;
        let latest = now.minus(u64::from(days) * DAY_MS + EXACT_TO_MS);
        existing.used.filter(|used| *used <= latest)
    }

    /// Whether the room does not know when it was last used, as rooms from before feature level 3. Their last message tells nothing: a room may keep none,
    /// and people may only read.
    pub fn lacks_time_of_use(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.used.is_none())
    }

    /// Takes the room for used at this time.
    pub fn take_for_used(&mut self, time: Timestamp) {
        if let Some(existing) = self.existing.as_deref_mut() {
            existing.note_use(time);
        }
    }
}

/// Destroys the room if it is still idle. A user may have joined since the service listed it.
pub(crate) fn destroy(room: &Room, asked: &Element, context: &Context) -> Result<Outcome, Refusal> {
    by_service::check_level(context)?;
    let days = asked.attribute("idle-days").and_then(|days| days.parse().ok());
    let days: u32 = days.ok_or_else(|| Refusal::bad_request("the number of days is missing"))?;
    let end = asked.child("destroy", ns::MUC_OWNER).ok_or_else(|| Refusal::bad_request("the destroy element is missing"))?;
    match room.existing.as_deref().filter(|_| room.idle_for(days, context.now).is_some()) {
        Some(existing) => destroy::decide(existing, end, context),
        None => Err(Refusal::conflict("the room is in use, or was used recently")),
    }
}
