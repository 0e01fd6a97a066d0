//! How a replica serves the edges of its shard: it takes office when this node leads the log, proposes what the home decides, and
//! sends edges the frames of committed entries.
//!
//! The driver has no clock, no log and no socket. Its owner tells it what happened and what time it is, carries out its outputs,
//! and ticks it every [`TICK`] unless it can rest.

mod attending;
mod requests;

use std::collections::VecDeque;
use std::sync::Arc;

use conclave_muc::archive::{Archived, Revision};
use conclave_muc::{Letter, Service};
use conclave_xmpp::{BareJid, Encoded, StanzaError, Timestamp};

use super::Replica;
use crate::delivery::request::Request;
use crate::edge::Bounce;
use crate::home::{self, HomeSettings, LookingUp, Reading};
use crate::incarnation::Incarnation;
use crate::ledger::Ledger;
use crate::meta::DeletedAccount;
use crate::meta::lives::Lives;
use crate::wire::Undecodable;
use crate::wire::delivery::{Attend, ToEdge, ToHome};
use attending::Subscriber;

/// Milliseconds between two ticks.
pub const TICK: u64 = 100;

/// Milliseconds between two ticks of a replica that rests.
pub const REST: u64 = 10_000;

/// If the log commits nothing for this many milliseconds while entries are in flight, the home begins another office. Edges then
/// repeat their unanswered requests.
const STUCK_MAX: u64 = 6000;

/// Tasks for the node or the simulation that runs the driver, in this order. `O` names one leader's time at the head of the log.
#[derive(Clone, PartialEq, Debug)]
pub enum Output<O> {
    /// Put an entry at the end of the log, if this node still leads as it did.
    Propose {
        /// The leadership in which the entry was decided.
        leadership: O,
        /// The entry.
        entry: Vec<u8>,
    },
    /// Find out whether this node still leads, and say so with the number of this round.
    Barrier(u64),
    /// Say something on an edge's stream. If the stream cannot take it, the edge has left.
    Say {
        /// The stream.
        stream_id: u64,
        /// The word.
        said: ToEdge,
    },
    /// Close an edge's stream, after what was said on it.
    Close(u64),
    /// Send a stanza back to the user who sent it.
    Bounce(Bounce),
    /// Take a letter of a room to its receiver, whose account may belong to any shard.
    Letter(Box<Letter>),
    /// No room of this shard knows a deleted account any more: the account, and the number of its end.
    Cleared(BareJid, u64),
    /// Answer a question from the files of an archive, and say so by [`ReplicaDriver::was_read`].
    Read(Reading),
    /// Find the revisions of a message in the files of an archive, and say so by [`ReplicaDriver::looked_up`].
    LookUp(LookingUp),
}

/// The leader of the log, as this replica knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Leader<O> {
    /// This node.
    Us(O),
    /// Another node.
    Other(u32),
    /// Nobody is known to lead.
    Nobody,
}

/// The moment at which something happens.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// Milliseconds of this node's own clock, which never goes back.
    pub now: u64,
    /// The time of the calendar. It dates entries, paces the talk in rooms, and opens rooms that nobody configures.
    pub time: Timestamp,
    /// Whether the service has all the rooms that it may have.
    pub rooms_full: bool,
    /// Whether the disk of a replica is full.
    pub disk_full: bool,
}

