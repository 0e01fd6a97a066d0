//! A small sorted map whose clones share their memory.

use std::borrow::Borrow;
use std::sync::Arc;

/// A map in one allocation, which is copied when a shared map changes. Every replica holds several maps for each account, and a
/// persistent tree would need two more allocations for each entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SharedMap<K, V>(Option<Arc<Vec<(K, V)>>>);

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        SharedMap(None)
    }
}

impl<K: Ord + Clone, V: PartialEq + Clone> SharedMap<K, V> {
    /// `None` unless the keys are strictly ascending.
    pub fn from_sorted(mut entries: Vec<(K, V)>) -> Option<Self> {
        if !entries.is_sorted_by(|(key, _), (next, _)| key < next) {
            return None;
        }

        entries.shrink_to_fit();
        Some(SharedMap((!entries.is_empty()).then(|| Arc::new(entries))))
    }

    /// All entries, sorted by key.
    pub fn entries(&self) -> &[(K, V)] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }

    /// The value of `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.position(key).ok().map(|at| &self.entries()[at].1)
    }

    /// Inserts or replaces a value; `None` removes it.
    pub(crate) fn set(&mut self, key: &K, value: Option<V>) {
        match (self.position(key), value) {
            (Ok(at), Some(value)) => self.unshared()[at].1 = value,
            (Err(at), Some(value)) => {
                let entries = self.unshared();
                entries.reserve_exact(1);
                entries.insert(at, (key.clone(), value));
            }
            (Ok(_), None) => self.retain(|other, _| other != key),
            (Err(_), None) => {}
        }
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(&K, &V) -> bool) {
        self.unshared().retain(|(key, value)| keeps(key, value));
        self.0.take_if(|entries| entries.is_empty());
    }

    /// The calls of `set` that turn this map into `target`.
    pub fn changes_to<'a>(&'a self, target: &'a Self) -> impl Iterator<Item = (K, Option<V>)> + 'a {
        let is_shared = std::ptr::eq(self.entries(), target.entries());
        let [before, after] = [self, target].map(|map| if is_shared { &[] } else { map.entries() });
        let gone = before.iter().filter(|(key, _)| target.get(key).is_none()).map(|(key, _)| (key.clone(), None));
        let put = after.iter().filter(|(key, value)| self.get(key) != Some(value));
        gone.chain(put.map(|(key, value)| (key.clone(), Some(value.clone()))))
    }

    fn position<Q: Ord + ?Sized>(&self, key: &Q) -> Result<usize, usize>
    where
        K: Borrow<Q>,
    {
        self.entries().binary_search_by(|(other, _)| other.borrow().cmp(key))
    }

    fn unshared(&mut self) -> &mut Vec<(K, V)> {
        Arc::make_mut(self.0.get_or_insert_default())
    }
}

impl<K: Ord + Clone, V: PartialEq + Clone> SharedMap<(Arc<str>, K), V> {
    /// The entries whose key begins with `name`.
    pub fn under(&self, name: &str) -> &[((Arc<str>, K), V)] {
        let from = &self.entries()[self.entries().partition_point(|((other, _), _)| **other < *name)..];
        &from[..from.partition_point(|((other, _), _)| **other == *name)]
    }
}
