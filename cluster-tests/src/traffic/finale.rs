//! The finale, when the cluster is whole again: the owners put their rooms in order, and then everything that the profile does
//! must work.

use tokio::time::Instant;

use super::kind::TrafficKind;
use super::person::Person;
use super::seat::{Seat, SeatState};
use super::session::Session;
use crate::judge::Act;

/// How many people do their last checks at once. All of them together would saturate the one process that plays them, and its
/// delays would count as the cluster's.
const ABREAST: usize = 2;

/// How far a person is with the finale.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Finale {
    /// The finale has not begun.
    Before,
    /// The person waits until nobody waits for the answer to an earlier request. A ban that comes after the rooms were put in
    /// order would spoil them.
    Settling,
    /// The person puts its rooms in order.
    Restoring,
    /// The person waits until all rooms are in order.
    Waiting,
    /// The person enters all its rooms, and waits for its turn.
    Entering,
    /// The person does what everybody must be able to do.
    Showing,
    /// The person has done that, and waits for the others.
    Shown,
    /// The person does what owners must be able to do.
    Proving,
    /// The person has done everything.
    Done,
}

impl Finale {
    /// Whether the rooms are not yet in order, so that it is no use to ask for entry.
    pub fn is_restoring(self) -> bool {
        matches!(self, Finale::Settling | Finale::Restoring | Finale::Waiting)
    }
}

impl Person {
    /// Takes the next step, if it is time.
    pub(super) fn play_finale(&mut self, session: &mut Session<'_>) {
        let stage = self.stage.clone();
        let next = match self.finale {
            Finale::Before => Finale::Settling,
            Finale::Settling if session.sends.are_words() => {
                stage.put(|board| &mut board.settled, self.at);
                if stage.are_all_on(|board| &board.settled) {
                    self.restore();
                    Finale::Restoring
                } else {
                    Finale::Settling
                }
            }
            Finale::Restoring if self.errands.is_done() => {
                stage.put(|board| &mut board.restored, self.at);
                Finale::Waiting
            }
            Finale::Waiting if stage.are_all_on(|board| &board.restored) => {
                session.seats.iter_mut().for_each(|seat| seat.not_before = Instant::now());
                Finale::Entering
            }
            Finale::Entering if self.errands.is_done() && self.is_in_all(session) => {
                // A person who was outside may have no voice, either: it may have come back to a seat that was kept as it was.
                self.leave_as_visitor(session);
                if self.errands.is_done() && self.at < stage.board.borrow().shown.len() + ABREAST {
                    self.show(session);
                    Finale::Showing
                } else {
                    Finale::Entering
                }
            }
            Finale::Showing if self.errands.is_done() && self.is_in_all(session) => {
                stage.put(|board| &mut board.shown, self.at);
                Finale::Shown
            }
            Finale::Shown if stage.are_all_on(|board| &board.shown) => {
                self.prove(session);
                Finale::Proving
            }
            Finale::Proving if self.errands.is_done() => {
                stage.put(|board| &mut board.proved, self.at);
                Finale::Done
            }
            as_it_is => as_it_is,
        };
        self.finale = next;
    }

    fn restore(&mut self) {
        let stage = self.stage.clone();
        for (at, room) in stage.cast.rooms.iter().enumerate() {
            if room.owner == Some(self.at) && room.kind != TrafficKind::Fresh {
                self.errands.add(at, room.restoration(&stage.cast), 10, true);
            }
        }
    }

    /// A person without voice gets one only if it enters again. It leaves each such room once, and must have a voice afterwards.
    fn leave_as_visitor(&mut self, session: &Session<'_>) {
        let without_voice = |(_, seat): &(usize, &Seat)| seat.place == SeatState::Inside && seat.role == "visitor";
        for (at, _) in session.seats.iter().enumerate().filter(without_voice) {
            if self.left_for_voice.insert(at) {
                self.errands.add(at, vec![Act::Leave], 1, true);
            }
        }
    }

    fn show(&mut self, session: &Session<'_>) {
        let stage = self.stage.clone();
        for at in self.part().rooms.clone() {
            let (seat, kind) = (&session.seats[at], stage.cast.rooms[at].kind);
            let nick = seat.nick.clone();
            if kind == TrafficKind::Fresh {
                self.errands.add(at, vec![Act::Enter { nick: nick.clone(), password: None, history: None }], 1, true);
            } else if kind == TrafficKind::Race || seat.place != SeatState::Inside {
                continue;
            }
            let another = seat.others.keys().next().map(String::as_str);
            self.errands.add(at, kind.proof(&nick, another), 1, true);
        }
    }

    fn prove(&mut self, session: &Session<'_>) {
        let stage = self.stage.clone();
        for (at, room) in stage.cast.rooms.iter().enumerate().filter(|(_, room)| room.owner == Some(self.at)) {
            let another = session.seats[at].others.keys().next().map(String::as_str);
            self.errands.add(at, room.kind.proof_of_owner(another), 1, true);
        }
    }
}
