//! Cleanup on the archive's writer thread: it erases the messages of rooms that have ended, and evicts messages above
//! `archive_bytes_max` or the [`Ceiling`]. Both can take long, so they run in short steps between the thread's other jobs.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use conclave_archive::{Archive, OwnerWipe, Record, evict};
use conclave_cluster::erasure::Cutoffs;
use conclave_muc::Service;
use conclave_muc::archive::Archived;
use conclave_raft::fatal::stop;
use conclave_xmpp::Timestamp;
use tracing::info;

use super::ceiling::Ceiling;
use super::files::Files;
use super::{Archives, names, records_of};
use crate::planted::{self, Bug};
use crate::storage::space::bytes_below;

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
    /// How many steps of eviction have deleted something since the start.
    pub evictions: Arc<AtomicU64>,
    /// The sizes of the archives that are on disk, but not yet open. Without them, each start would lower the ceiling.
    unopened: BTreeMap<u16, u64>,
    /// The shards that have got a copy since the last step of cleanup.
    copied: BTreeSet<u16>,
    pub ceiling: Ceiling,
    /// Whether a move is pending, which may take the excess off this node.
    awaits_moves: bool,
    /// The size at which the present eviction ends, if it lowers the ceiling.
    goal: Option<u64>,
    retry_above: u64,
    has_evicted: bool,
}

impl Freeing {
    /// `dir` holds the archives of all shards.
    pub fn new(dir: &Path) -> Freeing {
        Freeing { ceiling: Ceiling::read(dir), awaits_moves: true, ..Freeing::default() }
    }

    pub fn room(&self) -> u64 {
        self.ceiling.setting().map_or(u64::MAX, |setting| setting.saturating_sub(self.size()))
    }

    /// Keeps a copy of about `bytes` from causing an eviction. Call this before the archive takes the copy, in the same job.
    pub fn admit_copy(&mut self, shard: u16, bytes: u64) {
        if self.ceiling.setting().is_some() {
            self.goal = None;
            self.copied.insert(shard);
            self.ceiling.raise_for(self.size().saturating_add(bytes));
        }
    }

    pub fn count_added(&mut self, shard: u16, bytes: u64) {
        *self.bytes.entry(shard).or_default() += bytes;
        self.total.fetch_add(bytes, Ordering::Relaxed);
    }

    fn has_pending(&self, shard: u16) -> bool {
        self.pending.iter().any(|(of, _)| *of == shard)
    }

    /// The size of all archives, open or not.
    fn size(&self) -> u64 {
        self.total.load(Ordering::Relaxed) + self.unopened.values().sum::<u64>()
    }

    fn exceeds_limit(&self) -> bool {
        self.ceiling.limit().is_some_and(|limit| self.total.load(Ordering::Relaxed) > limit.max(self.retry_above))
    }

    /// The number of bytes to evict, if any. Under a ceiling, an eviction frees a second tenth, and the ceiling follows.
    fn plan_eviction(&mut self) -> Option<u64> {
        let total = self.total.load(Ordering::Relaxed);
        let setting = self.ceiling.setting()?;
        let limit = self.ceiling.limit()?;

        self.goal = self.goal.filter(|goal| total > *goal);
        if self.goal.is_none() && self.exceeds_limit() && limit > setting && !self.awaits_moves {
            self.goal = Some(less_slack(less_slack(limit).max(setting)));
        }

        let goal = self.goal.or(self.exceeds_limit().then(|| less_slack(limit)))?;
        Some(total - goal)
    }

    /// Ends an eviction that finds nothing more to delete.
    fn pause_eviction(&mut self) {
        self.goal = None;
        if self.exceeds_limit() {
            self.retry_above = self.total.load(Ordering::Relaxed) + RETRY_BYTES;
        }
    }
}

fn less_slack(bytes: u64) -> u64 {
    bytes - bytes / SLACK_PARTS
}

pub(super) fn bytes_of(records: &[Record]) -> u64 {
    records.iter().map(|record| RECORD_BYTES + record.body.len() as u64).sum()
}

impl Archives {
    /// Like [`Archives::keep`], for the entries that a new replica replays.
    pub(crate) fn keep_copied(&self, shard: u16, archived: &[Archived]) {
        let records = records_of(archived);
        let names = names::of_changes(archived);
        self.run(move |files| {
            files.freeing.admit_copy(shard, bytes_of(&records));
            files.keep(shard, &records, names);
        });
    }

