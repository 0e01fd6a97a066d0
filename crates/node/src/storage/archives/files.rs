//! The state of the archive writer thread: the open archives of all shards.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use conclave_archive::{Archive, ArchiveReader, Loss, Merge, MergeError, Record};
use conclave_cluster::erasure::Erasable;
use conclave_raft::SyncTimer;
use conclave_raft::directory::check_room;
use conclave_raft::fatal::stop;
use tracing::{error, info, warn};

use super::cleanup::{Freeing, Pending, bytes_of};
use super::listing::first_of;
use super::names::{Named, OwnerNames};
use super::records::{Wipe, open_archive};
use super::wipe::{TombstoneCache, repeat_wipes_from, wipe};

/// Records of other replicas, to be merged into a shard's archive.
#[derive(Clone)]
pub(super) struct MergeJob {
    pub shard: u16,
    pub foreign: Arc<Merge>,
    /// The log indexes of the records to take.
    pub indexes: RangeInclusive<u64>,
    pub loss: Loss,
    /// The merge fails if it would leave fewer bytes of the disk free.
    pub keep_free: u64,
}

#[derive(Default)]
pub(super) struct Files {
    pub dir: PathBuf,
    pub shards: BTreeMap<u16, Archive>,
    pub freeing: Freeing,
    /// Times only appends and syncs. Opening or wiping a large archive takes long on a sound disk too.
    pub sync_timer: SyncTimer,
    names: BTreeMap<u16, OwnerNames>,
    /// The pending erasures of each shard. They are collected and run together, so that the writer waits for the disk once per
    /// batch.
    wipes: BTreeMap<u16, Vec<Wipe>>,
    tombstones: BTreeMap<u16, TombstoneCache>,
    /// The log index from which each shard must repeat its wipes after a fetch. A shard without an entry repeats all.
    repeat_from: BTreeMap<u16, u64>,
}

impl Files {
    pub fn new(dir: PathBuf) -> Files {
        Files { freeing: Freeing::new(&dir), dir, ..Files::default() }
    }

    /// Records a gap if the archive ends before `archived`, the log index of the newest message that it should have. That happens
    /// when the replica has started from another replica's snapshot.
    pub fn begin(&mut self, shard: u16, archived: u64) {
        let (dir, archive) = self.of(shard);
        let has = archive.last().map_or(0, |(index, _)| index);
        if archived > has {
            archive.set_missing(Some(archived)).unwrap_or_else(|cause| stop(dir, "record a gap in the archive in", &cause));
            info!(name: "archive_lacks", shard, "the archive ends at entry {has}; messages up to {archived} will be fetched");
        }

        // The checkpoint from which a replica starts has waited for its wipes. But if there is a gap, an earlier process may have
        // fetched any segment.
        let wiped_upto = if archive.missing().is_none() { archived } else { 0 };
        self.repeat_from.entry(shard).or_insert(wiped_upto);
        self.measure(shard);
    }

    pub fn keep(&mut self, shard: u16, records: &[Record], names: Vec<Named>) {
        let timer = self.sync_timer.clone();
        let (dir, archive) = self.of(shard);
        timer.time(|| archive.append_all(records)).unwrap_or_else(|cause| stop(dir, "write an archive in", &cause));
        records.iter().filter_map(Wipe::of).for_each(|wipe| self.wipes.entry(shard).or_default().push(wipe));
        self.tombstones.entry(shard).or_default().note(records);
        self.freeing.count_added(shard, bytes_of(records));
        self.names.entry(shard).or_insert_with(|| OwnerNames::read(&self.dir.join(shard.to_string()))).note(names);
    }

    pub fn save_names(&mut self) {
        self.names.values_mut().for_each(OwnerNames::save);
    }

