//! Makes a restored meta agree with its shards about who holds each name.
//!
//! A backup copies its groups one after the other, and a salvage takes each from another replica. So an account may have been created
//! or deleted between two of them. Left alone, its data would go to the next person who takes its name (I29).

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::{Account, AccountChange, Source};
use conclave_xmpp::sasl::Decoy;
use conclave_xmpp::{BareJid, Feature};

use super::{Deletion, Meta, MetaChange};

/// What the records of the restored shards say about names.
#[derive(Default, PartialEq, Debug)]
pub struct NamesInShards {
    /// The last deletion of each name, with the shards that have finished it.
    deletions: BTreeMap<BareJid, Deletion>,
    /// The highest deletion that each shard has finished, or 0.
    last_deletions: BTreeMap<u16, u64>,
    /// The addresses that have data, each with its shard.
    owners: BTreeMap<BareJid, u16>,
    /// The addresses that are members, admins or owners of a room.
    affiliates: BTreeSet<BareJid>,
}

/// What the operator must know after a restore.
#[derive(Default, PartialEq, Eq, Debug)]
pub struct Reconciled {
    /// The accounts that meta still had, although a shard had deleted them.
    pub deleted: Vec<BareJid>,
    /// The names that had data but no account. Each has got an account that nobody can use.
    pub locked: Vec<BareJid>,
    /// The accounts that may have data or rights of an earlier holder of their names. They are suspended.
    pub suspended: Vec<BareJid>,
    /// The free names that have rights in rooms. An owner may also have granted those in advance.
    pub free_with_rights: Vec<BareJid>,
}

impl NamesInShards {
    /// Notes that the backup has `shard`.
    pub fn note_shard(&mut self, shard: u16) {
        self.last_deletions.entry(shard).or_default();
    }

    /// Notes that `shard` has data of `owner`.
    pub fn note_owner(&mut self, shard: u16, owner: BareJid) {
        self.owners.insert(owner, shard);
    }

    /// Notes that `jid` is a member, an admin or an owner of a room.
    pub fn note_affiliate(&mut self, jid: BareJid) {
        self.affiliates.insert(jid);
    }

    /// Notes that `shard` has finished the deletion `number` of `account`. Call `note_shard` first.
    pub fn note_deletion(&mut self, shard: u16, account: BareJid, number: u64) {
        self.last_deletions.entry(shard).and_modify(|last| *last = number.max(*last));

        let last = self.deletions.entry(account).or_insert(Deletion { number, ..Deletion::default() });
        if number > last.number {
            *last = Deletion { number, ..Deletion::default() };
        }
        if number == last.number {
            last.shards.push(shard);
        }
    }
}

impl Meta {
    /// Finishes the deletions that only some groups have, and reserves the names that have data but no account. `keys` must be random.
    pub fn reconcile(&mut self, names: &NamesInShards, is_salvaged: bool, keys: &Decoy) -> Reconciled {
        let mut reconciled = Reconciled::default();
        let known_deletions = self.account_tables.deletion_count();

        for (account, finished) in &names.deletions {
            let has_missed = |(shard, last): &(&u16, &u64)| {
                // Only a salvage can have a shard that is older than meta.
                let may_be_older = finished.number > known_deletions || (is_salvaged && **last < finished.number);
                may_be_older && !finished.shards.contains(shard)
            };
            let missed: BTreeSet<u16> = names.last_deletions.iter().filter(has_missed).map(|(shard, _)| *shard).collect();

            // The shards do not record the choice, so the files stay unless meta knows better.
            let erases_files = self.accounts().trashed(account).is_some_and(|trashed| trashed.erases_files);
            let keeps_files = self.has(Feature::AccountTrash) && !erases_files;

            match self.accounts().holder(account).cloned() {
                // After an earlier restore, such a shard can have this holder's data instead of the former one's. So erase nothing.
                Some(next_holder) if next_holder.generation >= finished.number => {
                    if !missed.is_empty() {
                        self.put_suspended(account, next_holder);
                        reconciled.suspended.push(account.clone());
                    }
                    continue;
                }
                Some(_) => {
                    self.remove_outlived(account);
                    reconciled.deleted.push(account.clone());
                }
                None => {}
            }
            self.reopen(account, finished.number, missed, keeps_files);
        }

        for (owner, shard) in &names.owners {
            let is_due_to_go = self.deleted_accounts().get(owner).is_some_and(|deletion| deletion.shards.contains(shard));
            if self.is_free_name(owner) && !is_due_to_go {
                self.put_suspended(owner, Account::new(keys.credentials(owner), self.next_generation(), Source::Password));
                reconciled.locked.push(owner.clone());
            }
        }

        let free = names.affiliates.iter().filter(|jid| self.is_free_name(jid) && !self.is_being_deleted(jid));
        reconciled.free_with_rights = free.cloned().collect();
        reconciled
    }

    /// Removes an account with its rights in meta. The shards' deletion has its own number.
    fn remove_outlived(&mut self, account: &BareJid) {
        let mut changes = self.without_rights(account);
        changes.push(MetaChange::Account(AccountChange::Delete(account.clone())));
        changes.iter().for_each(|change| self.apply(change));
    }

    /// With no shard left, this only raises the count of deletions.
    fn reopen(&mut self, account: &BareJid, number: u64, mut shards: BTreeSet<u16>, mut keeps_files: bool) {
        match self.deleted_accounts().get(account) {
            Some(open) if open.number > number => return,
            Some(open) if open.number == number => {
                shards.extend(&open.shards);
                keeps_files = open.keeps_files;
            }
            _ => {}
        }

        let deletion = Deletion { number, shards: shards.into_iter().collect(), keeps_files };
        self.apply(&MetaChange::Deletion(account.clone(), deletion));
    }

    fn put_suspended(&mut self, name: &BareJid, account: Account) {
        let account = Account { is_suspended: true, ..account };
        self.apply(&MetaChange::Account(AccountChange::Put(name.clone(), account)));
    }

    /// Whether this cluster could give `jid` to a new account. A host keeps its own users.
    fn is_free_name(&self, jid: &BareJid) -> bool {
        let setting = |key: &str| self.service.get(key).map(String::as_str);
        let is_ours = setting("domain") == Some(jid.domain()) && setting("accounts") != Some("host");

        is_ours && jid.local().is_some() && !jid.has_guest_name() && self.accounts().holder(jid).is_none()
    }
}

#[cfg(test)]
mod tests;
