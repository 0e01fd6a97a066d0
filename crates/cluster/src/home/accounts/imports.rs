//! Stores the data of an imported account. The rules are in `conclave_accounts::features::import`.

use conclave_accounts::AccountStep;
use conclave_accounts::features::import::ImportRequest;
use conclave_accounts::features::import::messages::{MessageBatch, MessageImport};
use conclave_muc::Context;

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::delivery::answer::HomeReply;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::unsaved::{RECORD_BYTES, size_of_steps};
use crate::wire::account_steps;

impl Accounts {
    /// The entries need no origin: after a failover between them, the retry makes the account equal to its file again.
    pub fn import_account(&mut self, home: &mut HomeContext, request: &ImportRequest, asking: Asking<'_>, context: &Context) {
        if request.can_wait && !home.admit_import() {
            return home.tell(asking, HomeReply::Busy);
        }

        let Some(groups) = self.decision(home, context.disk_full).import(request) else {
            return home.tell(asking, HomeReply::Declined);
        };

        let bytes = groups.iter().map(Vec::as_slice).map(size_of_steps).sum();
        let logged = home.admit_write(asking, bytes, |home| self.log_import(home, groups));
        home.tell(asking, if logged == Ok(true) { HomeReply::Done } else { HomeReply::Declined });
    }

    /// These entries need no origin either. A retry skips the archived messages that are there, and replaces the offline ones.
    pub fn import_messages(&mut self, home: &mut HomeContext, request: &MessageImport, asking: Asking<'_>, context: &Context) {
        // Offline messages wait in the state store. Archived ones do not pass it.
        let unsaved_bytes: usize = match &request.batch {
            MessageBatch::Offline(messages) => messages.iter().map(|moved| RECORD_BYTES + moved.stanza.rest.len()).sum(),
            MessageBatch::None | MessageBatch::Archive { .. } | MessageBatch::Retractions(_) => 0,
        };
        let awaits_wipes = matches!(request.batch, MessageBatch::Retractions(_))
            && home.speculative_accounts().data(&request.account).has_many_wipes();
        if awaits_wipes || (unsaved_bytes > 0 && !home.admit_import()) {
            return home.tell(asking, HomeReply::Busy);
        }

        home.advance_time(context.now);
        let Some(steps) = self.decision(home, context.disk_full).import_messages(request) else {
            return home.tell(asking, HomeReply::Declined);
        };
        let is_stored = steps.into_iter().all(|step| self.log_import(home, vec![vec![step]]));
        home.count_bulk_write(unsaved_bytes);

        let progress = home.speculative_accounts().import_progress(&request.account);
        home.tell(asking, if is_stored { HomeReply::ImportProgress(progress) } else { HomeReply::Declined });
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
