//! The model of a run: what the cluster has acknowledged, and what it may have lost since. The server has no say in that.

use std::collections::{BTreeMap, BTreeSet};

use crate::traffic::phones::http::Slot;

/// Encloses the head of an item's text, so that a search of raw files finds it.
pub(super) const MARK: char = '~';

/// A message or an uploaded file. Its text names it, and shows whether it is intact.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct ItemId {
    pub number: u32,
    /// The number of bytes after its head.
    pub padding: u16,
}

impl ItemId {
    pub fn text(self) -> String {
        format!("{MARK}{}+{}{MARK}{}", self.number, self.padding, "x".repeat(self.padding.into()))
    }

    /// The item with whose whole text these bytes begin.
    pub fn at_start_of(bytes: &[u8]) -> Option<ItemId> {
        let head = bytes.split(|byte| *byte == MARK as u8).nth(1)?;
        let (number, padding) = str::from_utf8(head).ok()?.split_once('+')?;
        let id = ItemId { number: number.parse().ok()?, padding: padding.parse().ok()? };
        bytes.starts_with(id.text().as_bytes()).then_some(id)
    }
}

#[derive(Clone)]
pub(super) enum Kind {
    Imported,
    Said { stanza_id: String },
    File(Slot),
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Duty {
    Keep,
    /// A fault has taken its last copy, or a retraction had no clear outcome.
    MayLose,
    /// Each replica decides that by itself.
    MayEvict,
    Erase,
}

#[derive(Clone)]
pub(super) struct Item {
    pub shard: u16,
    pub kind: Kind,
    pub duty: Duty,
    /// Whether a fault has damaged a copy, which the cluster may not have noticed.
    pub is_damaged: bool,
}

impl Item {
    pub fn is_file(&self) -> bool {
        matches!(self.kind, Kind::File(_))
    }

    pub fn excuse(&mut self, duty: Duty) {
        if matches!(self.duty, Duty::Keep | Duty::MayLose) {
            self.duty = duty;
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Ledger {
    pub items: BTreeMap<ItemId, Item>,
    /// The names, without the domain.
    pub accounts: BTreeSet<String>,
    /// The items that are not in the rooms of the user, each with the name of the account or room that has it.
    pub belongings: BTreeMap<ItemId, String>,
}

/// A message that a room has reflected.
pub(super) struct Said {
    pub id: ItemId,
    pub stanza_id: String,
}

impl Ledger {
    pub fn acknowledge(&mut self, id: ItemId, shard: u16, kind: Kind) {
        self.items.insert(id, Item { shard, kind, duty: Duty::Keep, is_damaged: false });
    }

    pub fn ids(&self, matches: impl Fn(&Item) -> bool) -> BTreeSet<ItemId> {
        self.items.iter().filter(|(_, item)| matches(item)).map(|(id, _)| *id).collect()
    }

    pub fn update(&mut self, id: ItemId, change: impl FnOnce(&mut Item)) {
        if let Some(item) = self.items.get_mut(&id) {
            change(item);
        }
    }

    pub fn last_said(&self, shard: u16) -> Option<Said> {
        self.items.iter().rev().find_map(|(id, item)| match &item.kind {
            Kind::Said { stanza_id } if item.shard == shard && item.duty == Duty::Keep => {
                Some(Said { id: *id, stanza_id: stanza_id.clone() })
            }
            _ => None,
        })
    }

    /// Fails if `found` lacks a matching item that the cluster must keep.
    pub fn check_kept(&self, found: &BTreeSet<ItemId>, matches: impl Fn(&Item) -> bool) -> Result<(), String> {
        let due = self.ids(|item| item.duty == Duty::Keep && matches(item));
        let missing: Vec<&ItemId> = due.difference(found).collect();
        let Some(first) = missing.first() else { return Ok(()) };

        let item = &self.items[first];
        let kind = if item.is_file() { "file" } else { "message" };
        Err(format!(
            "{} of {} items are missing, first {kind} {} of shard {}",
            missing.len(),
            due.len(),
            first.number,
            item.shard
        ))
    }

    /// Fails if `found` has a retracted message.
    pub fn check_erased(&self, found: &BTreeSet<ItemId>) -> Result<(), String> {
        match self.ids(|item| item.duty == Duty::Erase).intersection(found).next() {
            Some(id) => Err(format!("the retracted message {} is there", id.number)),
            None => Ok(()),
        }
    }
}
