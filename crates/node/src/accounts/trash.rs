//! Deletes accounts, and takes them out of the trash again. Meta has the rules.

use conclave_accounts::{AccountRefusal, AccountRequest};
use conclave_meta::{AccountTrashAction, AccountTrashRequest, Actor, ConsoleRequest, DeleteOptions, MetaRequest};
use conclave_xmpp::{BareJid, Feature, Timestamp};
use tracing::info;

use super::{AccountError, AccountStore};
use crate::ticks;

impl AccountStore {
    /// Deletes an account. Every node ends the account's sessions when it learns of the deletion.
    ///
    /// Below feature level 22, each deletion is final and ends the files.
    pub async fn delete(&self, name: &str, options: DeleteOptions, actor: &Actor) -> Result<BareJid, AccountError> {
        let account = self.account(name)?;

        let request = if self.meta().has(Feature::AccountTrash) {
            trash_request(&account, AccountTrashAction::Delete(options), actor)
        } else if *actor == Actor::Socket && self.has_admin_flag(&account) {
            // The source of an admin is never tokens, so meta needs no time.
            ConsoleRequest::Change(AccountRequest::Delete(account.clone())).into()
        } else {
            MetaRequest::DeleteAccount { account: account.clone(), now: ticks::unix_seconds() }
        };

        // This waits for no peer: a user who deletes the account must get the result before the session ends.
        self.ask(request).await?;
        info!(name: "account_deleted", %account, "account deleted");
        Ok(account)
    }

    /// Brings an account back from the trash.
    pub async fn restore(&self, account: &BareJid, actor: &Actor) -> Result<(), AccountError> {
        let holder = self.holder(account).ok_or_else(|| AccountError::Refused(AccountRefusal::Absent(account.clone())))?;
        self.ask(trash_request(account, AccountTrashAction::Restore { generation: holder.generation }, actor)).await?;
        info!(name: "account_restored", %account, "account brought back from the trash");

        self.cluster.wait_for_peers().await;
        Ok(())
    }

    /// Erases an account if it has been in the trash `since` then.
    pub async fn erase(&self, account: &BareJid, since: Timestamp, actor: &Actor) -> Result<(), AccountError> {
        self.ask(trash_request(account, AccountTrashAction::Erase { since }, actor)).await?;
        info!(name: "account_erased", %account, "account erased from the trash");
        Ok(())
    }

    /// Like `add`, but first erases an account of that name in the trash. Returns whether there was one.
    pub async fn add_over_trash(&self, account: &BareJid, password: &str, actor: &Actor) -> Result<bool, AccountError> {
        // An invalid password must erase nothing.
        let credentials = self.derive(password).await?;

        // Only the leader knows for sure: this node may not have heard of the deletion, or of its undo.
        match self.add_with(account, credentials.clone()).await {
            Err(AccountError::Refused(AccountRefusal::InTrash(_))) => {}
            added => return added.map(|()| false),
        }

        let meta = self.cluster.confirmed_meta().await.unwrap_or_else(|| self.meta());
        let trashed = meta.accounts().trashed(account);
        if let Some(trashed) = trashed {
            self.erase(account, trashed.since, actor).await?;
        }
        self.add_with(account, credentials).await.map(|()| trashed.is_some())
    }
}

fn trash_request(account: &BareJid, action: AccountTrashAction, actor: &Actor) -> MetaRequest {
    let may_change_admins = *actor == Actor::Socket;
    AccountTrashRequest { account: account.clone(), action, now: ticks::wall_clock(), may_change_admins }.into()
}