/// A replica, and the edges that attend it.
#[derive(Debug)]
pub struct ReplicaDriver<O> {
    replica: Replica,
    service: Arc<Service>,
    me: Incarnation,
    leader: Leader<O>,
    /// This node's leadership, while its replica is the home or is about to be.
    leadership: Option<O>,
    subscribers: Vec<Subscriber>,
    /// Edges that came before this home serves, each with its first word and its stream. They wait for milliseconds only.
    early: Vec<(Incarnation, Attend, u64)>,
    /// Requests that wait for room in the log, each with the edge and the stream that brought it.
    requests: VecDeque<(Incarnation, u64, Box<Request>)>,
    /// The number of the barrier that is under way.
    barrier: Option<u64>,
    barriers: u64,
    /// When the log last committed an entry.
    progress: u64,
    /// Since when entries are in flight.
    waits_since: Option<u64>,
    decided: Vec<home::Output>,
    out: VecDeque<Output<O>>,
}

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    /// A replica that has read nothing of its log yet.
    pub fn new(me: Incarnation, settings: HomeSettings, service: Arc<Service>, now: u64) -> ReplicaDriver<O> {
        ReplicaDriver {
            replica: Replica::new(settings),
            service,
            me,
            leader: Leader::Nobody,
            leadership: None,
            subscribers: Vec::new(),
            early: Vec::new(),
            requests: VecDeque::new(),
            barrier: None,
            barriers: 0,
            progress: now,
            waits_since: None,
            decided: Vec::new(),
            out: VecDeque::new(),
        }
    }

    /// See [`Replica::count_in`].
    pub fn count_in(&mut self, ledger: Arc<Ledger>) {
        self.replica.count_in(ledger);
    }

    /// The next thing that the owner is to do.
    pub fn next_output(&mut self) -> Option<Output<O>> {
        self.out.pop_front()
    }

    /// This node's leadership, while its replica is the home or is about to be.
    pub fn leadership(&self) -> Option<O> {
        self.leadership
    }

    /// The replica.
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// What the home has refused since the last call.
    pub fn take_refused(&mut self) -> home::Refused {
        self.replica.take_refused()
    }

    /// The records that have changed since the last call, for the state store.
    pub fn changes(&mut self) -> Vec<crate::shard::stored::RecordChange> {
        self.replica.changes()
    }

    /// Replaces the state by records from disk or from another replica. The log goes on from there.
    pub fn restore(&mut self, index: Option<u64>, records: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<(), Undecodable> {
        self.replica.restore(index, records)?;
        self.resign();
        self.out.extend(self.subscribers.drain(..).map(|subscriber| Output::Close(subscriber.stream_id)));
        Ok(())
    }

    /// The changes of archives by all entries since the last call. They come again when the log is read again.
    pub fn take_archived(&mut self) -> Vec<Archived> {
        self.replica.take_archived()
    }

    /// A question to an archive was answered from its files, or they cannot be read.
    pub fn was_read(&mut self, reading: Reading, stanzas: Result<Vec<Encoded>, StanzaError>, at: Moment) {
        self.replica.was_read(reading, stanzas, &mut self.decided);
        self.work(at);
    }

    /// The revisions of a message that the files of its archive have; none if they cannot be read.
    pub fn looked_up(&mut self, asked: &LookingUp, revisions: Vec<Revision>, at: Moment) {
        self.replica.looked_up(asked, revisions, &mut self.decided);
        self.work(at);
    }

    /// The log has committed its next entry; `None` if the entry is the log's own.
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

    /// The log has another leader, or the same node leads it again.
    pub fn note_leader(&mut self, leader: Leader<O>, at: Moment) {
        self.leader = leader;
        match leader {
            Leader::Us(leadership) if self.leadership == Some(leadership) => {}
            Leader::Us(leadership) => {
                self.resign();
                if self.me.number != 0 {
                    (self.leadership, self.progress) = (Some(leadership), at.now);
                    self.replica.begin(self.me, at.time, &mut self.decided);
                }
            }
            Leader::Other(_) => self.resign(),
            // No other leader is known, so the office goes on. If it is over, it does no harm: the home says nothing without the
            // log or a barrier.
            Leader::Nobody => {}
        }
        self.work(at);
    }

    /// The log refuses a proposal. Later decisions count on that entry, so the office is over. If this node still
    /// leads, the next tick begins another office. Trying at once would be refused for the same reason.
    pub fn refused(&mut self, leadership: O, at: Moment) {
        if self.leadership == Some(leadership) {
            self.resign();
            self.work(at);
        }
    }

    /// Takes the time of the shard back to the present, if this is its home and the time is ahead.
    pub fn rewind_time(&mut self, at: Moment) {
        if let Some(leadership) = self.leadership.filter(|_| self.replica.serves().is_some() && self.replica.may_rewind(at.time))
        {
            self.resign();
            (self.leadership, self.progress) = (Some(leadership), at.now);
            self.replica.activate(self.me, at.time, true, &mut self.decided);
            self.work(at);
        }
    }

    /// A barrier has passed or failed.
    pub fn barrier_ended(&mut self, round: u64, passed: bool, at: Moment) {
        if self.barrier == Some(round) {
            self.barrier = None;
            self.replica.barrier_ended(passed, &mut self.decided);
            self.work(at);
        }
    }

    /// This node is another incarnation from now on.
    pub fn note_me(&mut self, me: Incarnation, at: Moment) {
        if self.me != me {
            self.me = me;
            self.resign();
            self.note_leader(self.leader, at);
        }
    }

    /// Meta says which incarnations live, and which deleted accounts rooms may still know.
    pub fn note_meta(&mut self, living: Lives, deleted_accounts: Vec<DeletedAccount>, at: Moment) {
        self.replica.living(living, &mut self.decided);
        self.replica.note_deleted_accounts(deleted_accounts);
        self.work(at);
    }

    /// Uses these settings from now on. What a higher feature level brings to rooms that are there begins with an office, so the home
    /// begins another one.
    pub fn set(&mut self, settings: HomeSettings, service: Arc<Service>) {
        if settings.feature_level > self.replica.feature_level() && self.leadership.is_some() {
            self.resign();
        }
        self.replica.set(settings);
        self.service = service;
    }

    /// Takes a word of an edge, from one of its streams.
    pub fn hear(&mut self, stream_id: u64, edge: Incarnation, word: ToHome, at: Moment) {
        match word {
            ToHome::Attend(attend) if self.is_about_to_serve() && !attend.away_from_home => {
                self.early.push((edge, attend, stream_id));
            }
            ToHome::Attend(attend) => self.attend(edge, &attend, stream_id),
            ToHome::Request(request) => {
                if self.subscribers.iter().any(|subscriber| subscriber.stream_id == stream_id && subscriber.at_home) {
                    self.requests.push_back((edge, stream_id, request));
                }
            }
            ToHome::Acknowledge(index) => self.replica.acknowledged(edge.node, index),
        }
        self.work(at);
    }

    /// The stream of an edge has ended, or does not take any more words.
    pub fn left(&mut self, stream_id: u64) {
        self.subscribers.retain(|subscriber| subscriber.stream_id != stream_id);
        self.early.retain(|(_, _, early)| *early != stream_id);
    }

    /// Time passes.
    pub fn tick(&mut self, at: Moment) {
        self.replica.tick(at.now, at.time, &mut self.decided);
        self.replica.trim_histories(&self.service, at.now, &mut self.decided);
        self.say_positions();
        if self.is_stuck(at.now) {
            self.resign();
        }
        if self.leadership.is_none() && matches!(self.leader, Leader::Us(_)) {
            self.note_leader(self.leader, at);
        }
        self.work(at);
    }

    /// After a tick: whether the next one can wait for [`REST`]. If something happens earlier, the owner ticks the driver first.
    pub fn can_rest(&self) -> bool {
        self.replica.can_rest(REST + TICK)
    }

    /// Whether the log has committed nothing of this office for too long.
    pub fn is_stuck(&self, now: u64) -> bool {
        let since = self.waits_since.map(|since| since.max(self.progress));
        self.leadership.is_some() && since.is_some_and(|since| now - since > STUCK_MAX)
    }

    /// Ends the office: this node is no longer the home, or begins another office. Edges look for the home, and repeat their
    /// unanswered requests.
    fn resign(&mut self) {
        self.leadership = None;
        self.replica.end();
        // Frames are committed, so they still go out, and letters with them. The next office does nothing else that the former one
        // wanted.
        self.decided.retain(|output| matches!(output, home::Output::Frame(_) | home::Output::Letter(_)));
        (self.barrier, self.waits_since) = (None, None);
        self.requests.clear();
        self.let_in_the_early();
        self.send_away();
    }

    /// Passes on the home's outputs, and decides requests while there is room in the log.
    fn work(&mut self, at: Moment) {
        loop {
            self.pass_on(at.now);
            if !self.replica.has_room() || self.requests.is_empty() {
                return;
            }
            self.pass_requests_to_home(at);
        }
    }

    fn pass_on(&mut self, now: u64) {
        if self.leadership.is_some() && !self.replica.is_home() {
            // Another home has begun its office.
            self.resign();
        }
        let mut decided = std::mem::take(&mut self.decided);
        for output in decided.drain(..) {
            match (output, self.leadership) {
                (home::Output::Propose(entry), Some(leadership)) => self.out.push_back(Output::Propose { leadership, entry }),
                (home::Output::Barrier, Some(_)) => {
                    self.barriers += 1;
                    self.barrier = Some(self.barriers);
                    self.out.push_back(Output::Barrier(self.barriers));
                }
                (home::Output::Propose(_) | home::Output::Barrier, None) => {}
                (home::Output::Frame(frame), _) => self.send(&frame),
                (home::Output::Bounce(bounce), _) => self.out.push_back(Output::Bounce(bounce)),
                (home::Output::Letter(letter), _) => self.out.push_back(Output::Letter(letter)),
                (home::Output::Cleared(account, number), _) => self.out.push_back(Output::Cleared(account, number)),
                (home::Output::LookUp(asked), _) => self.out.push_back(Output::LookUp(asked)),
                (home::Output::Read(reading), _) => self.out.push_back(Output::Read(reading)),
            }
        }
        self.decided = decided;
        self.waits_since = (self.replica.in_flight() > 0).then(|| self.waits_since.unwrap_or(now));
    }
}
