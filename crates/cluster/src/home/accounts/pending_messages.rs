//! Logs what clients have taken, and finds the pending messages whose holders have ended.

use conclave_accounts::features::pending::{Pending, Taken};
use conclave_accounts::{AccountStep, BoundSessions, SessionChange};
use conclave_xmpp::{BareJid, Session};

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::home::context::HomeContext;
use crate::shard::entry::ShardChange;

/// How long the home waits for the last report of a session that has ended, in milliseconds. The node of a replaced session reports
/// only when it hears of the replacement.
const LAST_REPORT_MS: u64 = 250;

/// How long a new home waits for the edges to repeat their reports, in milliseconds.
pub(super) const REPEATED_REPORTS_MS: u64 = 1000;

impl Accounts {
    /// This ignores the home's capacity. Each step ends a pending message, so the reports cannot outnumber the messages.
    pub fn note_taken(&mut self, home: &mut HomeContext, reports: &[Taken]) {
        if !home.serves() {
            return;
        }

        let state = home.speculative_accounts();
        let mut is_urgent = false;
        for taken in reports.iter().filter(|taken| state.holds_pending(&taken.session)) {
            self.bookkeeping.hold(taken);
            is_urgent |= !report_can_wait(state, &taken.session);
        }

        if is_urgent || self.bookkeeping.is_full() {
            self.log_bookkeeping(home);
        }

        for Taken { session, .. } in reports {
            if home.speculative_accounts().awaits_next_page(session) {
                self.fetch_offline(home, session.jid.to_bare());
            }
        }
    }

    /// Follows a committed entry of this activation.
    pub(super) fn note_ended_holders(&mut self, home: &HomeContext, change: &ShardChange) {
        let state = &home.shard.sessions;
        match change {
            ShardChange::Ended(attachment) => {
                for session in state.of_attachment(*attachment) {
                    self.review_later(home, &session.jid.to_bare(), 0);
                }
            }
            ShardChange::Session { change, .. } => self.note_binding(home, change),
            ShardChange::Account { steps, .. } => {
                for step in steps {
                    if let AccountStep::Session(change) = step {
                        self.note_binding(home, change);
                    }
                }
            }
            _ => {}
        }
    }

    fn note_binding(&mut self, home: &HomeContext, change: &SessionChange) {
        if let SessionChange::Bound { session, replaces: Some(_), .. } | SessionChange::Unbound { session } = change {
            self.review_later(home, &session.jid.to_bare(), LAST_REPORT_MS);
        }
    }

    pub(super) fn review_later(&mut self, home: &HomeContext, account: &BareJid, delay_ms: u64) {
        if home.shard.sessions.has_unheld(account) {
            self.reviews.set_at_latest(account, home.shared.clock.plus(delay_ms));
        }
    }

    /// Sends the messages without a living holder to the account's other sessions, or back.
    pub(super) fn review_pending(&mut self, home: &mut HomeContext) {
        while home.has_capacity()
            && let Some(account) = self.reviews.over(home.shared.clock)
        {
            let mut decision = self.decision(home, false);
            if home.shard.sessions.has_offline(&account) {
                decision.begin_fetching(&account);
            }

            while decision.give_up_undeliverable(&account) {
                if decision.weight() >= BATCH_BYTES {
                    self.review_later(home, &account, 1);
                    break;
                }
            }
            self.log_decision(home, decision, None);

            if home.speculative_accounts().awaits_offline(&account) {
                self.fetch_offline(home, account);
            }
        }
    }
}

/// Whether no rule can tell that a report of `session` is not logged yet (I34). The rules ask only for messages without a living
/// holder, for the page of a fetching session, and for the unarchived messages, which count against quotas.
fn report_can_wait(state: &BoundSessions, session: &Session) -> bool {
    let account = session.jid.to_bare();
    let is_living = state.get(session).is_some_and(|bound| !bound.is_detached());
    let is_plain = |(_, pending): &(u64, Pending)| pending.resent.is_none() && pending.tracking.unarchived.is_none();

    is_living && !state.awaits_offline(&account) && state.data(&account).pending.entries().iter().all(is_plain)
}
