//! One replica of a shard. It applies the log to the shard, and it is the home while its node is the Raft leader.

pub mod batch_delay;
mod clock;
pub mod driver;
mod feed;
mod subscription;

use std::sync::Arc;

use conclave_accounts::features::pending::Taken;
use conclave_accounts::features::push::PushOutcome;
use conclave_meta::{Incarnation, Lives, OpenDeletions, RecordChange, Undecodable};
use conclave_muc::archive::Archived;
use conclave_muc::{BackendSettings, ClockGaps, ClockTime, Context};
use conclave_xmpp::Timestamp;

use crate::clocks;
use crate::delivery::request::Request;
use crate::erasure::Cutoffs;
use crate::home::{ActivationStart, Directory, Home, HomeOutput, HomeSettings, JobResult, RefusalCounts};
use crate::ledger::Ledger;
use crate::planted::{self, Bug};
use crate::room_quota::{RoomQuota, ShardQuota};
use crate::shard::Shard;
use crate::shard::idle_data::{IdlePass, SharedGenerations};
use crate::unsaved::UnsavedWrites;
use crate::wire::log;
use clock::Clock;

pub use subscription::Subscription;

/// One replica of a shard. It applies the committed entries of the shard's Raft group.
#[derive(Debug)]
pub struct Replica {
    settings: HomeSettings,
    shard: Shard,
    clock: Clock,
    clock_gaps: ClockGaps,
    cutoffs: Cutoffs,
    home: Option<Home>,
    /// How many activations this replica has begun.
    activations: u64,
    living: Lives,
    directory: Arc<Directory>,
    /// The settings in this node's replica of meta. Those of the shard are in force.
    backend_settings: BackendSettings,
    unsaved: Option<Arc<UnsavedWrites>>,
    /// Deleted accounts that some shard has yet to remove from its rooms.
    deleted_accounts: OpenDeletions,
    /// The archive changes that applied entries have produced since the last call of [`Replica::take_archived`].
    archived: Vec<Archived>,
    idle_pass: IdlePass,
}

impl Replica {
    /// Creates a replica whose shard is empty.
    pub fn new(settings: HomeSettings) -> Replica {
        Replica {
            settings,
            shard: Shard::default(),
            clock: Clock::default(),
            clock_gaps: ClockGaps::default(),
            cutoffs: Cutoffs::IMMEDIATE,
            home: None,
            activations: 0,
            living: Lives::default(),
            directory: Arc::default(),
            backend_settings: BackendSettings::default(),
            unsaved: None,
            deleted_accounts: OpenDeletions::default(),
            archived: Vec::new(),
            idle_pass: IdlePass::default(),
        }
    }

    /// Sets the ledger that all replicas of this node share. It counts each account's rooms, seats and affiliations. Until this
    /// call, only this shard counts towards an account's limits.
    pub fn count_in(&mut self, ledger: Arc<Ledger>) {
        self.shard.count_in(ledger);
    }

    /// Counts the rooms of this replica of `shard` in its node's `quota`. From now on, each creation waits for a count.
    pub fn count_rooms_in(&mut self, quota: Arc<RoomQuota>, shard: u16) {
        self.shard.count_rooms_in(Some(ShardQuota { quota, shard }));
    }

    /// Counts the writes of this replica's homes in its node's `unsaved`. Until this call, they have no limit.
    pub fn count_writes_in(&mut self, unsaved: Arc<UnsavedWrites>) {
        self.unsaved = Some(unsaved);
        if let Some(home) = &mut self.home {
            home.count_writes_in(self.unsaved.clone());
        }
    }

    /// Shares the names of deleted accounts with the node's other replicas.
    pub fn share_generations_in(&mut self, generations: SharedGenerations) {
        self.idle_pass.generations = generations;
    }

    /// Sets the memory for the frames from which sessions resume. Each session of the shard adds to it.
    pub fn set_ring_bytes(&mut self, bytes: usize) {
        self.shard.ring.bytes_max = bytes;
    }

    /// Uses these settings from now on. A session that is already detached keeps its grace period.
    pub fn set(&mut self, settings: HomeSettings) {
        self.settings = settings;
        if let Some(home) = &mut self.home {
            home.set(settings);
        }
    }

    /// Sets the gaps of this node's wall clock. They must equal those in the `Context` of later requests.
    pub fn set_clock_gaps(&mut self, gaps: &ClockGaps) {
        self.clock_gaps.clone_from(gaps);
        if let Some(home) = &mut self.home {
            home.set_clock_gaps(gaps);
        }
    }

    /// The shard clock at the monotonic time `now`.
    pub fn clock(&self, now: u64) -> ClockTime {
        self.clock.peek(now)
    }

    /// Sets what may be erased. Until the first call, nothing waits.
    pub fn set_cutoffs(&mut self, cutoffs: Cutoffs) {
        self.cutoffs = cutoffs;
        if let Some(home) = &mut self.home {
            home.set_cutoffs(cutoffs);
        }
    }

