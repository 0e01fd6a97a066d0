//! Gives the repairs of a shard their turns. Few run at once at one domain, so its server sets the pace by its answers.

use std::collections::BTreeMap;

use conclave_xmpp::{Jid, Session};

use super::Repairing;
use crate::{Decision, SessionState};

/// The repairs of one shard that may wait for answers of one domain. The requests of 16 shards then pass Prosody's usual limit
/// of 30 kB a second well within their timeout.
const RUNNING_MAX: usize = 16;

/// The presences that those repairs may expect of their joins. Those of 16 shards fill a quarter of the domain's queue.
const PRESENCES_MAX: usize = 500;

/// When a repair that got no turn is looked at again, at the latest.
const AGAIN_AFTER_MS: u64 = 1000;

/// A repair whose pause or request has ended.
#[derive(Clone, Copy)]
struct Turn<'a> {
    session: &'a Session,
    occupant: &'a Jid,
    due: u64,
    is_idle: bool,
    /// How many presences the repair has yet to expect.
    presences: usize,
}

/// The repairs that wait for answers of one domain.
#[derive(Default)]
struct Running {
    repairs: usize,
    presences: usize,
}

impl Running {
    fn add(&mut self, turn: &Turn) {
        self.repairs += 1;
        self.presences += turn.presences;
    }

    fn has_room_for(&self, turn: &Turn) -> bool {
        self.repairs < RUNNING_MAX && self.presences + turn.presences <= PRESENCES_MAX
    }
}

impl SessionState {
    /// Whether any seat is being repaired.
    pub fn has_repairs(&self) -> bool {
        self.seats.iter().any(|seat| seat.repair.is_some())
    }
}

impl Decision {
    /// Advances the due repairs of `sessions`, the oldest first, until the steps weigh `weight_max`. Returns the shard clock at
    /// which the next one is due, apart from those that these steps change.
    pub fn advance_repairs<'a>(&mut self, sessions: impl IntoIterator<Item = &'a Session>, weight_max: usize) -> Option<u64> {
        let now = self.at.clock;
        let before = self.state.clone();

        let mut running = BTreeMap::<&str, Running>::new();
        let mut turns = Vec::new();
        for bound in sessions.into_iter().filter_map(|session| before.get(session)) {
            let Some(state) = &bound.state else { continue };

            for seat in &state.seats {
                let Some(repair) = &seat.repair else { continue };
                let presences =
                    state.view(&seat.occupant).filter(|_| !repair.is_past_join()).map_or(0, |view| view.listed().len());

                let is_idle = repair.is_idle();
                let turn = Turn { session: &bound.session, occupant: &seat.occupant, due: repair.due, is_idle, presences };
                if !is_idle {
                    running.entry(seat.occupant.domain()).or_default().add(&turn);
                }
                turns.push(turn);
            }
        }
        turns.sort_by_key(|turn| turn.due);

        let mut again = None;
        for turn in turns {
            let Turn { session, occupant, due, is_idle, .. } = turn;
            if due > now || self.weight() >= weight_max {
                return Some(again.map_or(due, |again: u64| again.min(due)));
            }

            let running = running.entry(occupant.domain()).or_default();
            if is_idle && (!running.has_room_for(&turn) || self.check_outbox(occupant).is_err()) {
                again = Some(now + AGAIN_AFTER_MS);
            } else if let Some(repairing) = Repairing::of(self, session, occupant) {
                if is_idle {
                    running.add(&turn);
                }
                repairing.take_turn();
            }
        }
        again
    }
}
