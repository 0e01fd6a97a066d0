//! The state that an archive's writer shares with its readers.

use std::collections::{BTreeMap, HashMap};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::damage::Damage;
use crate::gap::Missing;
use crate::names;
use crate::party::PartyNames;
use crate::segment::ArchiveSegment;

#[derive(Debug)]
pub struct SharedArchive {
    pub party_names: PartyNames,
    /// Guards the segment files. Queries take the read lock. The writer takes the write lock to overwrite or remove data, but not
    /// to append.
    pub files: RwLock<()>,
    view: RwLock<Arc<SegmentsSnapshot>>,
    damaged: Mutex<BTreeMap<PathBuf, Damage>>,
    pub missing: RwLock<Option<Arc<Missing>>>,
    pub floor: AtomicU64,
    pub uncompared: AtomicU64,
    /// The log index of the record at which the last search among imported ones ended, by key or with a sieve.
    pub last_found: AtomicU64,
}

/// All segments at one moment, the oldest first.
#[derive(Debug, Clone, Default)]
pub struct SegmentsSnapshot {
    pub segments: Vec<Arc<ArchiveSegment>>,
    /// How many records each room or account has in closed segments.
    pub closed: Arc<HashMap<u64, u64>>,
    /// Whether the counts in `closed` lack the records of a damaged segment.
    pub is_uncounted: bool,
}

impl SegmentsSnapshot {
    pub fn new(segments: Vec<Arc<ArchiveSegment>>) -> Self {
        let mut view = Self { segments, ..Self::default() };
        for at in 0..view.segments.len() {
            view.count_closed(&Arc::clone(&view.segments[at]));
        }
        view
    }

    /// Adds the records of `segment` to the counts in `self.closed`, by room or account. Does nothing if the segment is still
    /// open.
    fn count_closed(&mut self, segment: &ArchiveSegment) {
        if segment.is_open() {
            return;
        }
        let Ok(Some(owners)) = segment.owners() else {
            self.is_uncounted = true;
            return;
        };
        let closed = Arc::make_mut(&mut self.closed);
        owners.into_iter().for_each(|(owner, count)| *closed.entry(owner).or_default() += u64::from(count));
    }

    /// Adds a segment that overlaps no other.
    pub fn insert(&mut self, segment: ArchiveSegment) {
        self.count_closed(&segment);
        let at = self.segments.partition_point(|other| other.first < segment.first);
        self.segments.insert(at, Arc::new(segment));
    }

    /// Puts `segment` in place of the segment that starts at the same log index.
    pub fn replace(&mut self, segment: ArchiveSegment) {
        let Ok(at) = self.place(segment.first) else { return };
        let segment = Arc::new(segment);
        let former = std::mem::replace(&mut self.segments[at], Arc::clone(&segment));
        if self.is_uncounted {
            *self = Self::new(std::mem::take(&mut self.segments));
        } else if former.is_open() {
            self.count_closed(&segment);
        }
    }

    /// How many records the room or account `owner` has. The count may lack the records of a damaged segment.
    pub fn count(&self, owner: u64) -> u64 {
        let open = self.segments.last().filter(|last| last.is_open());
        // The index of the open segment is in memory, so this cannot fail.
        let open = open.map_or(0, |open| open.count(owner).unwrap_or(0));
        self.closed.get(&owner).copied().unwrap_or(0) + u64::from(open)
    }

    /// The segments that may have records with these log indexes.
    pub fn overlapping(&self, indexes: &RangeInclusive<u64>) -> Vec<Arc<ArchiveSegment>> {
        let overlaps = |segment: &&Arc<ArchiveSegment>| segment.first <= *indexes.end() && segment.last().0 >= *indexes.start();
        self.segments.iter().filter(overlaps).cloned().collect()
    }

    pub fn by_name(&self, name: &str) -> Option<&Arc<ArchiveSegment>> {
        self.by_first(names::segment_first(name)?)
    }

    pub fn by_first(&self, first: u64) -> Option<&Arc<ArchiveSegment>> {
        self.place(first).ok().map(|at| &self.segments[at])
    }

    fn assert_ordered(&self) {
        debug_assert!(self.segments.is_sorted_by(|one, next| one.first < next.first), "lookups need the segments in order");
    }

    fn place(&self, first: u64) -> Result<usize, usize> {
        self.segments.binary_search_by_key(&first, |segment| segment.first)
    }
}

impl SharedArchive {
    pub fn new(party_names: PartyNames) -> Self {
        Self {
            party_names,
            files: RwLock::default(),
            view: RwLock::default(),
            damaged: Mutex::default(),
            missing: RwLock::default(),
            floor: AtomicU64::default(),
            uncompared: AtomicU64::default(),
            last_found: AtomicU64::default(),
        }
    }

    pub fn view(&self) -> Arc<SegmentsSnapshot> {
        Arc::clone(&reading(&self.view))
    }

    pub fn set_view(&self, view: SegmentsSnapshot) {
        view.assert_ordered();
        *writing(&self.view) = Arc::new(view);
    }

    pub fn change_view(&self, change: impl FnOnce(&mut SegmentsSnapshot)) {
        let mut lock = writing(&self.view);
        // This copies the counts of all owners only while a query uses them.
        change(Arc::make_mut(&mut lock));
        lock.assert_ordered();
    }

    pub fn note(&self, damage: Damage) {
        self.lock_damaged().entry(damage.file.clone()).or_insert(damage);
    }

    pub fn missing(&self) -> Option<Arc<Missing>> {
        reading(&self.missing).clone()
    }

    pub fn damage_of(&self, file: &Path) -> Option<Damage> {
        self.lock_damaged().get(file).cloned()
    }

    pub fn damaged(&self) -> Vec<Damage> {
        self.lock_damaged().values().cloned().collect()
    }

    /// Removes `file` from the list of damaged files. Call this after the file was deleted or repaired.
    pub fn forget_damage(&self, file: &Path) {
        self.lock_damaged().remove(file);
    }

    fn lock_damaged(&self) -> std::sync::MutexGuard<'_, BTreeMap<PathBuf, Damage>> {
        self.damaged.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Takes a read lock and ignores poisoning. That is safe, because this crate never panics halfway through changing locked data.
pub fn reading<T>(lock: &RwLock<T>) -> RwLockReadGuard<'_, T> {
    lock.read().unwrap_or_else(PoisonError::into_inner)
}

pub fn writing<T>(lock: &RwLock<T>) -> RwLockWriteGuard<'_, T> {
    lock.write().unwrap_or_else(PoisonError::into_inner)
}
