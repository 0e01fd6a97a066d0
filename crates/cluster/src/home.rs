//! The home of a shard: requests go in, proposals and frames come out.
//!
//! The home decides each request against the committed state plus all entries in flight. Sessions see only the effects of
//! committed entries. Some answers are not logged. The home holds those back until all earlier proposals have committed and a
//! barrier has passed. Each room therefore has a single order of events.

mod absent;
#[path = "home/accounts/imports.rs"]
mod account_imports;
#[path = "home/accounts/queries.rs"]
mod account_queries;
mod ahead;
#[path = "home/rooms/archive_queries.rs"]
mod archive_queries;
mod barrier;
#[path = "home/sessions/bounces.rs"]
mod bounces;
#[path = "home/rooms/budgets.rs"]
mod budgets;
#[path = "home/accounts/decisions.rs"]
mod decisions;
#[path = "home/accounts/deleted_accounts.rs"]
mod deleted_accounts;
#[path = "home/sessions/detached_sessions.rs"]
mod detached_sessions;
mod directory;
mod dispatch;
#[path = "home/rooms/endings.rs"]
mod endings;
#[path = "home/accounts/fast_tokens.rs"]
mod fast_tokens;
#[path = "home/accounts/files.rs"]
mod files;
mod full_disk;
#[path = "home/rooms/grace.rs"]
mod grace;
#[path = "home/rooms/histories.rs"]
mod histories;
#[path = "home/accounts/inbox.rs"]
mod inbox;
mod late_repeats;
#[path = "home/rooms/letters.rs"]
mod letters;
#[path = "home/sessions/lives.rs"]
mod lives;
mod lookups;
#[path = "home/rooms/member_wakes.rs"]
mod member_wakes;
#[path = "home/accounts/offline_messages.rs"]
mod offline_messages;
#[path = "home/accounts/outbox.rs"]
mod outbox;
#[path = "home/rooms/parked_sessions.rs"]
mod parked_sessions;
#[path = "home/sessions/presences.rs"]
mod presences;
mod proposals;
#[path = "home/accounts/pushes.rs"]
mod pushes;
#[path = "home/rooms/questions.rs"]
mod questions;
mod refusal_counts;
#[path = "home/rooms/requests.rs"]
mod requests;
#[path = "home/sessions/resumption.rs"]
mod resumption;
#[path = "home/rooms/shared_whispers.rs"]
mod shared_whispers;
mod unlogged_answers;
#[path = "home/accounts/vcards.rs"]
mod vcards;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use conclave_accounts::features::push::PushRequest;
use conclave_muc::room_pace::RoomPace;
use conclave_muc::voice_pace::VoicePace;
use conclave_muc::{Change, ClockGaps, ClockTime, Letter, Room};
use conclave_xmpp::{Attachment, BareJid, Feature, Session, Timestamp};

use crate::delivery::frame::Frame;
use crate::delivery::request::RequestKind;
use crate::edge::Bounce;
use crate::home::ahead::Ahead;
use crate::home::barrier::Barrier;
use crate::home::questions::RelayedIqs;
use crate::home::unlogged_answers::UnloggedAnswers;
use crate::incarnation::Incarnation;
use crate::meta::lives::Lives;
use crate::planted::{self, Bug};
use crate::shard::entry::{ShardChange, ShardEntry};
use crate::shard::repeats::Holder;
use crate::shard::{AppliedEntry, Shard};
use absent::Absent;
use deleted_accounts::DeletedAccounts;
use detached_sessions::DetachedSession;
use endings::Endings;
use grace::Grace;
use lookups::Lookups;
use presences::Presences;
use shared_whispers::SharedWhispers;

pub use lookups::{Counting, LookingUp};

pub use account_queries::{AccountRead, ArchiveJob, ReadJob, ReadResult};
pub use archive_queries::Reading;
pub use directory::Directory;
pub use parked_sessions::parking_notice;
pub use refusal_counts::RefusalCounts;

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
    /// Send a frame to the edges that it concerns.
    Frame(Arc<Frame>),
    /// Return an undeliverable user-to-user stanza to its sender.
    Bounce(Bounce),
    /// Deliver a room's letter to its receiver.
    Letter(Box<Letter>),
    /// Send this request to the home of a shard. Nothing waits for its answer.
    Push(u16, PushRequest),
    /// Report to meta that this shard has removed a deleted account from all its rooms. The `u64` is the number that meta gave
    /// the deletion.
    Cleared(BareJid, u64),
    /// Run a query on the archive files, and pass the result to [`Home::was_read`].
    Read(Reading),
    /// Look up a message and its corrections in the archive files, and pass the result to [`Home::looked_up`].
    LookUp(LookingUp),
    /// Ask the other nodes for their rooms, and pass their answers to [`Home::counted`].
    Count(Counting),
    /// Read from an account's archive or from the state store, and pass the result to [`Home::account_was_read`].
    ReadAccount(Box<AccountRead>),
    /// Send this batch of envelopes to the home of a shard, and pass its answer to [`Home::envelopes_heard`].
    Envelopes(u16, Box<RequestKind>),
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

