//! The sessions of a node that was the gateway. Each stays until a gateway takes it, or until the grace period ends.

use std::collections::BTreeMap;

use crate::delivery::answer::BoundAt;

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
pub struct Leftovers<S>(BTreeMap<u64, Leftover<S>>);

#[derive(Debug)]
struct Leftover<S> {
    session: S,
    until: u64,
}

impl<S> Default for Leftovers<S> {
    fn default() -> Leftovers<S> {
        Leftovers(BTreeMap::new())
    }
}

impl<S> Leftovers<S> {
    /// Keeps a session until the time `until`.
    pub fn put(&mut self, id: u64, session: S, until: u64) {
        self.0.insert(id, Leftover { session, until });
    }

    /// Drops the sessions that were taken or have expired. Returns whether none is left to move.
    pub fn sweep(&mut self, state_of: impl Fn(&S) -> LeftoverState, now: u64) -> bool {
        self.0.retain(|_, left| state_of(&left.session) != LeftoverState::Taken && now < left.until);
        self.0.values().all(|left| state_of(&left.session) != LeftoverState::Movable)
    }

    /// Removes a session, because this node is the gateway again. The caller may use it only if it [`is_current`].
    pub fn remove(&mut self, id: u64) -> Option<S> {
        self.0.remove(&id).map(|left| left.session)
    }
}

/// Whether a session that the node `me` has kept, with this count of `moves`, has been at no other node since.
pub fn is_current(at: &BoundAt, me: u32, moves: Option<u32>) -> bool {
    at.node == me && at.moves == moves
}
