//! Serves the edges of a shard: activates the home when this node is the Raft leader, proposes the home's decisions, and sends
//! the frames of committed entries to the edges.
//!
//! The driver has no clock, log or socket. Its caller passes in events and the time, executes its outputs, and ticks it every
//! [`TICK`] unless it is idle, and at [`ReplicaDriver::beat_at`].

mod outputs;
mod subscriptions;

use std::collections::VecDeque;
use std::sync::Arc;

use conclave_meta::{Incarnation, Lives, OpenDeletions, Undecodable};
use conclave_muc::{Context, Service};
use conclave_xmpp::Timestamp;

use super::Replica;
use crate::delivery::request::Request;
use crate::home::{self, HomeSettings};
use crate::wire::delivery::{Subscribe, ToHome};
use subscriptions::Subscriber;

pub use outputs::ReplicaDriverOutput;

/// The time between two calls of `ReplicaDriver::tick`, in milliseconds.
pub const TICK: u64 = 100;

/// Milliseconds between two ticks of an idle replica.
pub const REST: u64 = 10_000;

/// If entries are in flight and nothing commits for this many milliseconds, the home begins a new activation. Edges then retry
/// their unanswered requests.
const STUCK_MAX: u64 = 6000;

/// The leader of the log, as this replica knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KnownLeader<O> {
    /// This node is the leader. The value identifies its period of leadership.
    Us(O),
    /// Another node is the leader. The value is its id.
    Other(u32),
    /// No leader is known.
    Nobody,
}

/// What the driver needs to know with each event: the current time, and whether a disk is full.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// This node's monotonic time, in milliseconds.
    pub now: u64,
    /// The wall-clock time. It is used for entry timestamps, for rate limits in rooms, and to unlock rooms that were never
    /// configured.
    pub time: Timestamp,
    /// Whether any node with a replica of this shard has a full disk.
    pub disk_full: bool,
}

/// A message from an edge that the home cannot take yet.
#[derive(Debug)]
struct Queued<M> {
    edge: Incarnation,
    stream_id: u64,
    message: M,
}

