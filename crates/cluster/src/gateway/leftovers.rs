//! The sessions of a node that was the gateway. Each stays until a gateway takes it, or until the grace period has ended and the
//! takeover has stalled.

use std::collections::BTreeMap;

use crate::delivery::answer::BoundAt;
use crate::journal::window;

/// What has become of a session since its gateway resigned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LeftoverState {
    /// The next gateway can move it.
    Movable,
    /// It has moved, or a newer session has replaced it.
    Taken,
    /// It has ended for another reason. It keeps its seats, so that the next gateway finds them and sends status 333.
    Ended,
}

/// The sessions by id. `S` owns a session. Times are monotonic milliseconds.
#[derive(Debug)]
pub struct Leftovers<S> {
    sessions: BTreeMap<u64, Leftover<S>>,
    /// No session expires before this time.
    stalls_at: u64,
}

#[derive(Debug)]
struct Leftover<S> {
    session: S,
    until: u64,
}

impl<S> Default for Leftovers<S> {
    fn default() -> Leftovers<S> {
        Leftovers { sessions: BTreeMap::new(), stalls_at: 0 }
    }
}

impl<S> Leftovers<S> {
    /// Keeps a session until the time `until`.
    pub fn put(&mut self, id: u64, session: S, until: u64) {
        self.sessions.insert(id, Leftover { session, until });
    }

    /// Drops the sessions that were taken or have expired. Returns whether none is left to move.
    pub fn sweep(&mut self, state_of: impl Fn(&S) -> LeftoverState, now: u64, grace_ms: u64) -> bool {
        let before = self.sessions.len();
        self.sessions.retain(|_, left| state_of(&left.session) != LeftoverState::Taken);
        if self.sessions.len() < before {
            self.stalls_at = now + window::stall_ms(grace_ms);
        }

        self.sessions.retain(|_, left| now < left.until.max(self.stalls_at));
        self.sessions.values().all(|left| state_of(&left.session) != LeftoverState::Movable)
    }

    /// Removes a session, because this node is the gateway again. The caller may use it only if it [`is_current`].
    pub fn remove(&mut self, id: u64) -> Option<S> {
        self.sessions.remove(&id).map(|left| left.session)
    }
}

/// Whether a session that the node `me` has kept, with this count of `moves`, has been at no other node since.
pub fn is_current(at: &BoundAt, me: u32, moves: Option<u32>) -> bool {
    at.node == me && at.moves == moves
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_outlasts_the_grace_period_until_the_takeover_stalls() {
        let mut leftovers = Leftovers::default();
        (1..=3).for_each(|id| leftovers.put(id, id, 300));

        // Each row has the time, the last id that was taken, and whether all sessions are gone.
        for (now, taken, is_over) in [(290, 1, false), (389, 2, false), (488, 2, false), (489, 2, true)] {
            let state_of = |id: &u64| if *id <= taken { LeftoverState::Taken } else { LeftoverState::Movable };
            assert_eq!(leftovers.sweep(state_of, now, 300), is_over, "at {now} ms");
        }
    }
}
