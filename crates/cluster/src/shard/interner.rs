//! Lets equal texts share their memory while a shard is loaded. Each account appears in many rosters and member lists.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use crate::wire::packed::LIST_BYTES_MAX;

/// The usual size of an item in a packed list.
const ITEM_BYTES: usize = 64;

/// A direct-mapped cache of values whose clones share their memory. A collision costs only a copy.
pub(crate) struct Interner<T> {
    slots: Vec<Option<T>>,
}

impl<T: Hash + Eq + Clone> Interner<T> {
    /// `values` estimates how many will be interned.
    pub fn new(values: usize) -> Self {
        Interner { slots: vec![None; values + 1] }
    }

    /// Has room for one value of each record, or of each item if the record is a packed list.
    pub fn for_records<'a>(records: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Self {
        let items = records.map(|(_, value)| value.len().clamp(ITEM_BYTES, LIST_BYTES_MAX) / ITEM_BYTES);
        Interner::new(items.sum())
    }

    /// Replaces `value` with a clone of an earlier equal one.
    pub fn intern(&mut self, value: &mut T) {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&*value);
        let position = hash as usize % self.slots.len();

        match &mut self.slots[position] {
            Some(earlier) if earlier == value => value.clone_from(earlier),
            slot => *slot = Some(value.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn equal_values_are_shared_and_colliding_ones_stay_themselves() {
        let mut interner = Interner::new(0);
        let mut texts = ["a", "a", "b"].map(Arc::<str>::from);
        texts.iter_mut().for_each(|text| interner.intern(text));

        assert_eq!(texts.concat(), "aab");
        assert!(Arc::ptr_eq(&texts[0], &texts[1]));
    }
}
