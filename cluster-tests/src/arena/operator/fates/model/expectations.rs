//! Which items a reader, an export, a backup or a disk must have, and which it must lack.

use std::collections::BTreeMap;

use super::standing::Standing;
use super::{Details, Fate, ItemCopy, Model, Role};
use crate::arena::operator::fates::steps::HolderKind;
use crate::arena::operator::ledger::ItemId;

/// Where the run looks for items.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Source {
    /// A client, a download, or a list of groups.
    Reader,
    /// An export that has succeeded without `--accept-loss`.
    WholeExport,
    /// An export with that flag, or an extract. It need not have the groups.
    Export,
    Backup,
    /// Any part of a data directory.
    Disk,
    /// The output of `trash list`.
    Trash,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Expected {
    pub id: ItemId,
    pub fate: Fate,
    /// The kind of item, as a finding words it.
    pub what: &'static str,
}

impl Model {
    /// For a source that has the items of all holders together.
    pub fn expected_in(&self, source: Source) -> Vec<Expected> {
        let mut items: BTreeMap<ItemId, Expected> = BTreeMap::new();
        for copy in self.copies.iter().filter(|copy| !matches!(copy.role, Role::Listing(_))) {
            let expected = self.expected(source, copy);
            let least = items.entry(copy.id).or_insert(expected);
            least.fate = least.fate.min(expected.fate);
        }
        items.into_values().collect()
    }

    /// For a reader of the holders with this name. An earlier account may have had it.
    pub fn expected_at(&self, kind: HolderKind, name: &str, is_read: impl Fn(&ItemCopy) -> bool) -> Vec<Expected> {
        let holders = self.holders_where(|holder| holder.kind() == kind && holder.name == name);
        let copies = self.copies.iter().filter(|copy| holders.contains(&copy.holder) && is_read(copy));
        copies.map(|copy| self.expected(Source::Reader, copy)).collect()
    }

    fn expected(&self, source: Source, copy: &ItemCopy) -> Expected {
        let what = match (&copy.role, self.holders[copy.holder].kind()) {
            (Role::Archived(_), HolderKind::Room) => "room message",
            (Role::Archived(_), _) => "direct message",
            (Role::Undelivered(_), _) => "undelivered message",
            (Role::Listing(listed), _) if self.holders[*listed].room().is_some() => "group's room",
            (Role::Listing(_), _) => "group's member",
            (Role::Content, HolderKind::File) => "file",
            (Role::Content, HolderKind::Group) => "group",
            (Role::Content, HolderKind::Room) => "description",
            (Role::Content, HolderKind::Account) => "PEP item or contact",
            (Role::VCard, _) => "vCard",
        };
        Expected { id: copy.id, fate: self.fate_in(source, copy), what }
    }

    pub fn fate_in(&self, source: Source, copy: &ItemCopy) -> Fate {
        let holder = &self.holders[copy.holder];
        let stored = |standing: Standing| standing.stored_fate(self.hour);
        let standings =
            [holder.standing, self.standing_by_other_holder(copy), copy.by_retraction, copy.by_room_limit, copy.by_service_limit];

        let read = standings.map(Standing::fate).into_iter().fold(Fate::Kept, Fate::max);
        let kept = standings.map(stored).into_iter().fold(Fate::Kept, Fate::max);
        let exported = kept.max(holder.standing.fate()).max(unsure_while_waiting(copy.by_service_limit).fate());

        match (source, holder.kind()) {
            (Source::Reader, _) => read,
            (Source::WholeExport | Source::Export, HolderKind::File) | (Source::Export, HolderKind::Group) => Fate::Unknown,
            (Source::WholeExport | Source::Export, _) => exported,
            // The audit trail keeps the name of a group.
            (Source::Backup, HolderKind::Group) => kept.min(Fate::Unknown),
            (Source::Disk, HolderKind::Group) => Fate::Unknown,
            (Source::Backup, _) => kept,
            (Source::Disk | Source::Trash, _) => kept.max(Fate::Unknown),
        }
    }

    /// A group lists others, and a file can end with its uploader.
    fn standing_by_other_holder(&self, copy: &ItemCopy) -> Standing {
        if let Role::Listing(listed) = copy.role {
            return unsure_while_waiting(self.holders[listed].standing);
        }

        let uploader = self.holders[copy.holder].file().map(|file| &self.holders[file.uploader]);
        let ending = uploader.filter(|uploader| matches!(uploader.details, Details::Account { erases_files: true }));
        ending.map_or(Standing::Kept, |uploader| uploader.standing)
    }
}

/// For a place that may have what waits, and may lack it.
fn unsure_while_waiting(standing: Standing) -> Standing {
    if standing.is_waiting() { Standing::Unknown } else { standing }
}
