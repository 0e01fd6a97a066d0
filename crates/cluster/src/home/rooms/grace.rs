//! The grace period: the time for which a detached session keeps its seat. Its client may return through any node.

use std::collections::VecDeque;

use conclave_xmpp::{BareJid, Session};

use super::Home;
use crate::planted::{self, Bug};
use crate::shard::Shard;

/// The detached seats, in the order in which their grace periods began. Times are the home's monotonic milliseconds.
#[derive(Debug, Default)]
pub struct Grace {
    running: VecDeque<DetachedSeat>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DetachedSeat {
    /// When the seat's grace period ends, in the home's monotonic milliseconds.
    pub until: u64,
    pub room: BareJid,
    pub session: Session,
    /// The index of the entry that detached the seat.
    pub since: u64,
}

impl Home {
    /// Starts the grace period of all seats that were detached at index `from` or later.
    pub(super) fn begin_graces<'a>(&mut self, shard: &Shard, rooms: impl Iterator<Item = &'a BareJid>, from: u64, now: u64) {
        if planted::is(Bug::DetachEndless) {
            return;
        }
        let until = now + self.settings.grace_ms;
        for jid in rooms {
            let Some(room) = shard.rooms.get(jid) else { continue };
            for detached in room.detached().filter(|detached| detached.since >= from) {
                let at = shard.seating.get(jid).and_then(|seats| seats.get(&detached.session));
                at.into_iter().for_each(|at| self.absent.gone(at.node()));
                self.grace.begin(DetachedSeat { until, room: jid.clone(), session: detached.session, since: detached.since });
            }
        }
    }
}

impl Grace {
    /// Starts the grace period of a seat. Seats expire in queue order, because all periods are equally long. If the operator
    /// shortens the period, a new seat may expire late, because it waits behind older seats.
    pub fn begin(&mut self, seat: DetachedSeat) {
        self.running.push_back(seat);
    }

    pub fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    /// Takes the next seat whose grace period has expired.
    pub fn over(&mut self, now: u64) -> Option<DetachedSeat> {
        if self.running.front()?.until > now {
            return None;
        }
        self.running.pop_front()
    }
}
