//! A session changes its own account (XEP-0077). Meta's leader compares the counts of resets, because this node may lag.

use conclave_cluster::meta::{Actor, MetaRequest, OwnChange};
use conclave_xmpp::{BareJid, Feature};
use tracing::info;

use super::{AccountError, AccountStore};

impl AccountStore {
    /// `resets` is the account's count at the session's login.
    pub async fn set_password_by_session(&self, account: &BareJid, resets: u64, password: &str) -> Result<(), AccountError> {
        if !self.meta().has(Feature::WebLinks) {
            return self.set_password(account.as_str(), password, &Actor::User(account.clone())).await.map(drop);
        }

        let credentials = Some(self.derive(password).await?);
        self.ask(MetaRequest::ChangeOwnAccount(OwnChange { account: account.clone(), resets, credentials })).await?;
        self.cluster.wait_for_peers().await;
        info!(name: "password_changed", %account, "password changed");
        Ok(())
    }

    /// Waits for no peer, because the user must get the result before the session ends.
    pub async fn delete_by_session(&self, account: &BareJid, resets: u64) -> Result<(), AccountError> {
        if !self.meta().has(Feature::WebLinks) {
            return self.delete(account.as_str(), &Actor::User(account.clone())).await.map(drop);
        }

        self.ask(MetaRequest::ChangeOwnAccount(OwnChange { account: account.clone(), resets, credentials: None })).await?;
        info!(name: "account_deleted", %account, "account deleted");
        Ok(())
    }
}
