//! Finds the names that belong to a person of an outside source.

use conclave_xmpp::BareJid;
use rpds::RedBlackTreeMapSync;

use super::{Accounts, Source};

/// The names of each subject. It ignores sources without one. Clones share their memory.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct SubjectIndex(RedBlackTreeMapSync<Source, Vec<BareJid>>);

impl SubjectIndex {
    /// The names of a subject, ascending.
    pub fn get(&self, source: &Source) -> &[BareJid] {
        self.0.get(source).map_or(&[], Vec::as_slice)
    }

    /// Adds a name to a subject.
    pub fn insert(&mut self, source: &Source, name: &BareJid) {
        let mut names = self.get(source).to_vec();
        if let (Some(_), Err(place)) = (source.subject(), names.binary_search(name)) {
            names.insert(place, name.clone());
            self.0.insert_mut(source.clone(), names);
        }
    }

    /// Takes a name from a subject.
    pub fn remove(&mut self, source: &Source, name: &BareJid) {
        let Some(names) = self.0.get_mut(source) else { return };
        names.retain(|other| other != name);
        if names.is_empty() {
            self.0.remove_mut(source);
        }
    }
}

impl Accounts {
    /// The accounts that are bound to this subject, also those in the trash.
    pub fn with_subject(&self, source: &Source) -> &[BareJid] {
        self.subjects.get(source)
    }

    /// The accounts of each subject that has several. Those are from before feature level 22.
    pub fn sharing_a_subject(&self) -> impl Iterator<Item = &[BareJid]> {
        self.subjects.0.values().map(Vec::as_slice).filter(|names| names.len() > 1)
    }

    /// Call this before the account changes.
    pub(super) fn update_subject(&mut self, jid: &BareJid, source: &Source) {
        let former = self.holder(jid).map(|account| account.source.clone()).unwrap_or_default();
        if former != *source {
            self.subjects.remove(&former, jid);
            self.subjects.insert(source, jid);
        }
    }
}
