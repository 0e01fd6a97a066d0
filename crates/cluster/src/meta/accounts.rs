//! The accounts, and what meta remembers of deleted ones.

mod account_requests;
mod deleted_accounts;
mod first_logins;
mod login_versions;
mod resets;
mod token_deletions;
mod trash;

use conclave_accounts::{AccountChange, Accounts};
use conclave_xmpp::BareJid;

use super::part::{MetaHead, Part, Records, Table};
use super::{Meta, MetaChange, NewCluster, UnixSeconds};
use crate::wire::meta::records::{ACCOUNTS, DELETIONS, SECRET, TOKEN_DELETIONS};
use token_deletions::TokenDeletions;

pub use deleted_accounts::{Deletion, OpenDeletions};
pub use first_logins::FirstLogin;
pub use resets::OwnChange;
pub use trash::{AccountTrashAction, AccountTrashRequest, DeleteOptions};

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct AccountTables {
    accounts: Accounts,
    /// The number of accounts deleted since the cluster reached feature level 2.
    deletions: u64,
    deleted_accounts: OpenDeletions,
    token_deletions: TokenDeletions,
}

impl Meta {
    /// The accounts of the service.
    pub fn accounts(&self) -> &Accounts {
        &self.account_tables.accounts
    }
}

impl AccountTables {
    pub fn deletion_count(&self) -> u64 {
        self.deletions
    }

    pub fn change_account(&mut self, change: &AccountChange) {
        self.accounts.apply(change);
    }

    pub fn set_deletion(&mut self, account: &BareJid, deletion: &Deletion) {
        self.deletions = self.deletions.max(deletion.number);
        self.deleted_accounts.set(account.clone(), deletion.clone());
    }

    pub fn set_token_deletion(&mut self, account: &BareJid, time: Option<UnixSeconds>) {
        self.token_deletions.set(account, time);
    }
}

impl Part for AccountTables {
    fn tables(&self) -> &'static [Table] {
        &[SECRET, ACCOUNTS, DELETIONS, TOKEN_DELETIONS]
    }

    fn store(&self, out: &mut Records<'_>) {
        let AccountTables { accounts, deletions, deleted_accounts, token_deletions } = self;
        out.head.deletions = *deletions;

        if let Some(secret) = accounts.beginning() {
            out.put(&SECRET, "", &MetaChange::Account(secret));
        }
        for jid in out.keys(accounts.holders(), |changed| &changed.addresses) {
            let Some(account) = accounts.holder(jid) else { continue };
            out.put(&ACCOUNTS, jid.as_str(), &MetaChange::Account(AccountChange::Put(jid.clone(), account.clone())));
        }

        for (jid, deletion) in deleted_accounts.iter() {
            out.put(&DELETIONS, jid.as_str(), &MetaChange::Deletion(jid.clone(), deletion.clone()));
        }
        for jid in out.keys(token_deletions.accounts(), |changed| &changed.addresses) {
            let Some(time) = token_deletions.get(jid) else { continue };
            out.put(&TOKEN_DELETIONS, jid.as_str(), &MetaChange::TokenDeletion(jid.clone(), Some(time)));
        }
    }

    fn load(&mut self, head: &MetaHead) {
        self.deletions = head.deletions;
    }

    /// The accounts stay, and unfinished deletions go on. [`Meta::reconcile`] compares them with the shards.
    fn restore(&mut self, _new: &NewCluster) {}
}
