//! What the archives of this node lack, and how their repair stands. Nothing here waits for the writer thread, which may be busy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};

use conclave_archive::ArchiveReader;

use super::conflicts::PeerConflict;
use crate::locks::Locked;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Lack {
    /// The log index up to which the archive lacks records; `None` if it lacks none.
    pub upto: Option<u64>,
    /// The names of the damaged segments.
    pub damaged: Vec<String>,
}

impl Lack {
    pub(super) fn of(reader: &ArchiveReader) -> Lack {
        Lack { upto: reader.missing(), damaged: reader.damaged_segments() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.upto.is_none() && self.damaged.is_empty()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ArchiveState {
    Complete,
    /// Another replica may have the missing part. `bytes` is 0 until one has listed its segments.
    Missing {
        bytes: u64,
    },
    /// A part is missing, and all other voters have answered that they lack it too.
    Lost,
}

/// The progress of one archive's repair.
#[derive(Default)]
pub(super) struct Repair {
    pub bytes_left: u64,
    /// What the archive lacked after it had got all that the other voters have.
    pub lost: Option<Lack>,
    /// Why the last attempt failed.
    pub failure: Option<String>,
    /// Whether enough attempts have failed for an alarm.
    pub is_stuck: bool,
    /// Whether the repair waits between two attempts. Clearing this ends the wait.
    pub is_paused: bool,
}

impl Repair {
    pub fn note_progress(&mut self) {
        *self = Repair { bytes_left: self.bytes_left, ..Repair::default() };
    }
}

#[derive(Default)]
pub(super) struct Gaps {
    /// By shard. A slot is empty until the writer has compared the archive with the replica's newest state.
    readers: Mutex<BTreeMap<u16, Arc<OnceLock<ArchiveReader>>>>,
    /// The shards whose repair is under way.
    pub repairs: Mutex<BTreeMap<u16, Repair>>,
    /// The shards that a task compares with their other voters.
    pub comparing: Mutex<BTreeSet<u16>>,
    /// The shards that merge nothing.
    pub conflicts: Mutex<BTreeMap<u16, PeerConflict>>,
    /// The shards that have moved away, and whose archives may still fill the gaps of their voters.
    pub leftovers: Mutex<BTreeSet<u16>>,
}

impl Gaps {
    /// Hides the shard's archive until the returned slot is filled.
    pub fn reopen(&self, shard: u16) -> Arc<OnceLock<ArchiveReader>> {
        let slot = Arc::new(OnceLock::new());
        self.readers.locked().insert(shard, slot.clone());
        slot
    }

    /// Forgets the shard if `has_moved` says so, unless another replica has opened its archive meanwhile.
    pub fn forget_after(self: Arc<Self>, shard: u16, has_moved: impl Future<Output = bool>) -> impl Future<Output = ()> {
        let own = self.readers.locked().get(&shard).map(Arc::downgrade).unwrap_or_default();

        async move {
            if !has_moved.await {
                return;
            }

            self.readers.locked().retain(|_, slot| Arc::as_ptr(slot) != own.as_ptr());
            if !self.is_in_use(shard) {
                self.conflicts.locked().remove(&shard);
            }
        }
    }

    /// Whether a replica on this node writes the shard's archive.
    pub fn is_in_use(&self, shard: u16) -> bool {
        self.readers.locked().contains_key(&shard)
    }

    pub fn reader(&self, shard: u16) -> Option<ArchiveReader> {
        self.readers.locked().get(&shard)?.get().cloned()
    }

    /// `None` unless the archive is open and lacks a part.
    pub fn lack(&self, shard: u16) -> Option<Lack> {
        Some(Lack::of(&self.reader(shard)?)).filter(|lack| !lack.is_empty())
    }

    pub fn shards(&self) -> Vec<u16> {
        self.readers.locked().keys().copied().collect()
    }

    /// How often the archive has asked for a comparison; 0 while its repair has to come first.
    pub fn uncompared(&self, shard: u16) -> u64 {
        self.reader(shard).filter(|reader| Lack::of(reader).is_empty()).map_or(0, |reader| reader.uncompared())
    }

    pub fn is_paused(&self, shard: u16) -> bool {
        self.repairs.locked().get(&shard).is_some_and(|repair| repair.is_paused)
    }

    pub fn update(&self, shard: u16, change: impl FnOnce(&mut Repair)) {
        if let Some(repair) = self.repairs.locked().get_mut(&shard) {
            change(repair);
        }
    }
}

impl super::Archives {
    /// `None` unless the shard's archive is open.
    pub(crate) fn state(&self, shard: u16) -> Option<ArchiveState> {
        let lack = Lack::of(&self.gaps.reader(shard)?);
        if lack.is_empty() {
            return Some(ArchiveState::Complete);
        }

        Some(match self.gaps.repairs.locked().get(&shard) {
            Some(repair) if repair.lost == Some(lack) => ArchiveState::Lost,
            repair => ArchiveState::Missing { bytes: repair.map_or(0, |repair| repair.bytes_left) },
        })
    }

    pub(crate) fn leftovers(&self) -> BTreeSet<u16> {
        self.gaps.leftovers.locked().clone()
    }

    pub fn missing_bytes(&self) -> u64 {
        self.gaps.repairs.locked().values().filter(|repair| repair.lost.is_none()).map(|repair| repair.bytes_left).sum()
    }

    /// Why a repair that can still succeed has failed so far.
    pub(crate) fn fetch_failure(&self) -> Option<String> {
        self.gaps.repairs.locked().values().filter(|repair| repair.lost.is_none()).find_map(|repair| repair.failure.clone())
    }
}

#[cfg(test)]
#[tokio::test]
async fn a_late_release_frees_the_archive_unless_a_new_replica_has_opened_it() {
    for is_reopened in [false, true] {
        let gaps = Arc::<Gaps>::default();
        gaps.reopen(2);
        let release = gaps.clone().forget_after(2, async { true });

        if is_reopened {
            gaps.reopen(2);
        }
        release.await;

        assert_eq!(gaps.is_in_use(2), is_reopened);
    }
}
