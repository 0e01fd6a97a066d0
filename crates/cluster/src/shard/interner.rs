//! Lets equal texts share their memory while a shard is loaded. Each account appears in many rosters and member lists.

use std::collections::BTreeSet;

/// The distinct values seen so far. A clone of `T` must share its memory.
pub(crate) struct Interner<T>(BTreeSet<T>);

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Interner(BTreeSet::new())
    }
}

impl<T: Ord + Clone> Interner<T> {
    /// Replaces `value` with a clone of the first equal one.
    pub fn intern(&mut self, value: &mut T) {
        if let Some(first) = self.0.get(value) {
            value.clone_from(first);
        } else {
            self.0.insert(value.clone());
        }
    }
}
