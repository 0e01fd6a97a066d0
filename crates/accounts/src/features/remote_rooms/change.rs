//! The small changes of one seat. Unlike the session's whole state, they fit into any entry, and cost little for each line.

use conclave_xmpp::{BareJid, Session};

use super::{HeldMessage, SeatAbroad, SeatStage, ViewChange, is_occupant_of, is_same_room};
use crate::{AccountStep, Decision, SessionState};

/// A change of a session's seat in a remote room. Since feature level 21.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SeatChange {
    /// Replaces the record for the same room, if there is one. Without a repair, the room's held lines go. With the stage
    /// `Notified`, so do the directed presences to the room. With any stage but `Joined`, so does its view.
    Replace(SeatAbroad),
    /// Holds a line back.
    Hold(HeldMessage),
    /// Removes this many of the room's oldest held lines.
    Release(BareJid, u32),
    /// Changes what the client knows of the room. Since feature level 22.
    View(BareJid, ViewChange),
}

impl SeatChange {
    /// Whether the session leaves the room.
    pub fn is_removal(&self) -> bool {
        matches!(self, SeatChange::Replace(seat) if seat.stage == SeatStage::Notified)
    }

    pub(crate) fn apply(&self, state: &mut SessionState) {
        match self {
            SeatChange::Replace(new) => {
                if let Some(seat) = state.seats.iter_mut().find(|seat| is_same_room(&seat.occupant, &new.occupant)) {
                    seat.clone_from(new);
                }
                if new.repair.is_none() {
                    state.held_lines.retain(|line| !line.is_of(&new.occupant));
                }
                if new.stage != SeatStage::Joined {
                    state.forget_view(&new.occupant);
                }
                if self.is_removal() {
                    state.directed.retain(|to| !is_occupant_of(to, &new.occupant));
                }
            }
            SeatChange::Hold(line) => state.held_lines.push(line.clone()),
            SeatChange::Release(room, count) => {
                state.held_lines.extract_if(.., |line| line.is_of(room)).take(*count as usize).for_each(drop);
            }
            SeatChange::View(room, change) => change.apply(room, &mut state.views),
        }
    }

    /// The estimated size in the log.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            SeatChange::Replace(seat) => seat.bytes(),
            SeatChange::Hold(line) => line.bytes(),
            SeatChange::Release(room, _) => room.as_str().len(),
            SeatChange::View(room, change) => room.as_str().len() + change.bytes(),
        }
    }
}

impl Decision {
    pub(super) fn change_seat(&mut self, session: &Session, change: SeatChange) {
        self.push(AccountStep::Seat(session.clone(), Box::new(change)));
    }

    /// Logs nothing if the record stays the same.
    pub(super) fn replace_seat(&mut self, session: &Session, seat: SeatAbroad) {
        debug_assert!(seat.stage == SeatStage::Joined || seat.repair.is_none(), "only a joined seat has a repair");

        if self.seat(session, &seat.occupant) != Some(&seat) {
            self.change_seat(session, SeatChange::Replace(seat));
        }
    }
}
