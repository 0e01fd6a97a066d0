//! Reads and replaces the FAST tokens of a client. The rules are in `conclave_accounts::fast`.

use conclave_accounts::fast::TokenRequest;
use conclave_muc::Context;

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::Verdict;
use crate::shard::Shard;

impl Home {
    /// The answer waits for the entries in flight and for a barrier. So a deposed home never confirms an invalidated token.
    pub(super) fn ask_tokens(
        &mut self,
        shard: &Shard,
        request: &TokenRequest,
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        if request.change.is_none() {
            let slots = self.ahead.sessions(shard).data(&request.account).fast_tokens.get(&request.agent).copied();
            return self.tell(asking, Verdict::FastTokens(Box::new(slots.unwrap_or_default()), self.clock.0), out);
        }
        // The entry needs no origin, because the version of the slots identifies a retry.
        let mut decision = self.decision(shard, context.disk_full);
        let is_stored = decision.store_tokens(request) && self.log_decision(decision, None, out);
        self.tell(asking, if is_stored { Verdict::Done } else { Verdict::Declined }, out);
    }
}
