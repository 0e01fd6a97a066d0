//! Keeps the finished items of a plan apart from its account. Each request copies and measures all items of the account, so
//! with them in it, the time would grow with the square of their number.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_xmpp::{Element, StanzaError};

use super::plan::AccountPlan;
use crate::features::pep::Item;
use crate::features::pep::publishing::{STORAGE, stored_bytes, too_big};
use crate::shared_map::SharedMap;
use crate::{AccountData, AccountStep, DataChange};

/// The node and the id of an item.
type ItemKey = (Arc<str>, Arc<str>);

#[derive(Default)]
pub(super) struct Shelf {
    items: BTreeMap<ItemKey, Item>,
    /// What they count towards the account's storage.
    bytes: usize,
}

fn bytes_of((node, id): &ItemKey, item: &Item) -> usize {
    node.len() + item.bytes(id)
}

impl AccountPlan {
    /// Decides a request that stores one item, and moves that item to the shelf. No later rule may need to read it.
    pub(super) fn set_and_shelve(&mut self, payload: Element) -> Result<(), StanzaError> {
        let state = self.decision.state.clone();
        let earlier_steps = self.decision.steps.len();
        self.set(payload)?;
        self.decision.state = state;

        let stored = self.decision.steps[earlier_steps..].iter().find_map(|step| match step {
            AccountStep::Data(_, DataChange::Item(key, Some(item))) => Some((key.clone(), item.clone())),
            _ => None,
        });
        let Some((key, item)) = stored else { return Ok(()) };

        let replaced = self.shelf.items.get(&key).map_or(0, |former| bytes_of(&key, former));
        let bytes = self.shelf.bytes - replaced + bytes_of(&key, &item);
        self.check_storage_beside(bytes)?;

        self.shelf.bytes = bytes;
        self.shelf.items.insert(key, item);
        Ok(())
    }

    /// The rules check the storage too, but they do not see the shelf.
    pub(super) fn check_storage(&self) -> Result<(), StanzaError> {
        self.check_storage_beside(self.shelf.bytes)
    }

    fn check_storage_beside(&self, shelved_bytes: usize) -> Result<(), StanzaError> {
        STORAGE.check_len(stored_bytes(&self.data()) + shelved_bytes).map_err(too_big)
    }

    /// The account's data with the items of the shelf.
    pub(super) fn whole_data(&self) -> AccountData {
        let data = self.data();
        let mut items = self.shelf.items.clone();
        items.extend(data.items.entries().iter().cloned());

        let items = SharedMap::from_sorted(Vec::from_iter(items)).expect("the keys of a BTreeMap ascend");
        let whole = AccountData { items, ..data };
        debug_assert!(STORAGE.check_len(stored_bytes(&whole)).is_ok());
        whole
    }
}