    /// Executes the `Wipe`s collected since the last call. A `Wipe` may run twice, because a restart replays the log.
    ///
    /// The messages of an ended room are erased later, by [`Files::free_some`]. The delay is safe, because no query can reach
    /// these messages.
    pub fn finish_wiping(&mut self) {
        for (shard, wipes) in std::mem::take(&mut self.wipes) {
            let Some(archive) = self.shards.get_mut(&shard) else { continue };
            let tombstones = self.tombstones.entry(shard).or_default();
            let rooms = wipe(archive, tombstones, wipes).unwrap_or_else(|cause| stop(&self.dir, "wipe messages in", &cause));
            self.freeing.pending.extend(rooms.into_iter().map(|room| (shard, Pending::Wipe(room))));
        }
    }

    pub fn tend(&mut self, shard: u16, before: Option<Erasable>) {
        // The cache would otherwise keep expired tombstones for ever.
        self.tombstones.remove(&shard);

        if let Some(before) = before {
            self.forget_before(shard, before);
        }
    }

    pub fn forget_before(&mut self, shard: u16, erasable: Erasable) {
        let (dir, archive) = self.of(shard);
        let gone = archive
            .expire(erasable.before().0, crate::ticks::wall_clock().0)
            .unwrap_or_else(|cause| stop(dir, "delete expired archive files in", &cause));
        if gone > 0 {
            info!(shard, "deleted {gone} archive files older than `archive_days`");
            self.measure(shard);
        }
    }

    pub fn sync(&mut self, shard: u16) {
        if let Some(archive) = self.shards.get_mut(&shard) {
            self.sync_timer.time(|| archive.sync()).unwrap_or_else(|cause| stop(&self.dir, "sync an archive in", &cause));
        }
        self.measure(shard);
    }

    pub fn reader(&mut self, shard: u16) -> ArchiveReader {
        self.of(shard).1.reader()
    }

    /// Opens the archive that a former replica has left.
    pub fn open(&mut self, shard: u16) {
        if self.dir.join(shard.to_string()).is_dir() {
            self.of(shard);
        }
    }

    /// Deletes a shard's archive. A failure is only logged, because nothing reads these files any more.
    pub fn forget(&mut self, shard: u16) {
        self.shards.remove(&shard);
        self.names.remove(&shard);
        self.tombstones.remove(&shard);
        self.repeat_from.remove(&shard);
        self.freeing.pending.retain(|(of, _)| *of != shard);
        self.measure(shard);
        let dir = self.dir.join(shard.to_string());
        if let Err(cause) = std::fs::remove_dir_all(&dir) {
            warn!(shard, "could not delete {}: {cause}", dir.display());
        }
    }

    /// Installs a segment that was fetched from another replica.
    pub fn adopt(&mut self, shard: u16, name: &str, file: &Path) -> Result<(), MergeError> {
        let bytes = std::fs::metadata(file).map_or(0, |file| file.len());
        self.freeing.admit_copy(shard, bytes);
        self.mark_and_adopt(shard, name, file)?;

        // The fetched segment may hold messages that the peer had not wiped yet, so repeat the wipes. Skip this for a segment in
        // a gap. Nothing reads it there, and `Files::narrow_gap` will repeat the wipes.
        if is_after_gap(self.of(shard).1, name) {
            self.repeat_wipes(shard);
            self.measure(shard);
        } else {
            self.freeing.count_added(shard, bytes);
        }
        Ok(())
    }

    /// The part of [`Files::adopt`] before the wipes. After a crash, either the gap or the marker has them repeated.
    pub fn mark_and_adopt(&mut self, shard: u16, name: &str, file: &Path) -> Result<(), MergeError> {
        let is_readable = is_after_gap(self.existing(shard)?, name);
        self.expect_unwiped(shard, first_of(name), is_readable)?;
        self.existing(shard)?.adopt_segment(name, file)
    }

