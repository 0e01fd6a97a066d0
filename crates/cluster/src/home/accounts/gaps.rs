//! Gives the notices of a gap in remote rooms. The rules are in `conclave_accounts::features::remote_rooms`.

use conclave_accounts::features::remote_rooms::Gap;
use conclave_muc::Context;

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::delivery::answer::Verdict;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;

impl Accounts {
    /// Logs one entry of notices. It needs no origin, because a retry finds only the seats that have had none.
    pub fn notify_of_gap(&mut self, home: &mut HomeContext, gap: &Gap, asking: Asking<'_>, context: &Context) {
        home.advance_time(context.now);
        let mut decision = self.decision(home, false);
        let count = decision.notify_of_gap(gap, BATCH_BYTES);
        let is_complete = decision.weight() < BATCH_BYTES;

        let is_logged = self.log_decision(home, decision, None);
        debug_assert!(is_logged, "a batch and the state of one session fit into an entry");

        let count = if is_logged { count } else { 0 };
        home.tell(asking, Verdict::Notified { count, is_complete: is_complete || count == 0 });
    }
}