    /// Replaces the shard's state with the stored `records`. `index` is the last log entry that was applied to them.
    pub fn restore(&mut self, index: Option<u64>, records: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<(), Undecodable> {
        let ledger = self.shard.holdings.ledger().clone();
        let quota = self.shard.quota.clone();
        let ring_bytes = self.shard.ring.bytes_max;
        self.shard = Shard::read(index, records)?;
        self.set_ring_bytes(ring_bytes);
        self.shard.count_in(ledger);
        self.shard.count_rooms_in(quota);
        self.home = None;
        Ok(())
    }

    /// Skips a log entry that Raft wrote for its own use, and that has nothing for the shard.
    pub fn pass(&mut self, index: u64) {
        self.shard.pass(index);
    }

    /// Applies the next entry. `now` is this node's monotonic time in milliseconds.
    pub fn committed(&mut self, index: u64, bytes: &[u8], now: u64, out: &mut Vec<HomeOutput>) -> Result<(), Undecodable> {
        if planted::is(Bug::AcknowledgeBeforeCommit) && index <= self.shard.applied() {
            return Ok(());
        }

        let entry = log::decode(bytes)?;
        #[cfg(debug_assertions)]
        let entry = planted::as_applied(entry, self.home.is_some());

        let mut applied = self.shard.apply(index, &entry);
        match self.home {
            None if !applied.void => self.clock.follow(self.shard.clock, now),
            _ => self.clock.pass(self.shard.clock, now),
        }

        self.archived.append(&mut applied.archived);
        let Some(home) = &mut self.home else {
            out.extend(applied.frame.map(HomeOutput::Frame));
            return Ok(());
        };
        let served = home.epoch().is_some();

        if !home.committed(&self.shard, index, &entry, &applied, now, out) {
            self.home = None;
            out.extend(applied.frame.map(HomeOutput::Frame));
        } else if !served && home.epoch().is_some() {
            home.follow_backend_settings(&self.shard, &self.backend_settings, out);
            home.living(&self.shard, self.living.clone(), out);
        }
        Ok(())
    }

    /// Begins an activation. Call this when this node is the Raft leader. `me` is this node's incarnation.
    pub fn begin(&mut self, me: Incarnation, now: Timestamp, out: &mut Vec<HomeOutput>) {
        self.activate(me, now, false, out);
    }

    /// The earliest timestamp that the next entry can have. A home advances it at every tick, so it can be later than the newest
    /// entry's timestamp.
    pub fn time(&self) -> Timestamp {
        // A home that was activated before the log was replayed can lag behind the shard.
        self.home.as_ref().map_or(self.shard.time, |home| home.time().max(self.shard.time))
    }

    /// Whether the shard's time may be set back to the wall-clock time `now`. The shard's time must be ahead of `now`.
    pub fn may_rewind(&self, now: Timestamp) -> bool {
        clocks::is_ahead(self.time(), now)
    }

    /// Begins an activation as the home. If `rewinds` is true, the timestamps of new entries restart at `now`, even if the log
    /// already has later ones.
    pub fn activate(&mut self, me: Incarnation, now: Timestamp, rewinds: bool, out: &mut Vec<HomeOutput>) {
        self.activations += 1;
        // Gaps never count, even when they are confirmed later: adding them then would shorten the bans given in between.
        let age = now.0.saturating_sub(self.shard.time.0) - self.clock_gaps.within(&(self.shard.time..now));
        let clock = self.clock.begin(self.shard.clock, age);
        let start = ActivationStart {
            me,
            activation: self.activations,
            now,
            clock,
            clock_gaps: self.clock_gaps.clone(),
            cutoffs: self.cutoffs,
            rewinds,
        };

        let mut home = Home::begin(start, self.settings, &self.shard, out);
        home.note_deleted_accounts(&self.deleted_accounts);
        home.note_directory(self.directory.clone());
        home.count_writes_in(self.unsaved.clone());
        self.home = Some(home);
    }

    /// Ends the activation. Call this when this node has lost, or may have lost, the leadership. Entries in flight may be lost.
    pub fn end(&mut self) {
        self.home = None;
    }

    /// Whether this node is the home, or about to be.
    pub fn is_home(&self) -> bool {
        self.home.is_some()
    }

    /// The home, and the committed state that its methods take; `None` unless this node is the home, or about to be.
    pub fn home_mut(&mut self) -> Option<(&mut Home, &Shard)> {
        Some((self.home.as_mut()?, &self.shard))
    }

    /// The epoch of the current activation; `None` unless this replica is the home and already serves requests.
    pub fn serves(&self) -> Option<u64> {
        self.home.as_ref().and_then(Home::epoch)
    }

    /// Returns the outcomes of the home's pushes since the last call.
    pub fn take_push_outcomes(&mut self) -> Vec<PushOutcome> {
        self.home.as_mut().map(Home::take_push_outcomes).unwrap_or_default()
    }

    /// Returns and resets the home's counts of refused requests.
    pub fn take_refused(&mut self) -> RefusalCounts {
        self.home.as_mut().map(Home::take_refused).unwrap_or_default()
    }

    /// The number of entries that the home has in flight.
    pub fn in_flight(&self) -> usize {
        self.home.as_ref().map_or(0, Home::in_flight)
    }

    /// Whether the home has capacity for another request.
    pub fn has_capacity(&self) -> bool {
        self.home.as_ref().is_none_or(Home::has_capacity)
    }

    /// Handles a request from a subscribed edge.
    pub fn request(&mut self, from: Incarnation, request: &Request, context: &Context, out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.request(&self.shard, from, request, context, out);
        }
        #[cfg(debug_assertions)]
        planted::acknowledge_before_commit(self, out);
    }

