//! What the user reads in the room if a repair cannot restore everything.

use std::slice::from_ref;

use conclave_xmpp::{Element, Feature, Session, StanzaName, StanzaWriter, ns};

use super::{Repairing, SeatAbroad};
use crate::{Decision, Delivery};

/// A user whose last private message in a room is older than a day awaits no answer. A notice for all would be noise.
const WHISPER_MS_MAX: u64 = 24 * 60 * 60 * 1000;

const BROKEN: &str = "The connection to this room's server broke.";
const MISSING_LINES: &str = "Messages may be missing here.";
const LOST_WHISPER: &str = "A private message to you may have been lost.";
const STALE_LIST: &str = "The occupants, their roles and the subject may be out of date until you join again.";
const OUT_OF_REACH: &str = "This room's server cannot be reached. You stay in the room while your server keeps trying.";

pub(super) fn tell_of_missing_lines(decision: &mut Decision, session: &Session, seat: &SeatAbroad) {
    tell_user(decision, session, seat, &format!("{BROKEN} {MISSING_LINES}"));
    decision.seat_counts.incomplete_repairs += 1;
}

impl Repairing<'_> {
    pub(super) fn tell_of_outage(&mut self) {
        tell_user(self.decision, self.session, &self.seat, OUT_OF_REACH);
    }

    /// Sends one notice of all that the repair has not restored, if there is anything.
    pub(super) fn tell_of_losses(&mut self) {
        let mut losses = Vec::new();

        if self.repair.is_incomplete {
            losses.push(MISSING_LINES);
            self.decision.seat_counts.incomplete_repairs += 1;
        }

        let last_whisper = self.view().and_then(|view| view.last_whisper);
        if last_whisper.is_some_and(|time| self.repair.began < time.saturating_add(WHISPER_MS_MAX)) {
            losses.push(LOST_WHISPER);
        }

        let is_stale = self.decision.has(Feature::RoomViews) && !self.knows_who_is_gone();
        if is_stale && !self.seat.has_stale_list {
            losses.push(STALE_LIST);
        }
        self.seat.has_stale_list = is_stale;

        if !losses.is_empty() {
            tell_user(self.decision, self.session, &self.seat, &format!("{BROKEN} {}", losses.join(" ")));
        }
    }
}

/// Writes a line into the user's view of a room. It comes from a nick, because Gajim and Converse lose a line of the room itself.
fn tell_user(decision: &mut Decision, session: &Session, seat: &SeatAbroad, text: &str) {
    let from = format!("{}/{}", seat.occupant.to_bare(), session.jid.domain());
    let id = format!("notice-{:016x}", decision.random());

    let notice = StanzaWriter::new(StanzaName::Message)
        .attribute("from", &from)
        .attribute("id", &id)
        .attribute("type", "groupchat")
        .element(&Element::new("body", ns::CLIENT).with_text(text));
    decision.send(from_ref(session), Delivery::Session, &notice.finish());
}
