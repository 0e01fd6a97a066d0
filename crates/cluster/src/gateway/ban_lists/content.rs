//! What a gateway has learnt of a list, and how meta's copy differs from that.

use std::collections::{BTreeMap, BTreeSet};

use conclave_meta::{BanListCopy, BanListEdit, BanListSource};
use conclave_muc::ban_lists::BanHash;

/// Enough for events that replace a full list between two fetches.
const KNOWN_MAX: usize = 2 * BanListCopy::HASHES_MAX;

#[derive(Default)]
pub(super) struct Content {
    is_listed: BTreeMap<BanHash, bool>,
    /// Whether a fetch has succeeded, so that an unknown hash is not on the list.
    is_whole: bool,
    /// The events since the last fetch began. They outrank it, because its pages may be older.
    recent: BTreeMap<BanHash, bool>,
    /// The revision of meta's copy that needs no edit. It spares a comparison each second.
    settled: Option<u64>,
    has_new_fetch: bool,
    has_dropped_events: bool,
    exceeds_copy: bool,
}

impl Content {
    pub fn begin_fetch(&mut self) {
        self.recent.clear();
    }

    pub fn note_event(&mut self, hash: BanHash, is_listed: bool) {
        if self.is_listed.len() >= KNOWN_MAX && !self.is_listed.contains_key(&hash) {
            self.has_dropped_events = true;
            return;
        }

        self.is_listed.insert(hash, is_listed);
        self.recent.insert(hash, is_listed);
        self.settled = None;
    }

    pub fn replace(&mut self, fetched: BTreeSet<BanHash>) {
        let mut is_listed: BTreeMap<BanHash, bool> = fetched.into_iter().map(|hash| (hash, true)).collect();
        is_listed.append(&mut self.recent);
        is_listed.retain(|_, is_listed| *is_listed);

        *self = Content { is_listed, is_whole: true, has_new_fetch: true, ..Content::default() };
    }

    pub fn edit(&mut self, source: &BanListSource, copy: &BanListCopy) -> Option<BanListEdit> {
        if self.settled == Some(copy.revision) {
            return None;
        }

        let is_gone = |hash: &BanHash| self.is_listed.get(hash).map_or(self.is_whole, |is_listed| !is_listed);
        let removed: Vec<BanHash> = copy.hashes.iter().copied().filter(is_gone).take(BanListEdit::HASHES_MAX).collect();

        let space = (BanListCopy::HASHES_MAX + removed.len()).saturating_sub(copy.hashes.size());
        let listed = self.is_listed.iter().filter_map(|(hash, is_listed)| is_listed.then_some(*hash));
        let mut missing = listed.filter(|hash| !copy.hashes.contains(hash));
        let added: Vec<BanHash> = missing.by_ref().take(space.min(BanListEdit::HASHES_MAX - removed.len())).collect();

        if added.is_empty() && removed.is_empty() {
            self.exceeds_copy = missing.next().is_some();
            self.settled = Some(copy.revision);
            return None;
        }

        self.settled = None;
        Some(BanListEdit { list: source.to_string(), revision: copy.revision + 1, added, removed })
    }

    pub fn take_success(&mut self) -> bool {
        self.settled.is_some() && std::mem::take(&mut self.has_new_fetch)
    }

    pub fn overflows(&self) -> bool {
        self.exceeds_copy || self.has_dropped_events
    }
}
