//! The deleted accounts that wait for their erasure. They are in a table of their own, so that no reader finds one by mistake.

use conclave_xmpp::{BareJid, Timestamp};
use rpds::RedBlackTreeMapSync;

use super::{Account, AccountRefusal, Accounts};

/// How an account has got into the trash.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Trashed {
    /// The time of the deletion. No other account in the trash has the same, so it names the deletion.
    pub since: Timestamp,
    /// Whether the account's uploads end with it.
    pub erases_files: bool,
    /// Whether a session of the account has asked for the deletion.
    pub is_by_user: bool,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct AccountTrash {
    pub by_name: RedBlackTreeMapSync<BareJid, Account>,
    by_time: RedBlackTreeMapSync<Timestamp, BareJid>,
}

impl AccountTrash {
    pub fn insert(&mut self, jid: &BareJid, account: &Account, since: Timestamp) {
        self.by_name.insert_mut(jid.clone(), account.clone());
        self.by_time.insert_mut(since, jid.clone());
    }

    pub fn remove(&mut self, jid: &BareJid) {
        let Some(Trashed { since, .. }) = self.by_name.get(jid).and_then(|account| account.trashed) else { return };
        self.by_name.remove_mut(jid);
        self.by_time.remove_mut(&since);
    }
}

impl Accounts {
    /// The account that holds a name, even if it is in the trash.
    pub fn holder(&self, jid: &BareJid) -> Option<&Account> {
        self.get(jid).or_else(|| self.trash.by_name.get(jid))
    }

    /// The names of all accounts, and then those in the trash.
    pub fn holders(&self) -> impl Iterator<Item = &BareJid> {
        self.accounts.keys().chain(self.trash.by_name.keys())
    }

    /// The deletion of the account with this name, if that is in the trash.
    pub fn trashed(&self, jid: &BareJid) -> Option<Trashed> {
        self.trash.by_name.get(jid)?.trashed
    }

    /// The accounts in the trash that were deleted at `first` or later, the oldest first.
    pub fn trashed_from(&self, first: Timestamp) -> impl Iterator<Item = (&BareJid, Trashed)> {
        self.trash.by_time.range(first..).filter_map(|(_, jid)| Some((jid, self.trashed(jid)?)))
    }

    /// How many accounts exist outside the trash.
    pub fn count(&self) -> usize {
        self.accounts.size()
    }

    /// How many accounts are in the trash.
    pub fn trashed_count(&self) -> usize {
        self.trash.by_name.size()
    }

    /// The first time from `now` on that names no deletion.
    pub fn free_deletion_time(&self, mut now: Timestamp) -> Timestamp {
        while self.trash.by_time.contains_key(&now) {
            now = now.plus(1);
        }
        now
    }

    /// Why a request finds no account of this name.
    pub fn absence(&self, jid: &BareJid) -> AccountRefusal {
        match self.trashed(jid) {
            Some(_) => AccountRefusal::Deleted(jid.clone()),
            None => AccountRefusal::Absent(jid.clone()),
        }
    }
}
