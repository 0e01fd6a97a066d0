//! Finds the accounts for which the former home had a timer. Timers are not in the log, so each activation scans for them.

use super::Accounts;
use super::pending_messages::REPEATED_REPORTS_MS;
use crate::home::context::HomeContext;

impl Accounts {
    /// Starts the timers of the next page of accounts.
    pub(super) fn inherit_timers(&mut self, home: &mut HomeContext) {
        let shard = home.shard;
        let (total, _) = shard.sessions.all_data().size_hint();
        for (account, data) in self.timer_scan.next_page(total, |start| shard.sessions.data_from(start)) {
            if !data.pushes.entries().is_empty() {
                self.schedule_pushes(home, account);
            }
            if data.next_item_expiry().is_some() {
                self.schedule_expiry(home, account);
            }
            if !data.wipes.entries().is_empty() {
                self.wipes.schedule(account);
            }
            if !data.pending.entries().is_empty() {
                self.review_later(home, account, REPEATED_REPORTS_MS);
            }
        }

        self.retry_early_answers(home);
    }
}
