//! The records of one shard's files, and their indexes.

use conclave_xmpp::BareJid;
use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};

use super::{FileContent, FileId, FileRecord, FileStage, LogPosition, SLOT_MS};
use crate::planted::{self, Bug};

/// The files of a shard. Clones share their memory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FileRecords {
    by_id: RedBlackTreeMapSync<FileId, FileRecord>,
    by_slot: RedBlackTreeMapSync<LogPosition, FileId>,
    slots: ByAge,
    stored: ByAge,
    ended: ByAge,
    usage: RedBlackTreeMapSync<BareJid, Usage>,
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

    /// Dates all files `ms` later, but not after `clock`.
    pub fn make_younger(&mut self, ms: u64, clock: u64) {
        let before = self.clone();
        for (id, record) in before.stored_until(Some(clock)) {
            self.set(id, Some(FileRecord { since: record.since.saturating_add(ms).min(clock), ..record.clone() }));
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
        match self.by_slot.get(&slot).and_then(|id| self.get(id)).map(|record| record.stage) {
            None if slot > applied && !planted::is(Bug::FileSweptEarly) => CopyFate::Needed,
            Some(FileStage::Stored(content)) if content == (FileContent { hash, is_in_bucket: false }) => CopyFate::Needed,
            Some(FileStage::Slot) => CopyFate::Undecided,
            _ => CopyFate::Garbage,
        }
    }

    /// Whether one is an unchanged clone of the other.
    pub fn is_clone_of(&self, other: &FileRecords) -> bool {
        self.by_id.ptr_eq(&other.by_id)
    }

    /// The records that differ in `target`; `None` for a removed one.
    pub fn changes_to(&self, target: &FileRecords) -> Vec<(FileId, Option<FileRecord>)> {
        if self.is_clone_of(target) {
            return Vec::new();
        }
        let gone = self.by_id.keys().filter(|id| target.get(id).is_none()).map(|id| (*id, None));
        let put = target.iter().filter(|(id, new)| !self.get(id).is_some_and(|old| std::ptr::eq(old, *new)));
        gone.chain(put.map(|(id, record)| (*id, Some(record.clone())))).collect()
    }

    pub(super) fn usage(&self, account: &BareJid) -> Usage {
        self.usage.get(account).copied().unwrap_or_default()
    }

    pub(crate) fn set(&mut self, id: FileId, record: Option<FileRecord>) {
        self.remove(id);
        let Some(record) = record else { return };
        let Usage { files, bytes } = self.usage(&record.owner);
        self.usage.insert_mut(record.owner.clone(), Usage { files: files + 1, bytes: bytes + record.size });
        self.by_age(record.stage).insert_mut((record.since, id));
        self.by_slot.insert_mut(record.slot, id);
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
