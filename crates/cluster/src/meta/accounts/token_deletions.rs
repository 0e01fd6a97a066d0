//! When the accounts of tokens were deleted. A web client reconnects with the token that it has. That login would create the account
//! again, without its bans.

use conclave_accounts::{AccountRequest, Source};
use conclave_xmpp::{BareJid, Feature};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use crate::meta::decide::Decided;
use crate::meta::{FirstLogin, Meta, MetaChange, UnixSeconds};

/// How long a deletion holds against older tokens: a week. Access tokens expire much sooner.
const KEPT_SECONDS: u64 = 7 * 24 * 60 * 60;

/// The maximum number of expired deletions that one entry removes. It keeps the entry small.
const REMOVED_MAX: usize = 256;

/// Clones share their memory, because each entry clones meta.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct TokenDeletions {
    by_account: RedBlackTreeMapSync<BareJid, UnixSeconds>,
    by_time: RedBlackTreeSetSync<(UnixSeconds, BareJid)>,
}

impl TokenDeletions {
    pub(super) fn set(&mut self, account: &BareJid, time: Option<UnixSeconds>) {
        if let Some(former) = self.get(account) {
            self.by_account.remove_mut(account);
            self.by_time.remove_mut(&(former, account.clone()));
        }

        if let Some(time) = time {
            self.by_account.insert_mut(account.clone(), time);
            self.by_time.insert_mut((time, account.clone()));
        }
        debug_assert_eq!(self.by_account.size(), self.by_time.size());
    }

    pub(super) fn get(&self, account: &BareJid) -> Option<UnixSeconds> {
        self.by_account.get(account).copied()
    }

    pub(super) fn accounts(&self) -> impl Iterator<Item = &BareJid> {
        self.by_account.keys()
    }

    /// The changes that remove the oldest expired deletions.
    pub(super) fn expire(&self, now: UnixSeconds) -> Vec<MetaChange> {
        let expired = self.by_time.iter().take_while(|(time, _)| has_expired(*time, now));
        expired.take(REMOVED_MAX).map(|(_, account)| MetaChange::TokenDeletion(account.clone(), None)).collect()
    }
}

fn has_expired(deleted: UnixSeconds, now: UnixSeconds) -> bool {
    now.since(deleted) >= KEPT_SECONDS
}

impl Meta {
    /// Whether the login would create a deleted account again, with a token that may be older than the deletion.
    pub fn predates_deletion(&self, login: &FirstLogin, now: UnixSeconds) -> bool {
        let Some(deleted) = self.account_tables.token_deletions.get(&login.account) else { return false };
        let creates = matches!(login.source, Source::Token(_)) && self.accounts().get(&login.account).is_none();
        creates && !has_expired(deleted, now) && login.issued.is_none_or(|issued| issued < deleted)
    }

    pub(in crate::meta) fn delete_account(&self, account: &BareJid, now: UnixSeconds) -> Decided {
        self.check_level(Feature::TokenDeletionTimes)?;
        let (mut changes, done) = self.decide_account(&AccountRequest::Delete(account.clone()))?;
        changes.extend(self.note_token_deletion(account, now));
        Ok((changes, done))
    }

    pub(super) fn note_token_deletion(&self, account: &BareJid, now: UnixSeconds) -> Vec<MetaChange> {
        // The expiry comes first, because it may name the same account.
        let mut changes = self.account_tables.token_deletions.expire(now);
        if self.accounts().holder(account).is_some_and(|deleted| matches!(deleted.source, Source::Token(_))) {
            changes.push(MetaChange::TokenDeletion(account.clone(), Some(now)));
        }
        changes
    }
}
