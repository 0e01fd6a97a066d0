//! The timers for PEP items that expire. The rules are in `conclave_accounts::features::pep`.

use std::collections::BTreeSet;

use conclave_accounts::{AccountStep, DataChange};
use conclave_xmpp::BareJid;

use super::Accounts;
use crate::home::context::HomeContext;
use crate::shard::entry::ShardChange;

/// Items end by the wall clock, but timers run on the shard clock. A timer notices a corrected wall clock within this time.
const WAIT_MS_MAX: u64 = 600_000;

impl Accounts {
    /// Follows a committed entry of this activation.
    pub(super) fn note_items(&mut self, home: &HomeContext, change: &ShardChange) {
        let ShardChange::Account { steps, .. } = change else { return };
        let accounts: BTreeSet<&BareJid> = steps.iter().filter_map(publisher).collect();
        accounts.into_iter().for_each(|account| self.schedule_expiry(home, account));
    }

    pub(super) fn expire_items(&mut self, home: &mut HomeContext) {
        while home.has_capacity()
            && let Some(account) = self.item_expiries.over(home.shared.clock)
        {
            self.decide(home, |decision| decision.expire_items(&account));
            self.schedule_expiry(home, &account);
        }
    }

    /// The deadline always lies ahead, so one tick handles an account only once.
    pub(super) fn schedule_expiry(&mut self, home: &HomeContext, account: &BareJid) {
        let end = home.speculative_accounts().data(account).next_item_expiry();
        let wait_ms = end.map(|end| end.0.saturating_sub(home.shared.time.0).clamp(1, WAIT_MS_MAX));
        self.item_expiries.set(account, wait_ms.map(|wait_ms| home.shared.clock.plus(wait_ms)));
    }
}

/// The account whose next expiry `step` may bring forward.
fn publisher(step: &AccountStep) -> Option<&BareJid> {
    match step {
        AccountStep::Data(account, DataChange::Node(_, Some(_)) | DataChange::Item(_, Some(_))) => Some(account),
        _ => None,
    }
}
