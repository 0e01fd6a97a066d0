//! Reads and changes the stored data of a shard's accounts, which outlives their sessions.

use std::collections::BTreeSet;
use std::ops::Bound;

use conclave_xmpp::BareJid;
use rpds::RedBlackTreeMapSync;

use super::BoundSessions;
use crate::{AccountData, DataChange, LazyRoster};

impl BoundSessions {
    /// The data of an account; empty if it has stored nothing or does not exist.
    pub fn data(&self, account: &BareJid) -> AccountData {
        self.data.get(account).cloned().unwrap_or_default()
    }

    pub(crate) fn stored_data(&self, account: &BareJid) -> Option<&AccountData> {
        self.data.get(account)
    }

    /// Each account that has stored something, with its data.
    pub fn all_data(&self) -> impl Iterator<Item = (&BareJid, &AccountData)> {
        self.data.iter()
    }

    /// The part of [`BoundSessions::all_data`] that begins at `start`, sorted by account.
    pub fn data_from(&self, start: Bound<BareJid>) -> impl Iterator<Item = (&BareJid, &AccountData)> {
        self.data.range::<BareJid, _>((start, Bound::Unbounded))
    }

    /// Gives an account its stored roster, or an equal one that takes less memory.
    pub fn restore_roster(&mut self, account: &BareJid, contacts: LazyRoster) {
        self.change_data(account, |data| data.contacts = contacts);
    }

    /// Lets the accounts' data and the generations share the memory of those in `equal`.
    pub fn share_memory_with(&mut self, equal: &BoundSessions) {
        debug_assert_eq!(self.data.size(), equal.data.size(), "the data differ");
        self.data = equal.data.clone();
        self.generations = equal.generations.clone();
    }

    /// Takes `shared` for the generations if it is equal, and replaces it otherwise. All shards learn of each deletion, so the
    /// replicas of a node need only one copy.
    pub fn share_generations(&mut self, shared: &mut RedBlackTreeMapSync<BareJid, u64>) {
        if self.generations.ptr_eq(shared) || self.generations == *shared {
            self.generations = shared.clone();
        } else {
            *shared = self.generations.clone();
        }
    }

    pub(crate) fn change_data(&mut self, account: &BareJid, change: impl FnOnce(&mut AccountData)) {
        if !self.data.contains_key(account) {
            self.data.insert_mut(account.clone(), AccountData::default());
        }
        let Some(data) = self.data.get_mut(account) else { return };

        change(data);
        if *data == AccountData::default() {
            self.data.remove_mut(account);
        }
    }

    /// Applies several changes of one account with one lookup.
    pub fn apply_data(&mut self, account: &BareJid, changes: &[DataChange]) {
        self.change_data(account, |data| changes.iter().for_each(|change| data.apply(change)));
    }

    /// The changes that turn the data of `accounts` in `self` into their data in `target`.
    pub fn data_changes_to(&self, target: &BoundSessions, accounts: &BTreeSet<BareJid>) -> Vec<(BareJid, DataChange)> {
        // Compare pointers first. Account data includes vCards, so comparing contents would read avatars.
        let place = |all: &BoundSessions, account: &BareJid| all.data.get(account).map(std::ptr::from_ref);
        let changed = accounts.iter().filter(|account| place(self, account) != place(target, account));
        let changes = |account| self.data(account).changes_to(&target.data(account));
        changed.flat_map(|account| changes(account).into_iter().map(|change| (account.clone(), change))).collect()
    }
}
