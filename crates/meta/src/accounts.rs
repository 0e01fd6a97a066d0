//! The accounts, and what meta remembers of deleted ones.

mod account_requests;
mod deleted_accounts;
mod first_logins;
mod login_versions;
mod notes;
mod resets;
mod subjects;
mod trash;
mod used_names;

use conclave_accounts::{AccountChange, Accounts};
use conclave_xmpp::BareJid;
use rpds::RedBlackTreeMapSync;

use super::part::{MetaHead, Part, Records, Table};
use super::{Meta, MetaChange, NewCluster};
use crate::wire::records::{ACCOUNT_NOTES, ACCOUNTS, DELETIONS, SECRET, USED_NAMES};
use used_names::UsedNames;

pub use deleted_accounts::{Deletion, OpenDeletions};
pub use first_logins::FirstLogin;
pub use notes::{AccountNotes, Suspension};
pub use resets::OwnChange;
pub use subjects::Binding;
pub use trash::{AccountTrashAction, AccountTrashRequest, DeleteOptions};
pub use used_names::UsedName;

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct AccountTables {
    accounts: Accounts,
    /// The number of accounts deleted since the cluster reached feature level 2.
    deletions: u64,
    deleted_accounts: OpenDeletions,
    used_names: UsedNames,
    notes: RedBlackTreeMapSync<BareJid, AccountNotes>,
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

    pub fn set_used_name(&mut self, name: &BareJid, used: Option<&UsedName>) {
        self.used_names.set(name, used);
    }

    pub fn set_notes(&mut self, account: &BareJid, notes: &AccountNotes) {
        if *notes == AccountNotes::default() {
            self.notes.remove_mut(account);
        } else {
            self.notes.insert_mut(account.clone(), notes.clone());
        }
    }
}

impl Part for AccountTables {
    fn tables(&self) -> &'static [Table] {
        &[SECRET, ACCOUNTS, DELETIONS, USED_NAMES, ACCOUNT_NOTES]
    }

    fn store(&self, out: &mut Records<'_>) {
        let AccountTables { accounts, deletions, deleted_accounts, used_names, notes } = self;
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
        for jid in out.keys(used_names.names(), |changed| &changed.addresses) {
            let Some(used) = used_names.get(jid) else { continue };
            out.put(&USED_NAMES, jid.as_str(), &MetaChange::UsedName(jid.clone(), Some(used.clone())));
        }
        for jid in out.keys(notes.keys(), |changed| &changed.addresses) {
            let Some(notes) = notes.get(jid) else { continue };
            out.put(&ACCOUNT_NOTES, jid.as_str(), &MetaChange::AccountNotes(jid.clone(), notes.clone()));
        }
    }

    fn load(&mut self, head: &MetaHead) {
        self.deletions = head.deletions;
    }

    /// The accounts stay, and unfinished deletions go on. [`Meta::reconcile`] compares them with the shards.
    fn restore(&mut self, _new: &NewCluster) {}
}
