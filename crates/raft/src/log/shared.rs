//! The state and the job queue that the log's callers share with its writer thread.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tokio::sync::Notify;

use super::group::Group;
use super::index::Index;
use super::op::{ENTRY_HEAD_BYTES, Op};
use super::span::{Gap, Span};
use super::{Done, FRAME_BYTES_MAX, LogError, LogSettings, LogStats};
use crate::SyncTimer;

pub(super) struct Shared {
    pub settings: LogSettings,
    state: Mutex<State>,
    /// Wakes the writer when a job is queued or the log is closing.
    work: Condvar,
    room: Notify,
    pub synced: AtomicU64,
    /// The number of the last synced segment frame. A segment frame does not count if it holds only records about peers.
    pub synced_but_notes: AtomicU64,
    /// The size for new segments. The writer recomputes it from the free space whenever it starts a segment.
    pub segment_bytes: AtomicU64,
    /// The disk reserve in bytes. Writes are throttled when the disk has less free space than this.
    pub reserve: AtomicU64,
    pub sync_timer: SyncTimer,
    /// Makes the writer sync with its next jobs, even if they write nothing.
    pub wants_sync: AtomicBool,
    /// Asks the writer for one step of emptying the segments up to this number. 0: no step is wanted.
    pub vacated: AtomicU64,
}

/// The mutable state of the log. Its lock is never held during I/O.
#[derive(Default)]
pub(super) struct State {
    /// The groups as the log's callers see them, including changes that are still queued.
    pub groups: BTreeMap<u32, Group>,
    /// The index of the log's data on disk. It does not include changes that are still queued.
    pub index: Index,
    queue: VecDeque<Job>,
    /// The bytes of all unsynced jobs, whether queued or being written.
    queue_bytes: usize,
    /// The sequence number of the most recently queued job.
    jobs: u64,
    /// The sequence number of the last synced job.
    written: u64,
    /// The value of `written` at the last call of `evict_aged`.
    aged: u64,
    tail_bytes: usize,
    closing: bool,
    /// Whether the writer waits for a job, and no caller has woken it yet.
    is_writer_asleep: bool,
    counts: LogStats,
}

/// A change to the log that is queued for the writer thread, and the callback to run once the change is synced to disk.
pub(super) struct Job {
    pub number: u64,
    /// The change to write. If `None`, the job writes nothing, and only runs its callback in queue order.
    pub op: Option<Op>,
    pub bytes: usize,
    pub done: Done,
}

/// The memory overhead of a queued job.
const JOB_BYTES: usize = size_of::<Job>();

impl Shared {
    pub fn new(settings: LogSettings, index: Index, synced: u64) -> Self {
        let seen =
            |(group, stored): (&u32, &super::index::Stored)| (*group, Group::new(stored.span.clone(), stored.slots.clone()));
        let state = State { groups: index.groups.iter().map(seen).collect(), index, ..State::default() };
        Self {
            state: Mutex::new(state),
            work: Condvar::new(),
            room: Notify::new(),
            synced: AtomicU64::new(synced),
            synced_but_notes: AtomicU64::new(synced),
            segment_bytes: AtomicU64::new(settings.next_segment_bytes()),
            reserve: AtomicU64::new(0),
            settings,
            sync_timer: SyncTimer::default(),
            wants_sync: AtomicBool::new(false),
            vacated: AtomicU64::new(0),
        }
    }

    pub fn frame_bytes_max(&self) -> usize {
        FRAME_BYTES_MAX.min(self.segment_bytes.load(Ordering::Relaxed) as usize / 4)
    }

    pub fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub async fn room(&self) {
        loop {
            // Register before checking, so that no notification is missed.
            let notice = self.room.notified();
            let has_capacity = {
                let state = self.lock();
                state.closing || state.queue_bytes <= self.settings.queue_bytes_max
            };
            if has_capacity {
                return;
            }
            notice.await;
        }
    }