/// The home of a shard, for the duration of one activation.
#[derive(Debug)]
pub struct Home {
    me: Incarnation,
    activation: u64,
    settings: HomeSettings,
    /// The log index of this activation's `Activate` entry. It is `None` until the entry commits, and the home serves no requests
    /// before then.
    epoch: Option<u64>,
    ahead: Ahead,
    barrier: Barrier,
    pace: RoomPace,
    voice_pace: VoicePace,
    questions: RelayedIqs,
    /// Maps the id of a parked session to its node. It lists only sessions that share their nick with another session.
    parked: BTreeMap<u64, u32>,
    shared_whispers: SharedWhispers,
    presences: Presences,
    /// Queries to archives and accounts in progress, as session id and request number.
    reading: BTreeSet<(u64, u64)>,
    /// The number of reads for accounts that the node has not finished.
    disk_reads: usize,
    lookups: Lookups,
    /// When the home next checks the rooms' histories for expired messages, in monotonic milliseconds.
    next_trim: u64,
    grace: Grace,
    /// Bound sessions of nodes that have stopped or were declared dead. They are ordered by the start of their grace period.
    detached_sessions: VecDeque<DetachedSession>,
    /// The new holder of each session that an uncommitted entry moves to another node, by session id.
    moving: BTreeMap<u64, Holder>,
    endings: Endings,
    /// How many more bytes of files the disk of this node can take.
    pub(crate) file_room: u64,
    /// The wall-clock timestamp for the next log entry.
    time: Timestamp,
    /// The shard clock for the next entry. This clock is monotonic across homes.
    clock: ClockTime,
    pub(crate) clock_gaps: ClockGaps,
    /// The live incarnations, according to meta.
    living: Lives,
    /// The attachments of nodes that have stopped or were declared dead. This home has already proposed to detach their sessions,
    /// or to move the sessions to the node's next incarnation.
    ending: BTreeSet<Attachment>,
    /// The last log index that each dead node acknowledged; `None` if this home does not know it. After detaching the node's
    /// sessions, the home uses this index to decide which stanzas to bounce.
    last_heard: BTreeMap<Attachment, Option<u64>>,
    /// The wall-clock time at which the home began to serve requests in this activation.
    served_since: Timestamp,
    /// The astray edges for which the removal of occupants is proposed but not yet committed.
    losing: BTreeSet<Incarnation>,
    /// Nodes that were declared dead but may still run. Replicas keep the frames for such a node during the grace period, in case
    /// it returns.
    absent: Absent,
    /// By node id: the log index up to which that node's edge has acknowledged its frames.
    acknowledged: BTreeMap<u32, u64>,
    answered: UnloggedAnswers,
    deleted_accounts: DeletedAccounts,
    refused: RefusalCounts,
    pub(crate) directory: Arc<Directory>,
    charges: decisions::Charges,
    sending: outbox::Sending,
    pushes: pushes::Pushes,
    member_wakes: member_wakes::MemberWakes,
    confirmations: VecDeque<inbox::Confirmation>,
    fetches: offline_messages::Fetches,
    /// By node id: the first incarnation of the node's current or next process.
    restarts: BTreeMap<u32, u32>,
}

