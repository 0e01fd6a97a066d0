//! The home of a shard: requests go in, proposals and frames come out.
//!
//! The home decides each request against the committed state plus all entries in flight. Sessions see only the effects of
//! committed entries. Some answers are not logged. The home holds those back until all earlier proposals have committed and a
//! barrier has passed. Each room therefore has a single order of events.
//!
//! A home has three parts: `rooms`, `accounts` and `sessions`. Each keeps its fields private, and proposes and answers through one
//! `HomeContext`. A function that needs a second part takes it as a parameter. `teams` makes the first two follow the groups.

mod absent;
mod accounts;
mod ahead;
mod answers;
mod backend_settings;
mod backpressure;
mod barrier;
mod consultations;
mod context;
mod deadlines;
mod directory;
mod dispatch;
mod events;
mod feed;
mod full_disk;
mod jobs;
mod late_repeats;
mod lookups;
mod packing;
mod proposals;
mod refusal_counts;
mod rooms;
mod scan;
mod sessions;
mod teams;
mod unlogged_answers;

use std::sync::Arc;

use conclave_accounts::features::pending::Taken;
use conclave_accounts::features::push::PushRequest;
use conclave_accounts::features::reports::Report;
use conclave_meta::{Incarnation, TeamRequest};
use conclave_muc::{ClockGaps, ClockTime, Letter};
use conclave_xmpp::{BareJid, Feature, Timestamp};

use crate::delivery::frame::Frame;
use crate::edge::Bounce;
use crate::erasure::Cutoffs;
use crate::shard::entry::{ShardChange, ShardEntry};
use crate::shard::{AppliedEntry, Shard};
use accounts::Accounts;
use context::{Commit, Shared};
use rooms::Rooms;
use sessions::Sessions;
use teams::Reconciliation;

pub use accounts::queries::{AccountRead, ArchiveJob, ReadJob, ReadResult};
pub use consultations::{Consulting, QuestionId, VERDICT_MS_MAX};
pub use directory::Directory;
pub use feed::FeedRead;
pub use jobs::{Job, JobResult};
pub use lookups::{Counting, LookingUp};
pub use refusal_counts::RefusalCounts;
pub use rooms::archive_queries::Reading;
pub use rooms::parked_sessions::parking_notice;
pub use rooms::trimming::FindingHidden;

/// The maximum size of an entry, in bytes. The log's own limit is 512 KiB.
pub const ENTRY_BYTES_MAX: usize = 500 * 1024;

/// The maximum number of entries in flight: proposed but not yet committed. At this limit the home admits no request.
pub const IN_FLIGHT_MAX: usize = 1024;

/// The maximum total size of the entries in flight, in bytes.
pub const IN_FLIGHT_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Actions for the replica's driver, which must execute them in the order in which the home emits them.
#[derive(Clone, PartialEq, Debug)]
pub enum HomeOutput {
    /// Propose an entry to the log. If it is not committed, this activation ends.
    Propose(Vec<u8>),
    /// Start a barrier, to confirm that this replica is still the home.
    Barrier,
    /// Call [`Home::beat`] at the next [beat](crate::beat).
    AwaitBeat,
    /// Send a frame to the edges that it concerns.
    Frame(Arc<Frame>),
    /// Have the node run a job, and pass its result to [`Home::job_finished`].
    Job(Job),
    /// Have the node pass something on.
    Notice(Notice),
}

/// Something that the home's node carries out of the shard. Unlike a [`Job`], it has no result.
#[derive(Clone, PartialEq, Debug)]
pub enum Notice {
    /// Return an undeliverable user-to-user stanza to its sender.
    Bounce(Bounce),
    /// Deliver a room's letter to its receiver.
    Letter(Box<Letter>),
    /// Send these copies to absent members at other servers, if the node has the time.
    Copies(Box<conclave_muc::OfflineCopies>),
    /// Send this request to the home of a shard.
    Push(u16, PushRequest),
    /// Report to meta that this shard has removed a deleted account from all its rooms. The `u64` is the number that meta gave
    /// the deletion.
    Cleared(BareJid, u64),
    /// Send this request about groups to meta's leader.
    AskMeta(Box<TeamRequest>),
    /// Write this report of spam to the node's log.
    AbuseReported(Box<Report>),
    /// Add a row to the audit trail.
    PrivilegeUsed(Box<conclave_muc::PrivilegeUse>),
    /// Write this to the node's log.
    OwnerActed(Box<conclave_muc::OwnerAction>),
}