    /// Answers `request` without executing it, because the session's next request makes it obsolete.
    pub fn superseded(&mut self, from: Incarnation, request: &Request, out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.superseded(&self.shard, from, request, out);
        }
    }

    /// Records that a subscribed edge has all its frames up to `index`.
    pub fn acknowledged(&mut self, node: u32, index: u64) {
        if let Some(home) = &mut self.home {
            home.acknowledged(node, index);
        }
    }

    /// Passes an edge's reports of taken messages to the home.
    pub fn taken(&mut self, reports: &[Taken], out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.taken(&self.shard, reports, out);
        }
    }

    /// Updates the replica's copy of meta's list of live incarnations.
    pub fn living(&mut self, living: Lives, out: &mut Vec<HomeOutput>) {
        if self.living == living {
            return;
        }

        self.living = living;
        if let Some(home) = &mut self.home {
            home.living(&self.shard, self.living.clone(), out);
        }
    }

    /// Takes meta's list of deleted accounts that some shard has yet to remove from its rooms.
    pub fn note_deleted_accounts(&mut self, accounts: OpenDeletions) {
        self.deleted_accounts = accounts;
        if let Some(home) = &mut self.home {
            home.note_deleted_accounts(&self.deleted_accounts);
        }
    }

    /// Replaces the replica's view of the service's accounts. It must not be older than what the driver's `note_meta` gets.
    pub fn note_directory(&mut self, directory: Directory) {
        self.directory = Arc::new(directory);
        if let Some(home) = &mut self.home {
            home.note_directory(self.directory.clone());
        }
    }

    /// Passes the result of a job to the home. Drops it if this replica is no longer the home.
    pub fn job_finished(&mut self, result: JobResult, context: &Context, out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.job_finished(&self.shard, result, context, out);
        }
    }

    /// Answers [`HomeOutput::AwaitBeat`].
    pub fn beat(&mut self, out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.beat(&self.shard, out);
        }
    }

    /// Runs the timers. `now` is this node's monotonic time in milliseconds, and `time` is the wall-clock time.
    pub fn tick(&mut self, now: u64, time: Timestamp, out: &mut Vec<HomeOutput>) {
        let clock = self.clock.at(now);
        if let Some(home) = &mut self.home {
            home.tick(&self.shard, now, time, clock, out);
            home.follow_backend_settings(&self.shard, &self.backend_settings, out);
        }
        self.idle_pass.tick(&mut self.shard, now, time);
    }

    /// Whether the replica needs no tick for the next `ms` milliseconds, unless an event arrives. See [`Home::can_rest`].
    pub fn can_rest(&self, ms: u64) -> bool {
        let is_idle = |home: &Home| home.can_rest(ms) && !self.shard.has_lists_to_pack();
        self.home.as_ref().is_none_or(is_idle) && !self.needs_checkpoint()
    }

    /// Handles the result of the barrier that the home requested.
    pub fn barrier_ended(&mut self, passed: bool, out: &mut Vec<HomeOutput>) {
        if let Some(home) = &mut self.home {
            home.barrier_ended(&self.shard, passed, out);
        }
    }

    /// Removes and returns the archive changes that applied entries have produced since the last call. Replaying the log produces
    /// the same changes again.
    pub fn take_archived(&mut self) -> Vec<Archived> {
        std::mem::take(&mut self.archived)
    }

    /// Tells the home how many more bytes of files the disk of its node can take.
    pub fn note_file_room(&mut self, bytes: u64) {
        if let Some(home) = &mut self.home {
            home.note_file_room(bytes);
        }
    }

    /// The records that have changed since the last call, for the state store.
    pub fn changes(&mut self) -> Vec<RecordChange> {
        self.shard.changes()
    }

    /// Frees the large values of the checkpoints up to `index`, which must be on disk.
    pub fn release_values(&mut self, index: u64) {
        self.shard.values.release(index);
    }

    /// Stops counting the writes up to `index`, whose checkpoint must be on disk.
    pub fn release_writes(&mut self, index: u64) {
        if let Some(home) = &mut self.home {
            home.release_writes(index);
        }
    }

    /// Whether this replica should write a checkpoint now, to make room for further writes.
    pub fn needs_checkpoint(&self) -> bool {
        // Followers store each batch at once too. Otherwise many would add up to one long checkpoint.
        self.shard.dirty.has_packed_batch || self.home.as_ref().is_some_and(Home::needs_checkpoint)
    }

    /// The shard's committed state, without the entries in flight.
    pub fn shard(&self) -> &Shard {
        &self.shard
    }
}