/// A replica, and the edges that subscribe to it.
#[derive(Debug)]
pub struct ReplicaDriver<O> {
    replica: Replica,
    service: Arc<Service>,
    me: Incarnation,
    leader: KnownLeader<O>,
    /// This node's current Raft leadership. `Some` only while this replica is the home or is becoming the home.
    leadership: Option<O>,
    subscribers: Vec<Subscriber>,
    /// Subscriptions that wait until this home has committed its `Activate` entry.
    early: Vec<Queued<Subscribe>>,
    /// Requests that wait for capacity in the log.
    requests: VecDeque<Queued<Box<Request>>>,
    /// The number of the barrier in progress, if any. Results with another number are ignored.
    barrier: Option<u64>,
    barriers: u64,
    /// When the log last committed an entry, in monotonic milliseconds.
    progress: u64,
    /// The time since which the home has had entries in flight; `None` if it has none.
    waits_since: Option<u64>,
    beat_at: Option<u64>,
    decided: Vec<home::HomeOutput>,
    out: VecDeque<ReplicaDriverOutput<O>>,
}

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    /// Creates a driver whose replica has not applied any log entry yet.
    pub fn new(me: Incarnation, settings: HomeSettings, service: Arc<Service>, now: u64) -> ReplicaDriver<O> {
        let mut replica = Replica::new(settings);
        replica.set_clock_gaps(&service.clock_gaps);
        ReplicaDriver {
            replica,
            service,
            me,
            leader: KnownLeader::Nobody,
            leadership: None,
            subscribers: Vec::new(),
            early: Vec::new(),
            requests: VecDeque::new(),
            barrier: None,
            barriers: 0,
            progress: now,
            waits_since: None,
            beat_at: None,
            decided: Vec::new(),
            out: VecDeque::new(),
        }
    }

    /// This node's current Raft leadership. `Some` only while this replica is the home or is becoming the home.
    pub fn leadership(&self) -> Option<O> {
        self.leadership
    }

    /// The replica that this driver runs.
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// The replica, for the calls that produce no output: its limits, counts and checkpoints. Events must go through the driver.
    pub fn replica_mut(&mut self) -> &mut Replica {
        &mut self.replica
    }

    /// Replaces the state with records from disk or from another replica. The log continues after `index`.
    pub fn restore(&mut self, index: Option<u64>, records: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<(), Undecodable> {
        self.replica.restore(index, records)?;
        self.resign();
        self.out.extend(self.subscribers.drain(..).map(|subscriber| ReplicaDriverOutput::Close(subscriber.stream_id)));
        Ok(())
    }

    /// Applies the next committed entry. `entry` is `None` for an internal Raft entry.
    pub fn committed(&mut self, index: u64, entry: Option<&[u8]>, at: Moment) -> Result<(), Undecodable> {
        self.progress = at.now;
        match entry {
            None => self.replica.pass(index),
            Some(entry) => self.replica.committed(index, entry, at.now, &mut self.decided)?,
        }

        self.work(at);
        if !self.early.is_empty() {
            self.let_in_the_early();
            self.work(at);
        }
        Ok(())
    }

    /// Handles a change of the Raft leader, including the re-election of the same node.
    pub fn note_leader(&mut self, leader: KnownLeader<O>, at: Moment) {
        self.leader = leader;
        match leader {
            KnownLeader::Us(leadership) if self.leadership == Some(leadership) => {}
            KnownLeader::Us(leadership) => {
                self.resign();
                if self.me.number != 0 {
                    self.leadership = Some(leadership);
                    self.progress = at.now;
                    self.replica.begin(self.me, at.time, &mut self.decided);
                }
            }
            KnownLeader::Other(_) => self.resign(),
            // Keep the activation while no other leader is known. That is safe even if this node has lost the leadership: all
            // output of the home waits for a commit or a barrier, and neither would succeed.
            KnownLeader::Nobody => {}
        }
        self.work(at);
    }

    /// Handles the log's refusal of a proposal. Later decisions depend on the refused entry, so the activation ends. If this node
    /// still leads, it begins a new one. It waits for the next tick, because the log would refuse an immediate attempt.
    pub fn refused(&mut self, leadership: O, at: Moment) {
        if self.leadership == Some(leadership) {
            self.resign();
            self.work(at);
        }
    }

    /// Resets the time for new entries to the wall clock, if that time has run ahead. The reset begins a new activation. Does
    /// nothing unless this replica is the home.
    pub fn rewind_time(&mut self, at: Moment) {
        if let Some(leadership) = self.leadership.filter(|_| self.replica.serves().is_some() && self.replica.may_rewind(at.time))
        {
            self.resign();
            self.leadership = Some(leadership);
            self.progress = at.now;
            self.replica.activate(self.me, at.time, true, &mut self.decided);
            self.work(at);
        }
    }

    /// Handles the end of the barrier numbered `round`. `passed` is true if a majority confirmed that this replica still leads.
    pub fn barrier_ended(&mut self, round: u64, passed: bool, at: Moment) {
        if self.barrier == Some(round) {
            self.barrier = None;
            self.replica.barrier_ended(passed, &mut self.decided);
            self.work(at);
        }
    }

    /// Switches to a new incarnation of this node.
    pub fn note_me(&mut self, me: Incarnation, at: Moment) {
        if self.me != me {
            self.me = me;
            self.resign();
            self.note_leader(self.leader, at);
        }
    }

    /// Passes meta's state to the replica. `living` lists the live incarnations. `deleted_accounts` lists each deleted account
    /// until all shards have removed it from their rooms.
    pub fn note_meta(&mut self, living: Lives, deleted_accounts: OpenDeletions, at: Moment) {
        self.replica.living(living, &mut self.decided);
        self.replica.note_deleted_accounts(deleted_accounts);
        self.work(at);
    }

    /// Replaces the settings. A higher feature level ends the current activation. That forces a new `Activate` entry, which
    /// upgrades the existing rooms.
    pub fn set(&mut self, settings: HomeSettings, service: Arc<Service>) {
        if settings.feature_level > self.replica.settings.feature_level && self.leadership.is_some() {
            self.resign();
        }
        self.replica.set(settings);
        self.replica.set_clock_gaps(&service.clock_gaps);
        self.service = service;
    }

    /// Handles a message from an edge.
    pub fn hear(&mut self, stream_id: u64, edge: Incarnation, word: ToHome, at: Moment) {
        match word {
            ToHome::Subscribe(subscribe) if self.is_about_to_serve() && !subscribe.away_from_home => {
                self.early.push(Queued { edge, stream_id, message: subscribe });
            }
            ToHome::Subscribe(subscribe) => self.subscribe(edge, &subscribe, stream_id),
            ToHome::Request(request) => {
                if self.subscribers.iter().any(|subscriber| subscriber.stream_id == stream_id && subscriber.at_home) {
                    self.requests.push_back(Queued { edge, stream_id, message: request });
                }
            }
            ToHome::Acknowledge(index) => self.replica.acknowledged(edge.node, index),
            ToHome::Taken(reports) => self.replica.taken(&reports, &mut self.decided),
        }
        self.work(at);
    }

    /// Forgets an edge's stream that has ended or accepts no more messages.
    pub fn left(&mut self, stream_id: u64) {
        self.subscribers.retain(|subscriber| subscriber.stream_id != stream_id);
        self.early.retain(|early| early.stream_id != stream_id);
    }

    /// Runs the timers.
    pub fn tick(&mut self, at: Moment) {
        self.replica.tick(at.now, at.time, &mut self.decided);

        let context = self.context(at);
        if let Some((home, shard)) = self.replica.home_mut() {
            home.expire_questions(shard, &context, &mut self.decided);
            home.follow_teams(shard, &context, &mut self.decided);
            home.end_forbidden_seats(shard, &self.service, &mut self.decided);
            home.trim_histories(shard, &self.service, at.now, &mut self.decided);
            home.expire_files(shard, self.service.uploads.days, &mut self.decided);
            home.rescue_undelivered(shard, &self.service, &mut self.decided);
            // The state store grows before it reuses the space of the old records.
            if !at.disk_full {
                home.pack_lists(shard, at.now, &mut self.decided);
            }
        }

        self.say_positions(at.now);
        if self.is_stuck(at.now) {
            self.resign();
        }

        if self.leadership.is_none() && matches!(self.leader, KnownLeader::Us(_)) {
            self.note_leader(self.leader, at);
        }
        self.work(at);
    }

    /// The monotonic time of the beat for which the home waits, if any. Any event can set it. The caller must tick by then.
    pub fn beat_at(&self) -> Option<u64> {
        self.beat_at
    }

    /// Whether the replica is idle, so that the next tick can be delayed by [`REST`]. Call this after a tick. If an event arrives
    /// during the delay, the caller must tick before passing it in.
    pub fn can_rest(&self) -> bool {
        self.replica.can_rest(REST + TICK) && !self.owes_position()
    }

    /// Whether entries of this activation have been in flight for too long without any commit.
    pub fn is_stuck(&self, now: u64) -> bool {
        let since = self.waits_since.map(|since| since.max(self.progress));
        self.leadership.is_some() && since.is_some_and(|since| now - since > STUCK_MAX)
    }

    /// Ends the activation, after a change of leader or before a new activation. Edges then look for the home, and retry their
    /// unanswered requests.
    fn resign(&mut self) {
        self.leadership = None;
        self.replica.end();

        // Frames and letters have already passed a commit or a barrier, so they are still sent. All other pending outputs are
        // dropped.
        self.decided
            .retain(|output| matches!(output, home::HomeOutput::Frame(_) | home::HomeOutput::Notice(home::Notice::Letter(_))));
        self.barrier = None;
        self.waits_since = None;
        self.requests.clear();
        self.let_in_the_early();
        self.send_away();
    }

    /// Forwards the home's outputs, and decides requests while the log has capacity.
    fn work(&mut self, at: Moment) {
        self.replica.note_disk_full(at.disk_full);
        if self.beat_at.take_if(|beat| *beat <= at.now).is_some() {
            self.replica.beat(&mut self.decided);
        }

        loop {
            self.pass_on(at);
            if !self.replica.has_capacity() || self.requests.is_empty() {
                return;
            }
            self.pass_requests_to_home(at);
        }
    }

    /// The home fills in `rooms_full`.
    fn context(&self, at: Moment) -> Context {
        let clock = self.replica.clock.peek(at.now);
        Context { now: at.time, clock, service: self.service.clone(), rooms_full: false, disk_full: at.disk_full }
    }

    /// Passes queued requests to the home until it reaches its limit of entries in flight.
    fn pass_requests_to_home(&mut self, at: Moment) {
        let context = self.context(at);
        while self.replica.has_capacity()
            && let Some(Queued { edge: from, stream_id, message: request }) = self.requests.pop_front()
        {
            if !self.has_subscriber(stream_id) {
                continue;
            }

            // Skip a presence update if the session's next queued request is a newer presence for the same occupant.
            let mut later = self.requests.iter().map(|later| &later.message);
            if request.may_be_superseded()
                && let Some(next) = later.find(|later| later.session == request.session)
                && next.supersedes(&request)
            {
                self.replica.superseded(from, &request, &mut self.decided);
            } else {
                self.replica.request(from, &request, &context, &mut self.decided);
            }
        }
    }
}