/// The settings of the service that the home needs.
#[derive(Clone, Copy, Debug)]
pub struct HomeSettings {
    /// Milliseconds for which a detached session keeps its seat.
    pub grace_ms: u64,
    /// The maximum number of sessions of one account.
    pub sessions_per_account_max: usize,
    /// The feature level of the cluster. The home writes only what all nodes of this level can read.
    pub feature_level: u32,
}

impl HomeSettings {
    /// Whether the cluster's feature level has `feature`.
    pub fn has(&self, feature: Feature) -> bool {
        feature.exists_at(self.feature_level)
    }
}

/// Which node begins an activation, and when.
#[derive(Debug)]
pub struct ActivationStart {
    /// The incarnation of the home's node.
    pub me: Incarnation,
    /// A number that is unique within that incarnation.
    pub activation: u64,
    /// The wall-clock time.
    pub now: Timestamp,
    /// The shard clock.
    pub clock: ClockTime,
    /// The gaps of the node's wall clock.
    pub clock_gaps: ClockGaps,
    /// What may be erased.
    pub cutoffs: Cutoffs,
    /// Whether the timestamps of new entries restart at `now`, even if the log has later ones.
    pub rewinds: bool,
}

/// The home of a shard, for the duration of one activation.
#[derive(Debug)]
pub struct Home {
    activation: u64,
    shared: Shared,
    parts: Parts,
    /// The earliest time for the next batch of the packing, in monotonic milliseconds.
    next_pack: u64,
}

#[derive(Debug)]
struct Parts {
    rooms: Rooms,
    accounts: Accounts,
    sessions: Sessions,
    teams: Reconciliation,
}

impl Home {
    /// Begins an activation by proposing its `Activate` entry.
    pub fn begin(start: ActivationStart, settings: HomeSettings, shard: &Shard, out: &mut Vec<HomeOutput>) -> Home {
        let ActivationStart { me, activation, rewinds, .. } = start;
        let mut shared = Shared::new(start, settings, shard);
        shared.context(shard, out).propose(ShardChange::Activate { home: me, activation, rewinds, packs: true }, None);

        let parts = Parts {
            rooms: Rooms::default(),
            accounts: Accounts::new(),
            sessions: Sessions::default(),
            teams: Reconciliation::default(),
        };
        Home { activation, shared, parts, next_pack: 0 }
    }

    /// Replaces the home's settings.
    pub fn set(&mut self, settings: HomeSettings) {
        self.shared.settings = settings;
    }

    pub(crate) fn set_clock_gaps(&mut self, gaps: &ClockGaps) {
        self.shared.clock_gaps.clone_from(gaps);
    }

    pub(crate) fn set_cutoffs(&mut self, cutoffs: Cutoffs) {
        self.shared.cutoffs = cutoffs;
    }

    pub(crate) fn note_directory(&mut self, directory: Arc<Directory>) {
        self.shared.directory = directory;
    }

    /// The epoch of this activation; `None` until its `Activate` entry is committed.
    pub fn epoch(&self) -> Option<u64> {
        self.shared.epoch
    }

    /// The earliest timestamp that the next entry can have.
    pub fn time(&self) -> Timestamp {
        self.shared.time
    }

    /// Returns and resets the counts of refused requests.
    pub fn take_refused(&mut self) -> RefusalCounts {
        std::mem::take(&mut self.shared.refused)
    }

    /// The number of entries that are proposed but not yet committed.
    pub fn in_flight(&self) -> usize {
        self.shared.ahead.len()
    }

    /// Whether the home has capacity for another request.
    pub fn has_capacity(&self) -> bool {
        self.shared.has_capacity()
    }

