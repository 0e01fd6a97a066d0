//! Idle rooms. A room records when it was last used.

use conclave_xmpp::timestamp::DAY_MS;
use conclave_xmpp::{Element, Timestamp, ns};

use crate::ClockGaps;
use crate::features::destroy;
use crate::refusal::Refusal;
use crate::request::Context;
use crate::room::{Outcome, Room, RoomState};

/// The precision of a room's time of last use: one hour. A busy room thus stores that time once an hour, not with each message.
const EXACT_TO_MS: u64 = 3_600_000;

impl RoomState {
    /// Records that the room was used at `time`.
    pub(crate) fn note_use(&mut self, time: Timestamp) {
        if self.used.is_none_or(|used| used.plus(EXACT_TO_MS) <= time) {
            self.used = Some(time);
        }
    }
}

impl Room {
    /// The time of last use if the room is empty, has no request to join, and has been idle for `days` days; otherwise `None`.
    /// The `gaps` do not count as idle time.
    pub fn idle_for(&self, days: u32, now: Timestamp, gaps: &ClockGaps) -> Option<Timestamp> {
        let existing = self.existing.as_deref().filter(|existing| existing.occupants.is_empty() && !self.has_join_requests())?;
        let latest = gaps.before(now, u64::from(days) * DAY_MS + EXACT_TO_MS);
        existing.used.filter(|used| *used <= latest)
    }

    /// False only if neither the archive nor the history has a message dated `since` or later.
    ///
    /// Each entry that adds a message is a use, and no message is dated after its entry, not even an imported one.
    pub fn may_have_messages_since(&self, since: Timestamp) -> bool {
        let Some(existing) = self.existing.as_deref() else { return false };

        let is_recent = existing.used.is_none_or(|used| since < used.plus(EXACT_TO_MS));
        is_recent && (existing.archive.is_some() || !existing.history.is_empty())
    }

    /// Whether the time of last use is unknown, as in rooms from before feature level 3. The time of the last message cannot
    /// stand in for it: a room might keep no history, or have occupants who never write.
    pub fn lacks_time_of_use(&self) -> bool {
        self.existing.as_deref().is_some_and(|existing| existing.used.is_none())
    }

    /// Marks the room as used at `time`.
    pub fn take_for_used(&mut self, time: Timestamp) {
        if let Some(existing) = self.existing.as_deref_mut() {
            existing.note_use(time);
        }
    }
}

/// Destroys the room if it is still idle. The check is repeated here, because a user may have joined since the room was selected
/// for removal.
pub(crate) fn destroy(room: &Room, asked: &Element, context: &Context) -> Result<Outcome, Refusal> {
    let days = asked.attribute("idle-days").and_then(|days| days.parse().ok());
    let days: u32 = days.ok_or_else(|| Refusal::bad_request("the number of days is missing"))?;
    let end = asked.child("destroy", ns::MUC_OWNER).ok_or_else(|| Refusal::bad_request("the destroy element is missing"))?;
    match room.existing.as_deref().filter(|_| room.idle_for(days, context.now, &context.service.clock_gaps).is_some()) {
        Some(existing) => destroy::decide(room, existing, end, context),
        None => Err(Refusal::conflict("the room is in use, or was used recently")),
    }
}
