//! An inverted index from an account's name to the rooms or accounts that refer to it, its *referrers*. A lookup may return too
//! many, but never too few.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::fingerprint;
use conclave_muc::steps::counted;
use conclave_xmpp::BareJid;

#[derive(Debug, Default)]
pub(super) struct NameIndex {
    /// Sorted.
    referrers: Vec<BareJid>,
    /// Sorted. A large shard has hundreds of thousands, so they are small.
    references: Vec<Reference>,
    /// The referrers that each name has gained since the index was built.
    added: BTreeMap<u32, BTreeSet<BareJid>>,
    /// The referrers that the next lookup must read again.
    changed: BTreeSet<BareJid>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Reference {
    name: u32,
    /// A position in `referrers`.
    referrer: u32,
}

impl NameIndex {
    /// `names_in` returns the fingerprints of the addresses to which a room or account refers.
    pub fn build(referrers: BTreeSet<BareJid>, names_in: impl Fn(&BareJid) -> Vec<u32>) -> NameIndex {
        let mut references = Vec::new();
        for (referrer, jid) in (0..).zip(counted(referrers.iter())) {
            references.extend(names_in(jid).into_iter().map(|name| Reference { name, referrer }));
        }
        references.sort_unstable();
        references.shrink_to_fit();

        NameIndex { referrers: referrers.into_iter().collect(), references, ..NameIndex::default() }
    }

    pub fn note_change(&mut self, referrer: BareJid) {
        self.changed.insert(referrer);
    }

    pub fn look_up(&mut self, account: &BareJid, names_in: impl Fn(&BareJid) -> Vec<u32>) -> BTreeSet<BareJid> {
        while let Some(referrer) = self.changed.pop_first() {
            self.add(&referrer, names_in(&referrer));
        }

        let name = fingerprint(account);
        let first = self.references.partition_point(|reference| reference.name < name);
        let references = self.references[first..].iter().take_while(|reference| reference.name == name);
        let referrers = references.map(|reference| &self.referrers[reference.referrer as usize]);
        counted(referrers.chain(self.added.get(&name).into_iter().flatten())).cloned().collect()
    }

    fn add(&mut self, referrer: &BareJid, names: Vec<u32>) {
        let position = self.referrers.binary_search(referrer);
        for name in names {
            let is_known =
                position.is_ok_and(|at| self.references.binary_search(&Reference { name, referrer: at as u32 }).is_ok());
            if !is_known {
                self.added.entry(name).or_default().insert(referrer.clone());
            }
        }
    }
}
