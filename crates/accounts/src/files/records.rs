//! The records of one shard's files, and their indexes.

use std::collections::BTreeSet;

use conclave_xmpp::BareJid;
use rpds::{ListSync, RedBlackTreeMapSync, RedBlackTreeSetSync};

use super::{FileContent, FileId, FileRecord, FileStage, LogPosition, SLOT_MS, TrashedFile};
use crate::planted::{self, Bug};

/// How many changes the records remember. Each time that these are forgotten, comparisons visit all records once.
const RECENT_MAX: usize = 256;

/// The files of a shard. Clones share their memory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FileRecords {
    by_id: RedBlackTreeMapSync<FileId, FileRecord>,
    by_slot: RedBlackTreeMapSync<LogPosition, FileId>,
    slots: ByAge,
    stored: ByAge,
    ended: ByAge,
    /// The stored files that are in the trash, by their time there and by their slots.
    trash_by_age: ByAge,
    trash_by_slot: RedBlackTreeSetSync<LogPosition>,
    usage: RedBlackTreeMapSync<BareJid, Usage>,
    recent: RecentChanges,
}

/// The files that have changed last, newest first. They are no part of the state.
#[derive(Clone, Eq, Debug, Default)]
struct RecentChanges(ListSync<FileId>);

impl PartialEq for RecentChanges {
    fn eq(&self, _: &RecentChanges) -> bool {
        true
    }
}

type ByAge = RedBlackTreeSetSync<(u64, FileId)>;

/// What counts towards an account's quotas. Ended records do, so that they stay bounded while the bucket is down.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Usage {
    pub files: u64,
    pub bytes: u64,
}

/// What the records say about a copy on a replica's disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CopyFate {
    /// A record names it, or may do so in an entry that the replica has yet to apply.
    Needed,
    /// Its slot is open.
    Undecided,
    /// No record will ever name it.
    Garbage,
}

impl FileRecords {
    /// The record of a file.
    pub fn get(&self, id: &FileId) -> Option<&FileRecord> {
        self.by_id.get(id)
    }

    /// The record whose slot the entry at this position has made.
    pub fn of_slot(&self, slot: LogPosition) -> Option<&FileRecord> {
        self.get(self.by_slot.get(&slot)?)
    }

    /// All records.
    pub fn iter(&self) -> impl Iterator<Item = (&FileId, &FileRecord)> {
        self.by_id.iter()
    }

    /// The slots whose time is over at `clock`, and the files that were stored `until` then.
    pub fn expired(&self, clock: u64, until: Option<u64>) -> impl Iterator<Item = FileId> {
        let slots = self.slots.iter().take_while(move |(since, _)| since + SLOT_MS <= clock);
        slots.map(|(_, id)| *id).chain(self.stored_until(until).map(|(id, _)| id))
    }

    /// The files that were stored `until` that time on the shard clock, the oldest first.
    pub fn stored_until(&self, until: Option<u64>) -> impl Iterator<Item = (FileId, &FileRecord)> {
        let files = self.stored.iter().take_while(move |(since, _)| Some(*since) <= until);
        files.filter_map(|(_, id)| Some((*id, self.get(id)?)))
    }

    /// How many files are in the trash.
    pub fn trashed_count(&self) -> usize {
        self.trash_by_age.size()
    }

    /// The files in the trash, the oldest there first, each with the time of its arrival on the shard clock.
    pub fn trashed_by_age(&self) -> impl Iterator<Item = (u64, FileId)> {
        self.trash_by_age.iter().copied()
    }

    /// The files in the trash in the order of their slots, from the slot `first` on.
    pub fn trashed_from(&self, first: LogPosition) -> impl Iterator<Item = (FileId, &FileRecord)> {
        let ids = self.trash_by_slot.range(first..).filter_map(|slot| self.by_slot.get(slot));
        ids.filter_map(|id| Some((*id, self.get(id)?)))
    }

    /// Dates all files `ms` later, but not after `clock`.
    pub fn make_younger(&mut self, ms: u64, clock: u64) {
        let before = self.clone();
        let younger = |since: u64| since.saturating_add(ms).min(clock);

        for (id, record) in before.stored_until(Some(clock)) {
            let trashed = record.trashed.map(|trashed| TrashedFile { since: younger(trashed.since), ..trashed });
            self.set(id, Some(FileRecord { since: younger(record.since), trashed, ..record.clone() }));
        }
    }

    /// The ended records, the oldest first.
    pub fn ended(&self) -> impl Iterator<Item = FileId> {
        self.ended.iter().map(|(_, id)| *id)
    }

    /// The slots and files of an account.
    pub fn owned_by(&self, account: &BareJid) -> impl Iterator<Item = FileId> {
        let all = self.usage.contains_key(account).then(|| self.iter()).into_iter().flatten();
        all.filter(move |(_, record)| record.owner == *account && record.stage != FileStage::Ended).map(|(id, _)| *id)
    }

    /// Judges the copy of the bytes with `hash` for `slot`. `applied` is the last entry that these records include.
    pub fn fate(&self, slot: LogPosition, hash: [u8; 32], applied: LogPosition) -> CopyFate {
        match self.of_slot(slot).map(|record| record.stage) {
            None if slot > applied && !planted::is(Bug::FileSweptEarly) => CopyFate::Needed,
            Some(FileStage::Stored(content)) if content == (FileContent { hash, is_in_bucket: false }) => CopyFate::Needed,
            Some(FileStage::Slot) => CopyFate::Undecided,
            _ => CopyFate::Garbage,
        }
    }

