//! Asks the directory whether a name belongs to one of its people, so that no invitee takes it.

use std::sync::atomic::Ordering;

use conclave_xmpp::BareJid;
use ldap3::{Scope, SearchOptions};
use reqwest::Url;

use super::{Directory, failed, guarded};
use crate::LoginError;
use crate::gate::CALLS_MAX;

impl Directory {
    /// Whether an entry has the account's name. Ignores `ldap_filter`, because a person who may not log in today may tomorrow.
    pub async fn has_name(&self, account: &BareJid) -> Result<bool, LoginError> {
        let filter = self.query.named(account.local().unwrap_or_default());
        self.gate.pass(self.matches_at_any(&filter)).await
    }

    /// The first server that answers decides, as at a login.
    async fn matches_at_any(&self, filter: &str) -> Result<bool, LoginError> {
        let first = self.preferred.load(Ordering::Relaxed);
        let count = self.urls.len();

        let mut failures = Vec::new();
        for url in self.urls.iter().cycle().skip(first).take(count) {
            match guarded(url, CALLS_MAX / count as u32, self.matches_at(url, filter)).await {
                Err(LoginError::TryLater(cause)) => failures.push(cause),
                answer => return answer,
            }
        }
        Err(LoginError::TryLater(failures.join("; ")))
    }

    async fn matches_at(&self, url: &Url, filter: &str) -> Result<bool, LoginError> {
        let unsearched = failed("cannot search `ldap_base`");
        let mut ldap = self.connect(url).await?;
        ldap.with_search_options(SearchOptions::new().sizelimit(1));

        // RFC 4511 §4.5.1.8: "1.1" asks for no attributes.
        let found = ldap.search(&self.base, Scope::Subtree, filter, ["1.1"]).await.map_err(&unsearched)?;
        if !found.0.is_empty() {
            return Ok(true);
        }

        found.success().map_err(unsearched)?;
        Ok(false)
    }
}
