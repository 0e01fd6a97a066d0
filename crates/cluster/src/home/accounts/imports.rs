//! Stores the data of an imported account. The rules are in `conclave_accounts::features::import`.

use conclave_accounts::AccountStep;
use conclave_accounts::features::import::ImportRequest;
use conclave_muc::Context;

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::delivery::answer::Verdict;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::unsaved::size;
use crate::wire::account_steps;

impl Accounts {
    /// The entries need no origin: after a failover between them, the retry makes the account equal to its file again.
    pub fn import_account(&mut self, home: &mut HomeContext, request: &ImportRequest, asking: Asking<'_>, context: &Context) {
        if request.can_wait && !home.admit_import() {
            return home.tell(asking, Verdict::Busy);
        }

        let Some(groups) = self.decision(home, context.disk_full).import(request) else {
            return home.tell(asking, Verdict::Declined);
        };

        let bytes = groups.iter().map(Vec::as_slice).map(size::of_steps).sum();
        let logged = home.admit_write(asking, bytes, |home| self.log_import(home, groups));
        home.tell(asking, if logged == Ok(true) { Verdict::Done } else { Verdict::Declined });
    }

    /// Returns false if an entry is too long.
    fn log_import(&mut self, home: &mut HomeContext, groups: Vec<Vec<AccountStep>>) -> bool {
        let mut is_stored = true;
        let mut groups = groups.into_iter().peekable();

        while is_stored && groups.peek().is_some() {
            let mut decision = self.decision(home, false);
            let mut bytes = 0;
            while let Some(group) = groups.next_if(|_| bytes < BATCH_BYTES) {
                bytes += account_steps::encode(&group).len();
                group.into_iter().for_each(|step| decision.push(step));
            }
            is_stored = self.log_decision(home, decision, None);
        }
        is_stored
    }
}