    /// The files that may differ in `later`, without a visit to the others. `None` unless `later` has come from a clone of these
    /// records by few changes.
    pub fn changed_in(&self, later: &FileRecords) -> Option<BTreeSet<FileId>> {
        if self.by_id.ptr_eq(&later.by_id) {
            return Some(BTreeSet::new());
        }

        // Clones share the items of the list, so an address names one change.
        let own_newest = self.recent.0.first()?;
        let count = later.recent.0.iter().position(|id| std::ptr::eq(id, own_newest))?;
        Some(later.recent.0.iter().take(count).copied().collect())
    }

    /// The records that differ in `target`; `None` for a removed one.
    pub fn changes_to(&self, target: &FileRecords) -> Vec<(FileId, Option<FileRecord>)> {
        let ids = self.changed_in(target).unwrap_or_else(|| self.by_id.keys().chain(target.by_id.keys()).copied().collect());
        let differing = ids.into_iter().filter(|id| self.get(id) != target.get(id));
        differing.map(|id| (id, target.get(&id).cloned())).collect()
    }

    pub(super) fn usage(&self, account: &BareJid) -> Usage {
        self.usage.get(account).copied().unwrap_or_default()
    }

    pub(crate) fn set(&mut self, id: FileId, record: Option<FileRecord>) {
        if self.recent.0.len() >= RECENT_MAX {
            self.recent = RecentChanges::default();
        }
        self.recent.0.push_front_mut(id);

        self.remove(id);
        let Some(record) = record else { return };
        let Usage { files, bytes } = self.usage(&record.owner);
        self.usage.insert_mut(record.owner.clone(), Usage { files: files + 1, bytes: bytes + record.size });
        self.by_age(record.stage).insert_mut((record.since, id));
        self.by_slot.insert_mut(record.slot, id);
        if let Some(trashed) = record.trashed {
            debug_assert!(matches!(record.stage, FileStage::Stored(_)), "only a stored file waits in the trash");
            self.trash_by_age.insert_mut((trashed.since, id));
            self.trash_by_slot.insert_mut(record.slot);
        }
        self.by_id.insert_mut(id, record);

        debug_assert_eq!(
            self.slots.size() + self.stored.size() + self.ended.size(),
            self.by_id.size(),
            "each file has one stage"
        );
        debug_assert!(self.usage.size() <= self.by_id.size(), "an account has usage without a file");
    }

    fn remove(&mut self, id: FileId) {
        let Some(record) = self.get(&id).cloned() else { return };
        match self.usage(&record.owner) {
            Usage { files: ..=1, .. } => _ = self.usage.remove_mut(&record.owner),
            Usage { files, bytes } => self.usage.insert_mut(record.owner, Usage { files: files - 1, bytes: bytes - record.size }),
        }
        self.by_age(record.stage).remove_mut(&(record.since, id));
        self.by_slot.remove_mut(&record.slot);
        if let Some(trashed) = record.trashed {
            self.trash_by_age.remove_mut(&(trashed.since, id));
            self.trash_by_slot.remove_mut(&record.slot);
        }
        self.by_id.remove_mut(&id);
    }

    fn by_age(&mut self, stage: FileStage) -> &mut ByAge {
        match stage {
            FileStage::Slot => &mut self.slots,
            FileStage::Stored(_) => &mut self.stored,
            FileStage::Ended => &mut self.ended,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn change(records: &mut FileRecords, (file, size): (u8, u64)) {
        let mut id = FileId::default();
        id.0[0] = file;

        let owner = BareJid::from_stored("ann@h");
        let record = FileRecord {
            owner,
            slot: (1, file.into()),
            size,
            since: 0,
            stage: FileStage::Slot,
            name: "a".into(),
            media_type: "".into(),
            login_version: 0,
            links: None,
            trashed: None,
        };
        records.set(id, (size > 0).then_some(record));
    }

    fn changes(max: usize) -> impl Strategy<Value = Vec<(u8, u64)>> {
        proptest::collection::vec((0..40_u8, 0..3_u64), 0..max)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        /// `diverging` stands for a home's speculative records, or for those from before a snapshot.
        #[test]
        fn the_changes_lead_to_the_target(shared in changes(300), later in changes(300), diverging in changes(2)) {
            let mut before = FileRecords::default();
            shared.into_iter().for_each(|step| change(&mut before, step));

            let mut target = before.clone();
            later.into_iter().for_each(|step| change(&mut target, step));
            diverging.into_iter().for_each(|step| change(&mut before, step));

            for (id, record) in before.changes_to(&target) {
                prop_assert_ne!(before.get(&id), record.as_ref());
                before.set(id, record);
            }
            prop_assert_eq!(before, target);
        }
    }

    #[test]
    fn a_change_is_nearly_always_found_without_the_other_records() {
        let mut records = FileRecords::default();
        let mut full_comparisons = 0;

        for step in 0..4 * RECENT_MAX {
            let before = records.clone();
            change(&mut records, (step as u8, step as u64 + 1));

            match before.changed_in(&records) {
                Some(ids) => assert_eq!(ids.len(), 1),
                None => full_comparisons += 1,
            }
        }
        assert_eq!(full_comparisons, 4);
    }
}
