//! A queue with an index by key, for what a room remembers for a while. Each item has a number, under which it is stored.

use std::sync::Arc;

use rpds::RedBlackTreeMapSync;

/// Items by their numbers, oldest first.
pub type Numbered<T> = RedBlackTreeMapSync<u64, Arc<T>>;

/// An item of [`Recent`].
pub trait Keyed {
    /// No two items of a queue have the same key.
    fn key(&self) -> &Arc<str>;
}

/// A queue with at most one item for each key.
#[derive(Clone, Debug)]
pub struct Recent<T> {
    items: Numbered<T>,
    numbers: RedBlackTreeMapSync<Arc<str>, u64>,
}

impl<T: Keyed> Recent<T> {
    /// All items, as they are stored.
    pub fn items(&self) -> &Numbered<T> {
        &self.items
    }

    /// Adds an item under its number, in place of any with the same number or key.
    pub fn insert(&mut self, number: u64, item: T) {
        self.remove(number);
        if let Some(&former) = self.numbers.get(item.key()) {
            self.remove(former);
        }

        self.numbers.insert_mut(item.key().clone(), number);
        self.items.insert_mut(number, Arc::new(item));
        debug_assert_eq!(self.numbers.size(), self.items.size(), "each item has one key");
    }

    pub(crate) fn size(&self) -> usize {
        self.items.size()
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Arc<T>> {
        self.items.get(self.numbers.get(key)?)
    }

    pub(crate) fn oldest(&self) -> Option<&Arc<T>> {
        self.items.first().map(|(_, item)| item)
    }

    pub(crate) fn push(&mut self, item: T) {
        let number = self.items.last().map_or(0, |(last, _)| last + 1);
        self.insert(number, item);
    }

    pub(crate) fn remove_oldest(&mut self) {
        if let Some((&number, _)) = self.items.first() {
            self.remove(number);
        }
    }

    fn remove(&mut self, number: u64) {
        if let Some(item) = self.items.get(&number) {
            self.numbers.remove_mut(item.key());
            self.items.remove_mut(&number);
        }
    }
}

impl<T> Default for Recent<T> {
    fn default() -> Self {
        Recent { items: RedBlackTreeMapSync::new_sync(), numbers: RedBlackTreeMapSync::new_sync() }
    }
}
