//! Gives the repairs of a shard their turns. Few run at once at one domain, so its server sets the pace by its answers.

use std::collections::BTreeMap;

use conclave_xmpp::{Jid, Session};

use super::{RepairStep, Repairing};
use crate::{Decision, SessionState};

/// The repairs of one shard that may wait for answers of one domain. The requests of 16 shards then pass Prosody's usual limit
/// of 30 kB a second well within their timeout.
const RUNNING_MAX: usize = 16;

/// When a repair that got no turn is looked at again, at the latest.
const AGAIN_AFTER_MS: u64 = 1000;

/// A repair whose pause or request has ended.
struct Turn<'a> {
    session: &'a Session,
    occupant: &'a Jid,
    due: u64,
    is_waiting: bool,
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

        let mut running = BTreeMap::<&str, usize>::new();
        let mut turns = Vec::new();
        for bound in sessions.into_iter().filter_map(|session| before.get(session)) {
            for seat in bound.state.iter().flat_map(|state| &state.seats) {
                let Some(repair) = &seat.repair else { continue };
                let is_waiting = repair.step == RepairStep::Waiting;

                *running.entry(seat.occupant.domain()).or_default() += usize::from(!is_waiting);
                turns.push(Turn { session: &bound.session, occupant: &seat.occupant, due: repair.due, is_waiting });
            }
        }
        turns.sort_by_key(|turn| turn.due);

        let mut again = None;
        for Turn { session, occupant, due, is_waiting } in turns {
            if due > now || self.weight() >= weight_max {
                return Some(again.map_or(due, |again: u64| again.min(due)));
            }

            let running = running.entry(occupant.domain()).or_default();
            if is_waiting && (*running >= RUNNING_MAX || self.check_outbox(occupant).is_err()) {
                again = Some(now + AGAIN_AFTER_MS);
            } else if let Some(repairing) = Repairing::of(self, session, occupant) {
                *running += usize::from(is_waiting);
                repairing.take_turn();
            }
        }
        again
    }
}