impl Home {
    /// Begins an activation by proposing its `Activate` entry. `activation` must be unique within this incarnation.
    pub fn begin(
        me: Incarnation,
        activation: u64,
        settings: HomeSettings,
        shard: &Shard,
        (now, clock, rewinds): (Timestamp, ClockTime, bool),
        clock_gaps: ClockGaps,
        out: &mut Vec<HomeOutput>,
    ) -> Home {
        let mut home = Home {
            me,
            activation,
            settings,
            epoch: None,
            ahead: Ahead::default(),
            barrier: Barrier::default(),
            pace: RoomPace::default(),
            voice_pace: VoicePace::default(),
            questions: RelayedIqs::default(),
            parked: BTreeMap::new(),
            shared_whispers: SharedWhispers::default(),
            presences: Presences::of(shard),
            reading: BTreeSet::new(),
            disk_reads: 0,
            lookups: Lookups::default(),
            next_trim: 0,
            grace: Grace::default(),
            detached_sessions: VecDeque::new(),
            moving: BTreeMap::new(),
            endings: Endings::default(),
            file_room: u64::MAX,
            time: if rewinds { now } else { shard.time.max(now) },
            clock,
            clock_gaps,
            living: Lives::default(),
            ending: BTreeSet::new(),
            last_heard: BTreeMap::new(),
            served_since: Timestamp::default(),
            losing: BTreeSet::new(),
            absent: Absent::default(),
            acknowledged: BTreeMap::new(),
            answered: UnloggedAnswers::default(),
            deleted_accounts: DeletedAccounts::default(),
            refused: RefusalCounts::default(),
            directory: Arc::default(),
            charges: Default::default(),
            sending: Default::default(),
            pushes: Default::default(),
            member_wakes: Default::default(),
            confirmations: VecDeque::new(),
            fetches: Default::default(),
            restarts: BTreeMap::new(),
        };
        home.propose(ShardChange::Activate { home: me, activation, rewinds }, None, out);
        home
    }

    /// Replaces the home's settings.
    pub fn set(&mut self, settings: HomeSettings) {
        self.settings = settings;
    }

    /// The epoch of this activation; `None` until its `Activate` entry is committed.
    pub fn epoch(&self) -> Option<u64> {
        self.epoch
    }

    /// The earliest timestamp that the next entry can have.
    pub fn time(&self) -> Timestamp {
        self.time
    }

    /// Returns and resets the counts of refused requests.
    pub fn take_refused(&mut self) -> RefusalCounts {
        std::mem::take(&mut self.refused)
    }

    /// The number of entries that are proposed but not yet committed.
    pub fn in_flight(&self) -> usize {
        self.ahead.len()
    }

    /// Whether the home has capacity for another request.
    pub fn has_capacity(&self) -> bool {
        self.ahead.len() + self.lookups.len() < IN_FLIGHT_MAX
            && self.ahead.bytes() < IN_FLIGHT_BYTES_MAX
            && self.barrier.len() < IN_FLIGHT_MAX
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
        let ours = match entry.change {
            ShardChange::Activate { home, activation, .. } if home == self.me && activation == self.activation => {
                (self.epoch, self.served_since) = (Some(index), entry.time);
                self.begin_graces(shard, shard.rooms.keys(), 0, now);
                self.await_clients(shard.sessions.iter(), None, now);
                self.resume_fetches(shard, out);
                shard.rooms.values().for_each(|room| self.endings.note(room));
                true
            }
            // If `epoch` is set, this home's `Activate` entry is already applied, so another home has taken over. Otherwise this
            // `Activate` is an older one and is ignored.
            ShardChange::Activate { .. } if self.epoch.is_some() => return false,
            ShardChange::Activate { .. } => false,
            // The log lost an earlier proposal of this activation. The activation must end, because all its later decisions
            // assumed that the lost proposal would commit.
            _ if self.epoch == Some(entry.epoch) && applied.void => return false,
            _ => self.epoch == Some(entry.epoch),
        };
        if ours {
            self.ahead.land(shard, entry.number);
        }
        out.extend(applied.frame.clone().map(HomeOutput::Frame));
        if let ShardChange::Lost(attachment) = &entry.change {
            self.losing.remove(&Incarnation::of(*attachment));
        }
        if let ShardChange::Room { room, change: Change::Moderate(_), .. } = &entry.change {
            shard.rooms.get(room).into_iter().for_each(|room| self.endings.note(room));
        }
        if let ShardChange::Room { room, change: Change::Private(private), .. } = &entry.change {
            shard.rooms.get(room).into_iter().for_each(|room| self.shared_whispers.note(room, private));
        }
        if let ShardChange::Ended(attachment) = entry.change {
            self.parked.retain(|_, node| *node != attachment.node());
            self.begin_graces(shard, applied.rooms.iter(), index, now);
            let had = self.last_heard.get(&attachment).copied().unwrap_or(Some(index));
            let bound = shard.sessions.of_attachment(attachment);
            self.await_clients(bound.iter().filter_map(|session| shard.sessions.get(session)), had, now);
            self.give_back(shard, attachment, index, out);
        }
        if let ShardChange::Resumed { session, .. } = &entry.change
            && self.moving.get(&session.id).copied() == shard.repeats.holder(session.id)
        {
            self.moving.remove(&session.id);
        }
        if ours {
            out.extend(letters::to_mentioned(shard, applied));
            self.note_pushes(shard, &entry.change);
            self.note_talk(shard, &entry.change, out);
        }
        for room in &applied.rooms {
            let is_there =
                |asked: &Session| shard.room(room).and_then(|room| room.seat(asked)).is_some_and(|seat| seat.detached.is_none());
            let settled = self.questions.changed(room, is_there);
            self.settle(settled, out);
        }
        self.note_availability(shard, &entry.change, out);
        self.announce_availability(shard, out);
        self.release(shard, out);
        self.confirm_envelopes(shard, out);
        if matches!(entry.change, ShardChange::Account { .. } | ShardChange::Activate { .. }) {
            self.send_envelopes(shard, out);
        }
        true
    }