    pub fn append(&self, group: u32, first: u64, entries: Vec<Bytes>, done: Done) -> Result<(), LogError> {
        let mut state = self.open()?;
        let mut span = state.groups.get(&group).map(|group| group.span.clone()).unwrap_or_default();
        span.append(first, entries.len() as u64).map_err(hole(group))?;
        let (mut first, mut done) = (first, done);
        let mut parts = parts(entries, self.frame_bytes_max()).into_iter().peekable();
        while let Some(entries) = parts.next() {
            let next = first + entries.len() as u64;
            let done = if parts.peek().is_none() { done.take() } else { None };
            state.push(Op::Append { group, first, entries }, done).map_err(hole(group))?;
            first = next;
        }
        self.wake_writer(state);
        Ok(())
    }

    pub fn change(&self, op: Op, done: Done) -> Result<(), LogError> {
        let mut state = self.open()?;
        let group = op.group();
        state.push(op, done).map_err(hole(group))?;
        self.wake_writer(state);
        Ok(())
    }

    /// Queues a job that writes nothing, so that `done` runs after all earlier writes are synced.
    pub fn pass(&self, done: Done) -> Result<(), LogError> {
        let mut state = self.open()?;
        state.queue_job(None, done);
        self.wake_writer(state);
        Ok(())
    }

    pub fn close(&self) {
        self.lock().closing = true;
        self.work.notify_one();
        self.room.notify_waiters();
    }

    /// Waits for jobs, and takes as many as fit into one segment frame, but at least one. Returns `None` once the log is closed
    /// and the queue is empty.
    pub fn take(&self) -> Option<Vec<Job>> {
        let mut state = self.lock();
        while state.queue.is_empty() {
            if state.closing {
                return None;
            }
            state.is_writer_asleep = true;
            state = self.work.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        Some(state.take(self.frame_bytes_max()))
    }

    /// Completes `jobs` once they are synced: frees their queue space, trims the cache and wakes waiting callers. Before that,
    /// `account` runs under the same lock to update the state.
    pub fn settle(&self, jobs: &[Job], account: impl FnOnce(&mut State)) {
        let mut state = self.lock();
        account(&mut state);
        state.queue_bytes -= jobs.iter().map(|job| job.bytes).sum::<usize>();
        if let Some(last) = jobs.last() {
            state.written = last.number;
            state.evict(last.number, self.settings.tail_bytes_max);
        }
        drop(state);
        self.room.notify_waiters();
    }

    pub fn set_synced(&self, frame: u64, ops: &[&Op]) {
        debug_assert!(frame > self.synced.load(Ordering::Acquire), "peers take a lower frame number for a rollback");

        self.synced.store(frame, Ordering::Release);
        if ops.iter().any(|op| op.group() != self.settings.notes) {
            self.synced_but_notes.store(frame, Ordering::Release);
        }
    }

    /// Each notification is a system call, even without a waiter. Under the lock, the woken writer would block again.
    fn wake_writer(&self, mut state: MutexGuard<'_, State>) {
        let is_asleep = std::mem::take(&mut state.is_writer_asleep);
        drop(state);

        if is_asleep {
            self.work.notify_one();
        }
    }

    fn open(&self) -> Result<MutexGuard<'_, State>, LogError> {
        let state = self.lock();
        if state.closing { Err(LogError::Closed) } else { Ok(state) }
    }
}

impl State {
    pub fn stats(&self) -> LogStats {
        LogStats {
            disk_bytes: self.index.disk_bytes(),
            segments: self.index.segments.len() as u64,
            tail_bytes: self.tail_bytes,
            queue_bytes: self.queue_bytes,
            ..self.counts
        }
    }

    pub fn count_frame(&mut self, entries: usize) {
        self.counts.frames += 1;
        self.counts.syncs += 1;
        self.counts.entries += entries as u64;
    }

    /// Evicts the entries that were already on disk at the previous call.
    pub fn evict_aged(&mut self) {
        let aged = std::mem::replace(&mut self.aged, self.written);
        for group in self.groups.values_mut() {
            self.tail_bytes -= group.evict(aged);
            group.shrink();
        }
    }

