//! The names and subjects of deleted accounts. A login that created such an account again would end its bans and its suspension,
//! and a newcomer with its name would get what its contacts write.

use conclave_accounts::{AccountRequest, Source, SubjectIndex};
use conclave_xmpp::{BareJid, Feature, Timestamp};
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use crate::decide::Decided;
use crate::{FirstLogin, Meta, MetaChange, UnixSeconds};

/// The maximum number of used names. Every node keeps them in memory. The oldest deletion goes first.
const NAMES_MAX: usize = 100_000;

/// The maximum number of former subjects of one name. They share one record.
const SUBJECTS_MAX: usize = 8;

/// Below feature level 22, a deletion holds only against older tokens, and for a week. Access tokens expire much sooner.
const KEPT_SECONDS: u64 = 7 * 24 * 60 * 60;

/// The maximum number of expired deletions that one entry removes. It keeps the entry small.
const REMOVED_MAX: usize = 256;

/// What meta remembers of the deleted accounts of one name.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct UsedName {
    /// When the last of them was erased.
    pub time: Timestamp,
    /// Their sources with a subject, the oldest first. Since feature level 22.
    pub subjects: Vec<Source>,
}

/// Clones share their memory, because each entry clones meta.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct UsedNames {
    by_name: RedBlackTreeMapSync<BareJid, UsedName>,
    by_time: RedBlackTreeSetSync<(Timestamp, BareJid)>,
    by_subject: SubjectIndex,
}

impl UsedNames {
    pub(super) fn set(&mut self, name: &BareJid, used: Option<&UsedName>) {
        if let Some(former) = self.get(name).cloned() {
            self.by_name.remove_mut(name);
            self.by_time.remove_mut(&(former.time, name.clone()));
            former.subjects.iter().for_each(|source| self.by_subject.remove(source, name));
        }

        if let Some(used) = used {
            self.by_name.insert_mut(name.clone(), used.clone());
            self.by_time.insert_mut((used.time, name.clone()));
            used.subjects.iter().for_each(|source| self.by_subject.insert(source, name));
        }
        debug_assert_eq!(self.by_name.size(), self.by_time.size());
    }

    pub(super) fn get(&self, name: &BareJid) -> Option<&UsedName> {
        self.by_name.get(name)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &BareJid> {
        self.by_name.keys()
    }

    fn add(&self, name: &BareJid, source: &Source, time: Timestamp) -> Vec<MetaChange> {
        let mut subjects = self.get(name).map(|used| used.subjects.clone()).unwrap_or_default();
        subjects.retain(|former| former != source);
        subjects.extend(source.subject().map(|_| source.clone()));
        subjects.drain(..subjects.len().saturating_sub(SUBJECTS_MAX));

        let is_full = self.by_name.size() >= NAMES_MAX && self.get(name).is_none();
        let oldest = self.by_time.first().filter(|_| is_full);
        let evicted = oldest.map(|(_, oldest)| MetaChange::UsedName(oldest.clone(), None));
        evicted.into_iter().chain([MetaChange::UsedName(name.clone(), Some(UsedName { time, subjects }))]).collect()
    }
}

fn has_expired(deleted: Timestamp, now: UnixSeconds) -> bool {
    now.since(deleted.into()) >= KEPT_SECONDS
}

impl Meta {
    /// What meta remembers of the deleted accounts of this name. The name may have a new account too.
    pub fn used_name(&self, name: &BareJid) -> Option<&UsedName> {
        self.account_tables.used_names.get(name).filter(|_| self.has(Feature::Identities))
    }

    /// A deleted account that had this name, or else this subject.
    pub fn predecessor<'a>(&'a self, name: &'a BareJid, source: &Source) -> Option<&'a BareJid> {
        self.used_name(name).map(|_| name).or_else(|| self.account_tables.used_names.by_subject.get(source).first())
    }

    /// Below feature level 22: whether the login would create a deleted account again, with a token that may be older than the
    /// deletion.
    pub fn predates_deletion(&self, login: &FirstLogin, now: UnixSeconds) -> bool {
        let deleted = self.account_tables.used_names.get(&login.account).filter(|_| !self.has(Feature::Identities));
        let Some(deleted) = deleted.map(|used| used.time) else { return false };

        let creates = matches!(login.source, Source::Token(_)) && self.accounts().get(&login.account).is_none();
        creates && !has_expired(deleted, now) && login.issued.is_none_or(|issued| issued < deleted.into())
    }

    pub(crate) fn delete_account(&self, account: &BareJid, now: UnixSeconds) -> Decided {
        let (mut changes, done) = self.decide_account(&AccountRequest::Delete(account.clone()))?;
        changes.extend(self.note_used_name(account, Timestamp(now.0.saturating_mul(1000))));
        Ok((changes, done))
    }

    pub(super) fn note_used_name(&self, name: &BareJid, now: Timestamp) -> Vec<MetaChange> {
        let Some(deleted) = self.accounts().holder(name) else { return Vec::new() };
        // A drill never uses a name again, and frequent drills would displace the names of people.
        if name.has_drill_name() {
            return Vec::new();
        }
        if self.has(Feature::Identities) {
            return self.account_tables.used_names.add(name, &deleted.source, now);
        }

        // The expiry comes first, because it may name the same account.
        let mut changes = self.expire_used_names(now.into());
        if let Source::Token(_) = deleted.source {
            changes.push(MetaChange::UsedName(name.clone(), Some(UsedName { time: now, subjects: Vec::new() })));
        }
        changes
    }

    /// The changes that remove the oldest expired deletions.
    pub(super) fn expire_used_names(&self, now: UnixSeconds) -> Vec<MetaChange> {
        if self.has(Feature::Identities) {
            return Vec::new();
        }

        let expired = self.account_tables.used_names.by_time.iter().take_while(|(time, _)| has_expired(*time, now));
        expired.take(REMOVED_MAX).map(|(_, name)| MetaChange::UsedName(name.clone(), None)).collect()
    }
}
