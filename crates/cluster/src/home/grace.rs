//! The grace: the time for which a detached session keeps its seat. Its client may come back through any node.

use std::collections::VecDeque;

use conclave_xmpp::{BareJid, Session};

/// The detached seats, in the order in which their graces began. Times are in milliseconds of the home's own clock.
#[derive(Debug, Default)]
pub struct Grace {
    running: VecDeque<Seat>,
}

/// A detached seat.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Seat {
    /// When its grace is over.
    pub until: u64,
    /// The room.
    pub room: BareJid,
    /// The session that sits there.
    pub session: Session,
    /// The index of the entry that detached it.
    pub since: u64,
}

impl Grace {
    /// Begins the grace of a seat. All graces are equally long, so the first to begin is the first to end. Only after a change of
    /// the setting, a shorter one may have to wait for a longer one.
    pub fn begin(&mut self, seat: Seat) {
        self.running.push_back(seat);
    }

    pub fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    /// Takes the next seat whose grace is over.
    pub fn over(&mut self, now: u64) -> Option<Seat> {
        if self.running.front()?.until > now {
            return None;
        }
        self.running.pop_front()
    }
}
