//! Takes changes of groups and full names to meta, which has the rules.

use std::sync::Arc;

use conclave_accounts::Source;
use conclave_meta::{FullName, Meta, TeamId, TeamRequest};
use conclave_xmpp::BareJid;
use tracing::warn;

use super::AccountStore;
use crate::membership::MetaError;

impl AccountStore {
    /// Returns a state that has the change. The peers have it too, because the caller's next request may reach any of them.
    pub async fn change_teams(&self, request: TeamRequest) -> Result<Arc<Meta>, MetaError> {
        self.cluster.ask(request.into()).await?;
        let meta = self.meta();

        self.cluster.wait_for_peers().await;
        Ok(meta)
    }

    pub fn full_name(&self, account: &BareJid) -> Option<FullName> {
        self.meta().teams().full_name(account).cloned()
    }

    /// Sets or removes the full name of the account, if that exists.
    pub async fn rename(&self, account: &BareJid, name: Option<FullName>) -> Result<(), MetaError> {
        self.change_teams(TeamRequest::Rename([(account.clone(), name)].into())).await.map(drop)
    }

    /// Logs each of these teams that has not taken the new account.
    pub(super) fn warn_of_skipped_teams(&self, account: &BareJid, ids: &[TeamId]) {
        let meta = self.meta();
        for &group in ids {
            let cause = match meta.teams().get(group) {
                Some(team) if team.members.contains(account) => continue,
                Some(_) => "`conclave group add` adds it, or names the limit that is reached",
                None => "the group was deleted",
            };
            warn!(name: "account_group_skipped", %account, group, "a new account has not joined its group: {cause}");
        }
    }

    /// The same for the teams that take new accounts of this source.
    pub(super) fn warn_of_skipped_ldap_teams(&self, account: &BareJid, source: &Source) {
        if let Source::Ldap(_) = source {
            self.warn_of_skipped_teams(account, &self.meta().teams().for_ldap());
        }
    }
}
