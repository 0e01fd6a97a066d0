//! The home leaves a room in the session's name, and tells the client with status 333 (XEP-0045 §11.1). The leave must be real,
//! because some clients rejoin only if their self-ping fails (XEP-0410).
//!
//! A client reads the archive from the last message that it has. So it gets no further message until it has rejoined.

use std::slice::from_ref;

use conclave_xmpp::{Element, Encoded, Jid, Session, Stanza, StanzaName, StanzaWriter, ns};

use super::{SeatAbroad, SeatChange, SeatStage, new_seat};
use crate::{Content, Decision, Delivery, SessionState};

/// A room that still talks after this time has missed the leave, or its answer to the new join is lost.
const ANSWER_MS_MAX: u64 = 30_000;

const LEAVE_ID: &str = "leave-after-gap";

/// Whether this is the leave that goes with the notice of a gap. The client's new join may follow.
pub fn is_leave_after_gap(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Presence(presence) if presence.head.id.as_deref() == Some(LEAVE_ID))
}

/// Takes a line of a room that the session was removed from.
pub(super) fn repeat_if_missed(decision: &mut Decision, session: &Session, seat: &SeatAbroad) {
    if decision.at.clock >= seat.since.saturating_add(ANSWER_MS_MAX) {
        remove(decision, session, seat);
    }
}

pub(super) fn remove(decision: &mut Decision, session: &Session, seat: &SeatAbroad) {
    let Some(mut after) = decision.state.get(session).and_then(|bound| bound.state.as_deref()).cloned() else { return };

    remove_from_room(decision, session, &mut after, seat);
    decision.change_session(session, |state| *state = after);
}

/// Sends the leave and the notice. The same entry changes the seat, so that the leave precedes the client's next join.
/// `state` is the caller's copy, which gets that change too.
pub(super) fn remove_from_room(decision: &mut Decision, session: &Session, state: &mut SessionState, seat: &SeatAbroad) {
    let leave = unavailable(&session.jid).attribute("id", LEAVE_ID).finish();
    decision.post(&session.jid, [seat.occupant.clone()], &Content::Unavailable(leave));

    if seat.stage != SeatStage::Notified {
        decision.send(from_ref(session), Delivery::Session, &notice(&seat.occupant));
        decision.seat_counts.removals += 1;
    }

    let change = SeatChange::Replace(new_seat(decision, &seat.occupant, SeatStage::Notified));
    change.apply(state);
    decision.change_seat(session, change);
}

fn notice(occupant: &Jid) -> Encoded {
    let item = Element::new("item", ns::MUC_USER).with("affiliation", "none").with("role", "none");
    let codes = ["110", "333"].map(|code| Element::new("status", ns::MUC_USER).with("code", code));
    let x = Element::new("x", ns::MUC_USER).with_child(item).with_children(codes);

    let why = Element::new("status", ns::CLIENT).with_text("The connection to the room's server broke; join again");
    unavailable(occupant).element(&why).element(&x).finish()
}

fn unavailable(from: &Jid) -> StanzaWriter {
    StanzaWriter::new(StanzaName::Presence).attribute("from", from.as_str()).attribute("type", "unavailable")
}