    /// Handles an entry that is committed and applied, and releases the answers that waited for it. Returns false if the entry
    /// ends this activation.
    #[must_use]
    pub fn committed(
        &mut self,
        shard: &Shard,
        index: u64,
        entry: &ShardEntry,
        applied: &AppliedEntry,
        now: u64,
        out: &mut Vec<HomeOutput>,
    ) -> bool {
        let home = &mut self.shared.context(shard, out);
        let Parts { rooms, accounts, sessions, teams } = &mut self.parts;

        let is_ours = match entry.change {
            ShardChange::Activate { home: node, activation, .. } if node == home.shared.me && activation == self.activation => {
                home.shared.epoch = Some(index);
                rooms.activated(home, now);
                sessions.activated(home, entry.time, now);
                accounts.activated(home);
                true
            }
            // If `epoch` is set, this home's `Activate` entry is already applied, so another home has taken over. Otherwise this
            // `Activate` is an older one and is ignored.
            ShardChange::Activate { .. } if home.serves() => return false,
            ShardChange::Activate { .. } => false,
            // The log lost an earlier proposal of this activation. The activation must end, because all its later decisions
            // assumed that the lost proposal would commit.
            _ if home.shared.epoch == Some(entry.epoch) && applied.void => return false,
            _ => home.shared.epoch == Some(entry.epoch),
        };

        if is_ours {
            home.shared.ahead.land(shard, entry.number);
            home.release_earlier_signals();
        }

        home.out.extend(applied.frame.clone().map(HomeOutput::Frame));

        // The order of these calls is the order of the outputs.
        let commit = Commit { index, change: &entry.change, applied, is_ours, now };
        sessions.committed(home, &commit);
        rooms.committed(home, &commit);
        teams.committed(&commit);
        self.parts.release(home);
        self.parts.accounts.committed(home, &commit);
        true
    }

    /// Handles a new subscription from the edge on `node`. The edge's old stream may have lost relayed IQs. So each unanswered IQ
    /// to that edge's sessions gets an error reply.
    pub fn note_subscription(&mut self, shard: &Shard, node: u32, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        home.shared.answered.note_subscription(node);
        self.parts.rooms.fail_iqs_to_node(home, node);
    }

    /// Records that the edge on `node` has received all its frames up to the log index `index`.
    pub fn acknowledged(&mut self, node: u32, index: u64) {
        self.shared.acknowledged.insert(node, index);
    }

    /// Handles reports that clients have taken pending messages.
    pub fn taken(&mut self, shard: &Shard, reports: &[Taken], out: &mut Vec<HomeOutput>) {
        self.parts.accounts.note_taken(&mut self.shared.context(shard, out), reports);
    }

    /// Runs the timers of all parts.
    ///
    /// `now` is the home's monotonic time in milliseconds. `time` is the wall-clock time; it dates the entries that the home
    /// proposes by itself. `clock` is the shard clock, which expires bans.
    pub fn tick(&mut self, shard: &Shard, now: u64, time: Timestamp, clock: ClockTime, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        home.advance_time(time);
        home.shared.clock = clock;

        let parts = &mut self.parts;
        parts.sessions.tick(home, &mut parts.accounts, now);
        home.shared.absent.tick(now, home.shared.settings.grace_ms);

        // The revision goes into the log before the deletion that has raised it.
        parts.teams.follow_meta(home);

        // Deletions and expired bans come first, because they change how the held requests are decided.
        parts.accounts.clear_deleted_accounts(home, &mut parts.rooms, parts.teams.compared(), now);
        parts.rooms.expire_bans_and_mutes(home, &mut parts.accounts);
        parts.give_up_lookups(home, now);

        parts.accounts.tick(home, now);
        parts.rooms.tick(home, now);
    }

    /// Whether [`Home::tick`] has nothing to do for the next `ms` milliseconds, unless an event arrives.
    pub fn can_rest(&self, ms: u64) -> bool {
        let Parts { rooms, accounts, sessions, teams } = &self.parts;
        let deadlines = [
            self.shared.next_deadline(),
            rooms.next_deadline(),
            accounts.next_deadline(),
            sessions.next_deadline(),
            teams.next_deadline(&self.shared.directory),
        ];
        deadlines.into_iter().flatten().all(|deadline| deadline > self.shared.clock.plus(ms))
    }

    /// Handles the result of a barrier. `passed` is true if a majority confirmed that this replica still leads.
    pub fn barrier_ended(&mut self, shard: &Shard, passed: bool, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        home.shared.barrier.ended(passed);
        self.parts.release(home);
    }
}
