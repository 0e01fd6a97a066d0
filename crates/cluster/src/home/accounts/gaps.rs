//! Takes the reports of gaps in remote rooms, and keeps the timer of the repairs. The rules are in
//! `conclave_accounts::features::remote_rooms`.

use std::collections::BTreeMap;

use conclave_accounts::features::remote_rooms::{Gap, SeatChange};
use conclave_accounts::{AccountStep, SessionState};
use conclave_muc::{ClockTime, Context};
use conclave_xmpp::Session;

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::delivery::answer::HomeReply;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::home::deadlines::NEXT_TICK;
use crate::shard::entry::ShardChange;

/// Repairs wait this long for the rest of a gap's report. That rest would otherwise begin them again, and might never end.
const REPORT_MS_MAX: u64 = 1000;

/// The sessions whose seats are being repaired.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    /// By the session's id.
    sessions: BTreeMap<u64, Session>,
    pub due: Option<ClockTime>,
    paused_until: ClockTime,
}

impl Repairs {
    /// Finds the repairs that the former home has left.
    pub fn inherit(&mut self, home: &HomeContext) {
        for bound in home.shard.sessions.iter().filter(|bound| bound.is(SessionState::has_repairs)) {
            self.add(&bound.session);
        }
    }

    /// Follows a committed entry. A repair that has ended makes way for another.
    pub fn note(&mut self, change: &ShardChange) {
        let ShardChange::Account { steps, .. } = change else { return };

        for step in steps {
            match step {
                AccountStep::State(session, _, state) if state.has_repairs() => self.add(session),
                AccountStep::Seat(session, change) => {
                    let SeatChange::Replace(seat) = &**change else { continue };
                    if seat.repair.is_some() || self.sessions.contains_key(&session.id) {
                        self.add(session);
                    }
                }
                _ => {}
            }
        }
    }

    fn add(&mut self, session: &Session) {
        self.sessions.insert(session.id, session.clone());
        self.due = Some(NEXT_TICK);
    }
}

impl Accounts {
    /// Logs one entry for a gap. It needs no origin, because a repair may begin again, and a seat gets only one notice.
    pub fn note_gap(&mut self, home: &mut HomeContext, gap: &Gap, asking: Asking<'_>, context: &Context) {
        home.advance_time(context.now);
        let mut decision = self.decision(home, false);
        let count = decision.note_gap(gap, BATCH_BYTES);
        let is_complete = decision.weight() < BATCH_BYTES;

        let is_logged = self.log_decision(home, decision, None);
        debug_assert!(is_logged, "a batch and the state of one session fit into an entry");

        let count = if is_logged { count } else { 0 };
        let is_complete = is_complete || count == 0;
        self.repairs.paused_until = if is_complete { NEXT_TICK } else { home.shared.clock.plus(REPORT_MS_MAX) };
        home.tell(asking, HomeReply::Notified { count, is_complete });
    }

    pub(super) fn advance_repairs(&mut self, home: &mut HomeContext) {
        let is_due = self.repairs.due.is_some_and(|due| due.max(self.repairs.paused_until) <= home.shared.clock);
        if !is_due || !home.has_capacity() {
            return;
        }

        let mut decision = self.decision(home, false);
        let has_repairs =
            |session: &Session| decision.state.get(session).is_some_and(|bound| bound.is(SessionState::has_repairs));
        self.repairs.sessions.retain(|_, session| has_repairs(session));

        self.repairs.due = decision.advance_repairs(self.repairs.sessions.values(), BATCH_BYTES).map(ClockTime);

        let is_logged = self.log_decision(home, decision, None);
        debug_assert!(is_logged, "a batch and the held lines of one session fit into an entry");
    }
}
