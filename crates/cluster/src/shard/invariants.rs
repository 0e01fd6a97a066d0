//! What only a bug of ours can break in a shard's state. Debug builds check it with each entry, and release builds never do.

use conclave_muc::Room;
use conclave_xmpp::{Attachment, BareJid, Nick, Session};

use super::Shard;
use crate::planted::{self, Bug};

/// In a room with more seats, a check only counts them. Comparing each would make filling a room quadratic.
const COMPARED_SEATS_MAX: usize = 16;

/// A seat without the log index of its detachment, which a speculative room only guesses.
#[derive(PartialEq, Debug)]
struct ComparedSeat<'a> {
    nick: &'a Nick,
    session: &'a Session,
    attachment: Attachment,
    is_detached: bool,
}

impl Shard {
    /// Indexes may skip values. Raft's first entry has the index 0, as has a shard that has applied nothing.
    pub(super) fn debug_assert_index_rises(&self, index: u64) {
        debug_assert!(
            index > self.applied || self.applied == 0 || planted::is(Bug::AcknowledgeBeforeCommit),
            "entry {index} is applied after entry {}",
            self.applied
        );
    }

    /// The shard builds its indexes from a room's effects, so the effects must name each change of a seat.
    pub(super) fn debug_assert_seat_indexes(&self, jid: &BareJid) {
        if !are_seats_checked() {
            return;
        }

        let room = self.room(jid);
        let indexed = self.seating.get(jid);
        debug_assert_eq!(indexed.map_or(0, |seats| seats.len()), room.map_or(0, Room::seat_count), "the seats of {jid}");
        debug_assert_eq!(self.occupants == 0, self.rooms_by_session.is_empty(), "{} occupants are counted", self.occupants);

        for seat in compared_seats(room) {
            let attachment = indexed.and_then(|seats| seats.get(seat.session));
            debug_assert_eq!(attachment, Some(&seat.attachment), "the index of {jid} differs from {seat:?}");

            let rooms = self.rooms_by_session.get(&seat.session.jid);
            debug_assert!(rooms.is_some_and(|rooms| rooms.contains(jid)), "{jid} is not listed for {seat:?}");
        }
    }

    /// Once all its entries are committed, a home's speculative room has the seats of the committed one.
    pub(crate) fn debug_assert_same_seats(&self, speculative: &Room) {
        if !are_seats_checked() {
            return;
        }

        let jid = speculative.jid();
        let committed = self.room(jid);
        debug_assert_eq!(speculative.seat_count(), committed.map_or(0, Room::seat_count), "the speculative seats of {jid}");
        debug_assert_eq!(compared_seats(Some(speculative)), compared_seats(committed), "the speculative seats of {jid}");
    }
}

fn are_seats_checked() -> bool {
    cfg!(debug_assertions) && !planted::diverges_state()
}

fn compared_seats(room: Option<&Room>) -> Vec<ComparedSeat<'_>> {
    let seats = room.filter(|room| room.seat_count() <= COMPARED_SEATS_MAX).into_iter().flat_map(Room::seats);
    seats
        .map(|(nick, seat)| ComparedSeat {
            nick,
            session: &seat.session,
            attachment: seat.attachment,
            is_detached: seat.detached.is_some(),
        })
        .collect()
}