    /// Returns the length of the merged segment; `None` if the archive had all the records already.
    pub fn merge(&mut self, job: &MergeJob) -> Result<Option<u64>, MergeError> {
        let shard = job.shard;
        let plan = self.existing(shard)?.plan_merge(&job.foreign, job.indexes.clone(), job.loss)?;
        if !plan.is_needed() {
            return Ok(None);
        }

        let bytes = plan.disk_bytes();
        check_room(&self.dir, job.keep_free.saturating_add(bytes))?;
        let is_readable = self.existing(shard)?.missing() < Some(*plan.indexes().end());
        self.expect_unwiped(shard, *plan.indexes().start(), is_readable)?;
        if plan.growth() > 0 {
            self.freeing.admit_copy(shard, plan.growth());
        }
        self.existing(shard)?.install(plan)?;

        if is_readable {
            self.repeat_wipes(shard);
        }
        self.measure(shard);
        Ok(Some(bytes))
    }

    /// Call this before another replica's records arrive from the log index `from` on. `is_readable` is false if they lie in
    /// the gap, whose end repeats the wipes anyway.
    fn expect_unwiped(&mut self, shard: u16, from: u64, is_readable: bool) -> io::Result<()> {
        let archive = self.existing(shard)?;
        if is_readable {
            archive.mark_unwiped()?;
        }

        // The change can also make records of a damaged neighbour readable, which their wipes have skipped.
        let changed_from = archive.reader().damaged_segments().iter().map(|name| first_of(name)).fold(from, u64::min);
        let repeat_from = self.repeat_from.entry(shard).or_default();
        *repeat_from = changed_from.min(*repeat_from);
        self.tombstones.remove(&shard);
        Ok(())
    }

    /// Opening a deleted archive again would make one of a fetched segment alone, without a record of its gap.
    fn existing(&mut self, shard: u16) -> io::Result<&mut Archive> {
        let archive = self.shards.get_mut(&shard).ok_or_else(|| io::Error::other("the replica has moved to another node"))?;

        let dir = self.dir.join(shard.to_string());
        if !dir.try_exists()? {
            return Err(io::Error::other(format!("{}, which is gone; restart the node to fetch it again", dir.display())));
        }
        Ok(archive)
    }

    /// Lets the archive's gap end at the log index `rest`, or closes it, if it still ends at `upto`. The fetched segments may contain
    /// `Wipe` records for messages in other segments, so the wipes are repeated first. No other replica has records up to the log
    /// index `lowest_floor`.
    pub fn narrow_gap(&mut self, shard: u16, upto: u64, rest: Option<u64>, lowest_floor: u64) {
        if self.shards.get(&shard).and_then(Archive::missing) != Some(upto) {
            return;
        }
        self.repeat_wipes(shard);

        let (dir, archive) = self.of(shard);
        let narrowed = archive.inherit_floor(lowest_floor.min(upto)).and_then(|()| archive.narrow_gap(rest));
        narrowed.unwrap_or_else(|cause| stop(dir, "mark the archive as complete in", &cause));
        self.measure(shard);
    }

    fn repeat_wipes(&mut self, shard: u16) {
        let from = self.repeat_from.get(&shard).copied().unwrap_or(0);
        let (dir, archive) = self.of(shard);
        repeat_wipes_from(archive, from).unwrap_or_else(|cause| stop(dir, "wipe messages in", &cause));

        let last = archive.last().map_or(0, |(index, _)| index);
        self.repeat_from.insert(shard, last);
    }

    pub fn of(&mut self, shard: u16) -> (&Path, &mut Archive) {
        let archive = self.shards.entry(shard).or_insert_with(|| {
            let dir = self.dir.join(shard.to_string());
            let mut archive = open_archive(&dir).unwrap_or_else(|cause| stop(&dir, "open the archive in", &cause));
            if archive.is_unwiped() {
                repeat_wipes_from(&mut archive, 0).unwrap_or_else(|cause| stop(&dir, "wipe messages in", &cause));
            }

            for damage in archive.damaged() {
                if damage.is_gap() {
                    info!(name: "archive_lacks", shard, "the fetch of the archive goes on: {damage}");
                } else {
                    error!(name: "archive_damaged", shard, "an archive is damaged: {damage}");
                }
            }
            archive
        });
        (&self.dir, archive)
    }
}

/// Also true if the archive has no gap.
fn is_after_gap(archive: &Archive, segment: &str) -> bool {
    archive.missing() < Some(first_of(segment))
}
