//! Cleanup on the archive's writer thread: it erases the messages of rooms that have ended, and evicts messages above
//! `archive_bytes_max`. Both can take long, so they run in short steps between the thread's other jobs.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use conclave_archive::{Archive, OwnerWipe, Record, evict};
use conclave_muc::{ClockGaps, Service};
use conclave_raft::fatal::stop;
use conclave_xmpp::Timestamp;
use tracing::info;

use super::files::Files;

/// An eviction frees an extra `1 / SLACK_PARTS` of the archives' size limit. Otherwise the next message would trigger another
/// eviction.
const SLACK_PARTS: u64 = 10;

/// If nothing could be evicted, the next attempt waits until the archives have grown by this many bytes.
const RETRY_BYTES: u64 = 64 * 1024;

/// The overhead of a record on disk: its header and its index row.
const RECORD_BYTES: u64 = 84;

/// Queued cleanup work.
pub(super) enum Pending {
    Wipe(OwnerWipe),
    /// Syncs the archive for a checkpoint, after the shard's queued `Wipe`s have finished. A restart replays only the entries
    /// after the checkpoint, so it would not complete an earlier wipe.
    Sync(Box<dyn FnOnce() + Send>),
}

#[derive(Default)]
pub(super) struct Freeing {
    /// The queued jobs, each with its shard. The queue cannot outgrow the Raft log: purging the log needs a checkpoint, and a
    /// checkpoint waits for its shard's jobs.
    pub pending: VecDeque<(u16, Pending)>,
    /// The size of each shard's archive: the bytes last measured on disk, plus the bytes appended since.
    bytes: BTreeMap<u16, u64>,
    /// The total size of all archives: the sum of the values in `bytes`.
    pub total: Arc<AtomicU64>,
    /// The setting `archive_bytes_max`.
    bytes_max: u64,
    retry_above: u64,
    has_evicted: bool,
}

impl Freeing {
    pub fn limit(&mut self, bytes_max: u64) {
        (self.bytes_max, self.retry_above, self.has_evicted) = (bytes_max, 0, false);
    }

    pub fn room(&self) -> u64 {
        if self.bytes_max == 0 { u64::MAX } else { self.bytes_max.saturating_sub(self.total.load(Ordering::Relaxed)) }
    }

    pub fn count_appended(&mut self, shard: u16, records: &[Record]) {
        self.count_added(shard, records.iter().map(|record| RECORD_BYTES + record.body.len() as u64).sum());
    }

    pub fn count_added(&mut self, shard: u16, bytes: u64) {
        *self.bytes.entry(shard).or_default() += bytes;
        self.total.fetch_add(bytes, Ordering::Relaxed);
    }

    fn has_pending(&self, shard: u16) -> bool {
        self.pending.iter().any(|(of, _)| *of == shard)
    }

    /// The number of bytes to evict, if the archives together exceed `bytes_max`.
    fn excess(&self) -> Option<u64> {
        let total = self.total.load(Ordering::Relaxed);
        let exceeds = self.bytes_max > 0 && total > self.bytes_max.max(self.retry_above);
        exceeds.then(|| total - self.bytes_max + self.bytes_max / SLACK_PARTS)
    }
}

impl Files {
    /// Does one short step of cleanup. Returns whether more work may remain.
    pub fn free_some(&mut self) -> bool {
        let Some((shard, pending)) = self.freeing.pending.pop_front() else { return self.evict_some() };
        match pending {
            Pending::Sync(then) => {
                self.sync(shard);
                then();
            }
            Pending::Wipe(mut wipe) => {
                let (dir, archive) = self.of(shard);
                let is_done = archive.wipe_slice(&mut wipe).unwrap_or_else(|cause| stop(dir, "wipe messages in", &cause));
                if !is_done {
                    self.freeing.pending.push_front((shard, Pending::Wipe(wipe)));
                } else if !self.freeing.has_pending(shard) {
                    // Measuring visits every file, so only the shard's last job does it.
                    self.measure(shard);
                }
            }
        }
        true
    }

    /// Calls `then` when all of the shard's appends and wipes so far are on disk.
    pub fn sync_then(&mut self, shard: u16, then: Box<dyn FnOnce() + Send>) {
        if self.freeing.has_pending(shard) {
            return self.freeing.pending.push_back((shard, Pending::Sync(then)));
        }
        self.sync(shard);
        then();
    }

    /// Deletes the files that are older than `archive_days`. The clock may run ahead, which would delete files too early. So
    /// `now` is capped at the time of the newest message.
    pub fn expire(&mut self, archive_days: u32, clock_gaps: ClockGaps, now: Timestamp) {
        let newest = self.shards.values().filter_map(Archive::newest_ms).max().unwrap_or(0);
        let service = Service { archive_days, clock_gaps, ..Service::default() };
        let Some(before) = service.archives_since(now.min(Timestamp(newest))) else { return };
        self.shard_numbers().into_iter().for_each(|shard| self.forget_before(shard, before));
    }

    pub fn measure(&mut self, shard: u16) {
        self.freeing.bytes.insert(shard, self.shards.get(&shard).map_or(0, Archive::disk_bytes));
        self.freeing.total.store(self.freeing.bytes.values().sum(), Ordering::Relaxed);
    }

    fn evict_some(&mut self) -> bool {
        if self.freeing.excess().is_none() {
            return false;
        }
        self.measure_all();
        let Some(bytes) = self.freeing.excess() else { return false };
        if !std::mem::replace(&mut self.freeing.has_evicted, true) {
            info!(name: "archive_limit_reached", "the archives exceed `archive_bytes_max`; deleting the oldest messages from now on");
        }
        let mut archives: Vec<&mut Archive> = self.shards.values_mut().collect();
        let has_evicted = evict(&mut archives, bytes, crate::ticks::wall_clock().0)
            .unwrap_or_else(|cause| stop(&self.dir, "delete old messages in", &cause));
        self.measure_all();
        self.freeing.retry_above = if has_evicted { 0 } else { self.freeing.total.load(Ordering::Relaxed) + RETRY_BYTES };
        has_evicted
    }

    fn measure_all(&mut self) {
        self.shard_numbers().into_iter().for_each(|shard| self.measure(shard));
    }

    fn shard_numbers(&self) -> Vec<u16> {
        self.shards.keys().copied().collect()
    }
}
