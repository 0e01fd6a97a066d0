//! What the three parts of a home share: the log, the barrier, the time, and what meta says.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_accounts::sessions::BoundSessions;
use conclave_meta::{Incarnation, Lives};
use conclave_muc::{ClockGaps, ClockTime, Room};
use conclave_xmpp::{BareJid, Feature, Timestamp};

use super::absent::Absent;
use super::ahead::Ahead;
use super::backend_settings::SettingsUpdate;
use super::backpressure::Backpressure;
use super::barrier::Barrier;
use super::consultations::Consultations;
use super::deadlines::NEXT_TICK;
use super::directory::Directory;
use super::lookups::Lookups;
use super::refusal_counts::RefusalCounts;
use super::unlogged_answers::UnloggedAnswers;
use super::{ActivationStart, HomeOutput, HomeSettings, IN_FLIGHT_BYTES_MAX, IN_FLIGHT_MAX, Job, Notice};
use crate::erasure::Cutoffs;
use crate::planted::{self, Bug};
use crate::shard::entry::ShardChange;
use crate::shard::{AppliedEntry, Shard};

/// The state that belongs to no single part. Proposing an entry, or answering a request, needs most of it.
#[derive(Debug)]
pub(super) struct Shared {
    pub me: Incarnation,
    pub settings: HomeSettings,
    /// The log index of this activation's `Activate` entry. It is `None` until the entry commits, and the home serves no requests
    /// before then.
    pub epoch: Option<u64>,
    pub ahead: Ahead,
    pub barrier: Barrier,
    pub answered: UnloggedAnswers,
    /// Queries to archives and accounts in progress, as session id and request number.
    pub reading: BTreeSet<(u64, u64)>,
    /// How many of those read the feed.
    pub feed_reads: usize,
    pub settings_update: SettingsUpdate,
    /// Whether any node with a replica of this shard has a full disk.
    pub disk_full: bool,
    pub lookups: Lookups,
    pub consultations: Consultations,
    pub backpressure: Backpressure,
    pub refused: RefusalCounts,
    /// The wall-clock timestamp for the next log entry.
    pub time: Timestamp,
    /// No message of a room is newer.
    pub last_message: Timestamp,
    /// The shard clock for the next entry. This clock is monotonic across homes.
    pub clock: ClockTime,
    pub clock_gaps: ClockGaps,
    pub cutoffs: Cutoffs,
    pub directory: Arc<Directory>,
    /// The live incarnations, according to meta.
    pub living: Lives,
    /// Nodes that were declared dead but may still run. Replicas keep the frames for such a node during the grace period, in case
    /// it returns.
    pub absent: Absent,
    /// By node id: the log index up to which that node's edge has acknowledged its frames.
    pub acknowledged: BTreeMap<u32, u64>,
}

/// What a part works with during one event. Its methods propose entries (`proposals`) and answer requests (`answers`, `barrier`).
pub(super) struct HomeContext<'a> {
    /// The committed state.
    pub shard: &'a Shard,
    pub shared: &'a mut Shared,
    pub out: &'a mut Vec<HomeOutput>,
}

/// An entry that the replica has just applied.
pub(super) struct Commit<'a> {
    pub index: u64,
    pub change: &'a ShardChange,
    pub applied: &'a AppliedEntry,
    /// Whether this activation proposed the entry.
    pub is_ours: bool,
    /// The home's monotonic time in milliseconds.
    pub now: u64,
}

impl Shared {
    pub fn new(start: ActivationStart, settings: HomeSettings, shard: &Shard) -> Shared {
        Shared {
            me: start.me,
            settings,
            epoch: None,
            ahead: Ahead::default(),
            barrier: Barrier::default(),
            answered: UnloggedAnswers::default(),
            reading: BTreeSet::new(),
            feed_reads: 0,
            settings_update: SettingsUpdate::default(),
            disk_full: false,
            lookups: Lookups::default(),
            consultations: Consultations::default(),
            backpressure: Backpressure::default(),
            refused: RefusalCounts::default(),
            time: if start.rewinds { start.now } else { shard.time.max(start.now) },
            last_message: if start.rewinds { Timestamp::default() } else { shard.time },
            clock: start.clock,
            clock_gaps: start.clock_gaps,
            cutoffs: start.cutoffs,
            directory: Arc::default(),
            living: Lives::default(),
            absent: Absent::default(),
            acknowledged: BTreeMap::new(),
        }
    }

    pub fn context<'a>(&'a mut self, shard: &'a Shard, out: &'a mut Vec<HomeOutput>) -> HomeContext<'a> {
        HomeContext { shard, shared: self, out }
    }

    pub fn has_capacity(&self) -> bool {
        self.ahead.len() + self.lookups.len() < IN_FLIGHT_MAX
            && self.ahead.bytes() < IN_FLIGHT_BYTES_MAX
            && self.barrier.len() < IN_FLIGHT_MAX
    }

    pub fn next_deadline(&self) -> Option<ClockTime> {
        let is_idle = self.ahead.len() == 0 && self.lookups.is_empty() && self.absent.nodes().next().is_none();
        (!is_idle).then_some(NEXT_TICK)
    }
}

impl<'a> HomeContext<'a> {
    /// Whether the `Activate` entry of this activation is committed.
    pub fn serves(&self) -> bool {
        self.shared.epoch.is_some()
    }

    /// Whether the cluster's feature level has `feature`.
    pub fn has(&self, feature: Feature) -> bool {
        self.shared.settings.has(feature)
    }

    /// Whether the home has capacity for another entry.
    pub fn has_capacity(&self) -> bool {
        self.shared.has_capacity()
    }

    /// Hands a job to the node.
    pub fn start_job(&mut self, job: Job) {
        self.out.push(HomeOutput::Job(job));
    }

    /// Hands notices to the node, in this order.
    pub fn pass_on(&mut self, notices: impl IntoIterator<Item = Notice>) {
        self.out.extend(notices.into_iter().map(HomeOutput::Notice));
    }

    /// Dates the next entries `now`, unless an earlier entry has a later date.
    pub fn advance_time(&mut self, now: Timestamp) {
        self.shared.time = self.shared.time.max(now);
    }

    /// The room with all entries in flight applied. Requests are decided against this state.
    pub fn speculative_room(&self, room: &BareJid) -> Cow<'a, Room> {
        if planted::is(Bug::JudgedByCommitted) { Cow::Owned(self.shard.at(room)) } else { self.shared.ahead.at(self.shard, room) }
    }

    /// The sessions, data and outbox of the shard's accounts, with all entries in flight applied.
    pub fn speculative_accounts(&self) -> &BoundSessions {
        self.shared.ahead.sessions(self.shard)
    }
}
