//! Deleted accounts that still have affiliations or nicks in rooms. An account's name can be reused only after every shard has
//! removed the account from its rooms.

use conclave_xmpp::BareJid;
use rpds::RedBlackTreeMapSync;

use crate::{Meta, MetaChange};

/// The setting that names the administrators' accounts.
pub(super) const ADMINS: &str = "admins";

/// Tracks the deletion of an account until every shard has removed the account from its rooms.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Deletion {
    /// Distinguishes this deletion from those of earlier accounts of the same name.
    pub number: u64,
    /// The shards that have yet to remove the deleted account from their rooms, in ascending order.
    pub shards: Vec<u16>,
    /// Whether the account's uploads outlive it. Since feature level 22.
    pub keeps_files: bool,
}

/// The deletions that some shard has yet to finish. Clones share their memory, because every shard gets one at each change.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct OpenDeletions {
    by_account: RedBlackTreeMapSync<BareJid, Deletion>,
    by_number: RedBlackTreeMapSync<u64, BareJid>,
}

impl OpenDeletions {
    /// Adds or replaces the deletion of an account, or removes it if no shard is left.
    pub fn set(&mut self, account: BareJid, deletion: Deletion) {
        if let Some(former) = self.by_account.get(&account) {
            self.by_number.remove_mut(&former.number);
        }

        if deletion.shards.is_empty() {
            self.by_account.remove_mut(&account);
        } else {
            self.by_number.insert_mut(deletion.number, account.clone());
            self.by_account.insert_mut(account, deletion);
        }
    }

    /// Whether the deletion with this number still waits for the report of `shard`.
    pub fn awaits(&self, account: &BareJid, number: u64, shard: u16) -> bool {
        self.get(account).is_some_and(|deletion| deletion.number == number && deletion.shards.contains(&shard))
    }

    /// The unfinished deletion of `account`, if there is one.
    pub fn get(&self, account: &BareJid) -> Option<&Deletion> {
        self.by_account.get(account)
    }

    /// Whether all shards have finished all deletions.
    pub fn is_empty(&self) -> bool {
        self.by_account.is_empty()
    }

    /// The accounts whose deletions have a higher number than this one, the oldest first.
    pub fn after(&self, number: u64) -> impl Iterator<Item = (&u64, &BareJid)> {
        self.by_number.range(number + 1..)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&BareJid, &Deletion)> {
        self.by_account.iter()
    }

    /// Whether one is an unchanged clone of the other.
    pub fn is_clone_of(&self, other: &OpenDeletions) -> bool {
        self.by_account.ptr_eq(&other.by_account)
    }
}

impl Meta {
    /// The accounts whose deletion is unfinished in at least one shard. Every home declines requests from these accounts.
    pub fn deleted_accounts(&self) -> &OpenDeletions {
        &self.account_tables.deleted_accounts
    }

    /// Whether an account was deleted, and some shard has yet to remove it from its rooms.
    pub fn is_being_deleted(&self, account: &BareJid) -> bool {
        self.account_tables.deleted_accounts.get(account).is_some()
    }

    /// The generation for a new account: the number of account deletions so far.
    ///
    /// The same counter numbers each deletion. After deletion N, shards refuse generations below N for the deleted name. A new
    /// account gets at least N, so shards accept it.
    pub(crate) fn next_generation(&self) -> u64 {
        self.account_tables.deletions
    }

    /// The further changes to meta that deleting `account` requires.
    pub(super) fn deletion(&self, account: &BareJid, keeps_files: bool) -> Vec<MetaChange> {
        // Notify only the shards that are placed on nodes. The others have no rooms yet.
        let shards: Vec<u16> = self.topology.placements().keys().copied().collect();
        let has_shards = !shards.is_empty();
        let deletion = Deletion { number: self.account_tables.deletions + 1, shards, keeps_files };
        let deleted = has_shards.then(|| MetaChange::Deletion(account.clone(), deletion));
        self.without_rights(account).into_iter().chain(deleted).collect()
    }

    /// The changes that take `account` out of the settings and the groups.
    pub(crate) fn without_rights(&self, account: &BareJid) -> Vec<MetaChange> {
        let settings = self.without_admin(account).into_iter().chain(self.end_reports_to(account));
        settings.chain(self.teams.remove_account(account)).collect()
    }

    /// Removes the account from the administrators. Otherwise the next account of that name would be an administrator.
    fn without_admin(&self, account: &BareJid) -> Option<MetaChange> {
        let admins = self.service.get(ADMINS)?;
        let left: Vec<&str> = admins.split_whitespace().filter(|admin| !BareJid::from_stored(admin).is_same(account)).collect();
        let changed = left.len() < admins.split_whitespace().count();
        changed.then(|| MetaChange::Service([(ADMINS.to_owned(), left.join(" "))].into()))
    }

    /// Records that the shards in `cleared` have removed a deleted account from all their rooms.
    pub(crate) fn cleared(&self, account: &BareJid, cleared: &Deletion) -> Vec<MetaChange> {
        let Some(deletion) =
            self.account_tables.deleted_accounts.get(account).filter(|deletion| deletion.number == cleared.number)
        else {
            return Vec::new();
        };
        let shards: Vec<u16> = deletion.shards.iter().copied().filter(|shard| !cleared.shards.contains(shard)).collect();
        if shards == deletion.shards {
            return Vec::new();
        }
        vec![MetaChange::Deletion(account.clone(), Deletion { shards, ..deletion.clone() })]
    }
}