    /// The size above which this node evicts, while copies keep it above `archive_bytes_max`.
    pub fn ceiling(&self) -> Option<u64> {
        Some(self.ceiling.load(Ordering::Relaxed)).filter(|bytes| *bytes > 0)
    }

    /// A count that grows whenever this node evicts messages.
    pub fn evictions(&self) -> u64 {
        self.evictions.load(Ordering::Relaxed)
    }

    /// While a move is pending, evictions do not lower the ceiling.
    pub(crate) fn note_moves(&self, are_pending: bool) {
        self.run(move |files| files.freeing.awaits_moves = are_pending);
    }
}

impl Files {
    /// Applies `archive_bytes_max`.
    pub fn limit(&mut self, bytes_max: u64) {
        if self.freeing.ceiling.setting() == Some(bytes_max) {
            return;
        }
        if bytes_max > 0 {
            self.measure_unopened();
        }

        let freeing = &mut self.freeing;
        freeing.copied.clear();
        freeing.goal = None;
        freeing.retry_above = 0;
        freeing.has_evicted = false;
        freeing.ceiling.follow_setting(bytes_max, freeing.size());
    }

    /// Does one short step of cleanup. Returns whether more work may remain.
    pub fn free_some(&mut self) -> bool {
        self.measure_copies();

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
    pub fn expire(&mut self, retention: &Service, cutoffs: Cutoffs, now: Timestamp) {
        let newest = self.shards.values().filter_map(Archive::newest_ms).max().unwrap_or(0);
        let cutoffs = if planted::is(Bug::HiddenSegmentsDeleted) { Cutoffs::IMMEDIATE } else { cutoffs };
        let Some(before) = cutoffs.messages(retention.archives_since(now.min(Timestamp(newest)))) else { return };
        self.shard_numbers().into_iter().for_each(|shard| self.forget_before(shard, before));
    }

    pub fn measure(&mut self, shard: u16) {
        self.freeing.bytes.insert(shard, self.shards.get(&shard).map_or(0, Archive::disk_bytes));
        self.freeing.total.store(self.freeing.bytes.values().sum(), Ordering::Relaxed);
        self.freeing.unopened.remove(&shard);

        // An admitted copy may not have arrived yet.
        if self.freeing.copied.is_empty() {
            self.freeing.ceiling.lower_for(self.freeing.size());
        }
    }

    fn measure_unopened(&mut self) {
        for entry in std::fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            let shard = entry.file_name().to_str().and_then(|name| name.parse().ok());
            if let Some(shard) = shard.filter(|shard| !self.freeing.bytes.contains_key(shard)) {
                self.freeing.unopened.insert(shard, bytes_below(&entry.path()));
            }
        }
    }

    /// Fits the ceiling to what the last copies really take. A small segment takes far more than its length.
    fn measure_copies(&mut self) {
        if self.freeing.copied.is_empty() {
            return;
        }
        self.freeing.copied.clone().into_iter().for_each(|shard| self.measure(shard));
        self.freeing.copied.clear();

        let size = self.freeing.size();
        self.freeing.ceiling.raise_for(size);
        self.freeing.ceiling.lower_for(size);
    }

    fn evict_some(&mut self) -> bool {
        if self.freeing.goal.is_none() && !self.freeing.exceeds_limit() {
            return false;
        }
        self.measure_all();
        let Some(bytes) = self.freeing.plan_eviction() else { return false };
        if !std::mem::replace(&mut self.freeing.has_evicted, true) {
            info!(name: "archive_limit_reached", "the archives exceed `archive_bytes_max`; deleting the oldest messages from now on");
        }
        let mut archives: Vec<&mut Archive> = self.shards.values_mut().collect();
        let has_evicted = evict(&mut archives, bytes, crate::ticks::wall_clock().0)
            .unwrap_or_else(|cause| stop(&self.dir, "delete old messages in", &cause));
        self.measure_all();

        self.freeing.retry_above = 0;
        if !has_evicted {
            self.freeing.pause_eviction();
        } else if !planted::is(Bug::EvictionUnrecorded) {
            self.freeing.evictions.fetch_add(1, Ordering::Relaxed);
        }
        has_evicted
    }

    fn measure_all(&mut self) {
        self.shard_numbers().into_iter().for_each(|shard| self.measure(shard));
    }

    fn shard_numbers(&self) -> Vec<u16> {
        self.shards.keys().copied().collect()
    }
}