    /// Whether all changes are written, and a restart would still find another range of the group than the callers see.
    pub fn contradicts_disk(&self, group: u32) -> bool {
        let empty = Span::default();
        let seen = self.groups.get(&group).map_or(&empty, |seen| &seen.span);
        let stored = self.index.groups.get(&group).map_or(&empty, |stored| &stored.span);
        self.queue_bytes == 0 && seen != stored
    }

    /// Applies `op` in memory, and queues it for the writer thread. On an error nothing has changed.
    fn push(&mut self, op: Op, done: Done) -> Result<(), Gap> {
        let changes = self.see(&op)?;
        self.queue_job(changes.then_some(op), done);
        Ok(())
    }

    /// Applies an op to the in-memory groups, so that readers see it at once. Returns whether anything changed.
    fn see(&mut self, op: &Op) -> Result<bool, Gap> {
        match op {
            Op::Append { group, first, entries } => {
                self.tail_bytes += self.groups.entry(*group).or_default().append(self.jobs + 1, *first, entries)?;
            }
            Op::Truncate { group, from } => {
                let freed = self.groups.get_mut(group).and_then(|group| group.truncate(*from));
                self.tail_bytes -= freed.unwrap_or(0);
                return Ok(freed.is_some());
            }
            Op::Purge { group, upto, note } => {
                let freed = self.groups.entry(*group).or_default().purge(*upto, note.clone())?;
                self.tail_bytes -= freed.unwrap_or(0);
                return Ok(freed.is_some());
            }
            Op::Set { group, slot, value } => {
                self.groups.entry(*group).or_default().slots.insert(*slot, value.clone());
            }
            Op::Forget { group } => {
                let forgotten = self.groups.remove(group);
                self.tail_bytes -= forgotten.as_ref().map_or(0, Group::tail_bytes);
                return Ok(forgotten.is_some());
            }
            // Only the writer thread creates these ops; callers of the log never queue them.
            Op::Copy { .. } | Op::Span { .. } => return Ok(false),
        }
        Ok(true)
    }

    fn queue_job(&mut self, op: Option<Op>, done: Done) {
        self.jobs += 1;
        let bytes = JOB_BYTES + op.as_ref().map_or(0, Op::len);
        self.queue_bytes += bytes;
        self.queue.push_back(Job { number: self.jobs, op, bytes, done });
    }

    fn take(&mut self, bytes_max: usize) -> Vec<Job> {
        let mut bytes = 0;
        let fits = |job: &&Job| {
            bytes += job.bytes;
            bytes <= bytes_max
        };
        let count = self.queue.iter().take_while(fits).count().max(1);
        self.queue.drain(..count.min(self.queue.len())).collect()
    }

    /// Evicts the oldest entries until the cache is within `bytes_max`. Unsynced entries are never evicted: their job number is
    /// above `written`.
    fn evict(&mut self, written: u64, bytes_max: usize) {
        while self.tail_bytes > bytes_max {
            let oldest = self.groups.values_mut().filter_map(|group| Some((group.oldest()?, group)));
            match oldest.min_by_key(|(job, _)| *job) {
                Some((job, group)) if job <= written => self.tail_bytes -= group.evict(job),
                _ => return,
            }
        }
    }
}

fn hole(group: u32) -> impl FnOnce(Gap) -> LogError {
    move |gap| LogError::Hole { group, index: gap.index, expected: gap.expected }
}

/// Splits a long append into parts that each fit into one segment frame.
fn parts(entries: Vec<Bytes>, bytes_max: usize) -> Vec<Vec<Bytes>> {
    let mut parts: Vec<Vec<Bytes>> = Vec::new();
    let mut bytes = 0_usize;
    for entry in entries {
        let length = entry.len() + ENTRY_HEAD_BYTES as usize;
        bytes = bytes.saturating_add(length);
        match parts.last_mut() {
            Some(part) if bytes <= bytes_max => part.push(entry),
            _ => {
                bytes = length;
                parts.push(vec![entry]);
            }
        }
    }
    parts
}
