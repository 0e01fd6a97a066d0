//! Reads and replaces the FAST tokens of a client. The rules are in `conclave_accounts::fast`.

use conclave_accounts::fast::TokenRequest;
use conclave_muc::Context;

use super::Accounts;
use crate::delivery::answer::HomeReply;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;

impl Accounts {
    /// The answer waits for the entries in flight and for a barrier. So a deposed home never confirms an invalidated token.
    pub fn ask_tokens(&mut self, home: &mut HomeContext, request: &TokenRequest, asking: Asking<'_>, context: &Context) {
        if request.change.is_none() {
            let slots = home.speculative_accounts().data(&request.account).fast_tokens.get(&request.agent).copied();
            return home.tell(asking, HomeReply::FastTokens(Box::new(slots.unwrap_or_default()), home.shared.clock.0));
        }

        // The entry needs no origin, because the version of the slots identifies a retry.
        let mut decision = self.decision(home, context.disk_full);
        let is_stored = decision.store_tokens(request) && self.log_decision(home, decision, None);
        home.tell(asking, if is_stored { HomeReply::Done } else { HomeReply::Declined });
    }
}