    /// Handles a new subscription from the edge on `node`. The edge's old stream may have lost relayed IQs. So each unanswered IQ
    /// to that edge's sessions gets an error reply.
    pub fn note_subscription(&mut self, shard: &Shard, node: u32, out: &mut Vec<HomeOutput>) {
        self.answered.note_subscription(node);
        let node_of = |room: &BareJid, session: &Session| {
            let seat = shard.seating.get(room).and_then(|seats| seats.get(session));
            seat.map(|at| Incarnation::of(*at).node)
        };
        let settled = self.questions.reconnected(|room, session| node_of(room, session) == Some(node));
        self.settle(settled, out);
    }

    /// Records that the edge on `node` has received all its frames up to the log index `index`.
    pub fn acknowledged(&mut self, node: u32, index: u64) {
        self.acknowledged.insert(node, index);
    }

    /// Removes seats whose grace period has expired, ends expired bans, and continues the cleanup after deleted accounts.
    ///
    /// `now` is the home's monotonic time in milliseconds. `time` is the wall-clock time; it dates the entries that the home
    /// proposes by itself. `clock` is the shard clock, which expires bans.
    pub fn tick(&mut self, shard: &Shard, now: u64, (time, clock): (Timestamp, ClockTime), out: &mut Vec<HomeOutput>) {
        (self.time, self.clock) = (self.time.max(time), clock);
        self.announce_availability(shard, out);
        self.end_detached_sessions(shard, now, out);
        self.absent.tick(now, self.settings.grace_ms);
        self.clear_deleted_accounts(shard, now, out);
        self.expire_bans_and_mutes(shard, out);
        self.give_up_lookups(shard, now, out);
        self.tend_outbox(shard, now, out);
        self.tend_pushes(shard, out);
        self.end_pauses(shard, out);
        self.charges.forget_rested(clock.0);
        while self.has_capacity()
            && let Some(seat) = self.grace.over(now)
        {
            let still = |room: &Room| room.seat(&seat.session).is_some_and(|now| now.detached == Some(seat.since));
            if shard.rooms.get(&seat.room).is_some_and(still) || planted::is(Bug::ExpireStale) {
                let change = Change::Expire { session: seat.session, since: seat.since };
                self.change_room(shard, &seat.room, None, change, out);
            }
        }
    }

    /// Whether [`Home::tick`] has nothing to do for the next `ms` milliseconds, unless an event arrives.
    pub fn can_rest(&self, ms: u64) -> bool {
        let waits = !self.grace.is_empty() || !self.detached_sessions.is_empty() || self.absent.nodes().next().is_some();
        let deadlines = [&self.endings, &self.pushes.deadlines, &self.member_wakes.pauses];
        let ends_soon = deadlines.into_iter().filter_map(Endings::next).any(|end| end <= self.clock.plus(ms));
        self.in_flight() == 0
            && !waits
            && !ends_soon
            && self.deleted_accounts.is_empty()
            && self.lookups.is_empty()
            && self.presences.is_empty()
            && self.sending.is_idle()
    }

    /// Handles the result of a barrier. `passed` is true if a majority confirmed that this replica still leads.
    pub fn barrier_ended(&mut self, shard: &Shard, passed: bool, out: &mut Vec<HomeOutput>) {
        self.barrier.ended(passed);
        self.release(shard, out);
    }

    /// The room with all entries in flight applied. Requests are decided against this state.
    fn speculative_room<'a>(&self, shard: &'a Shard, room: &BareJid) -> Cow<'a, Room> {
        if planted::is(Bug::JudgedByCommitted) { Cow::Owned(shard.at(room)) } else { self.ahead.at(shard, room) }
    }
}
