//! Connects an edge to the home of its shard: finds the home, subscribes, and retries unanswered requests. While there is no
//! home, the edge gets frames from other replicas.
//!
//! The driver has no clock and no socket. Its caller passes in events and the time, executes its outputs, and wakes it at its
//! deadline.

use std::collections::VecDeque;

use conclave_meta::Incarnation;

use crate::delivery::answer::HomeReply;
use crate::delivery::request::Request;
use crate::edge::{self, Bounce, Edge, Hole, Sessions};
use crate::planted::{self, Bug};
use crate::wire::delivery::{Subscribe, ToEdge, ToHome};

/// The base delay between two attempts to find the home, in milliseconds. It doubles with each failure.
const PAUSE: u64 = 25;

/// The maximum delay between two attempts to find the home, in milliseconds.
const PAUSE_MAX: u64 = 200;

/// The timeout for a replica's first message on a stream, in milliseconds. It is long because a new home replies only after its
/// first commit, and a busy home replies late. It stays below the edge's request timeout of 4.5 s.
///
/// Opening the stream has a separate, shorter timeout, which the driver's caller enforces.
const ANSWER_MAX: u64 = 4000;

/// How long the edge waits for a replica to supply missed frames that are not in the home's ring, in milliseconds.
const PULL_MAX: u64 = 300;

/// After this many milliseconds without a home, the edge takes frames from any replica.
const AWAY_AFTER: u64 = 1500;

/// How long the edge takes frames from one replica while the home is unreachable, in milliseconds. It then switches to the next
/// replica. Any replica, even the local one, may be cut off from its group, and would then just look idle.
const AWAY_MAX: u64 = 1500;

/// Inexact deadlines are rounded up to a multiple of this value, in milliseconds. A node's edges then wake together.
const GRID: u64 = 250;

/// Actions for the node or the simulation, which must execute them in the order in which the driver emits them.
#[derive(Clone, PartialEq, Debug)]
pub enum EdgeDriverOutput {
    /// Open a stream to the replica on a node, and subscribe.
    Open {
        /// The driver's id for the stream.
        link: u64,
        /// The node to open the stream to.
        node: u32,
        /// The first message on the stream.
        subscribe: Subscribe,
    },
    /// Send a message on a stream.
    Say {
        /// The id of the stream to send on.
        link: u64,
        /// The message for the replica.
        word: ToHome,
    },
    /// Close the stream with the given id.
    Close(u64),
    /// Tell a session the outcome of its request.
    Answered {
        /// The session's id.
        session: u64,
        /// The sequence number of the answered request.
        number: u64,
        /// The outcome of the request; `None` if it is unknown.
        verdict: Option<HomeReply>,
    },
    /// Send a stanza back to the user who sent it.
    Bounce(Bounce),
    /// The edge is now subscribed to the home on the given node. `None` means that the edge has lost the home.
    Home(Option<u32>),
    /// Report in the node's log output that the edge has missed frames. The driver subscribes again to get them.
    Hole(Hole),
    /// The edge has missed frames and cannot get them any more. So it may not know that a local session was replaced. The caller
    /// must rebind every local session whose account is in this shard.
    Missed,
}

/// A home that has announced itself. Epochs order the homes of a shard; Raft's terms do not, because two leaders may share one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NewHome {
    /// The home's node.
    pub node: u32,
    /// The home's epoch.
    pub epoch: u64,
}

/// A stream that this edge has opened.
#[derive(Clone, Copy, Debug)]
struct Link {
    id: u64,
    node: u32,
    since: u64,
    /// Whether the replica has sent any message yet.
    answers: bool,
}

/// The edge of a shard, and its streams to the replicas.
#[derive(Debug)]
pub struct EdgeDriver<S: Sessions> {
    /// The sessions that this edge sends to.
    pub sessions: S,
    shard: u16,
    me: Incarnation,
    /// Every incarnation number that this node has had since its process started.
    lives: Vec<u32>,
    edge: Edge<S::Handle>,
    /// The stream to the home, or to a node that may be the home.
    home: Option<Link>,
    /// A fallback stream to any replica, which supplies frames while no home is reachable.
    away: Option<Link>,
    links: u64,
    /// The node that a replica last reported as the leader. The edge looks for the home there first.
    hint: Option<u32>,
    /// The shard's Raft leader, if this node has a replica that knows it.
    leader: Option<u32>,
    /// The highest epoch of a home that has accepted this edge, or has announced itself.
    newest_epoch: u64,
    /// The number of consecutive failed attempts to find the home.
    failed: u32,
    retry_at: u64,
    without_home_since: u64,
    /// Whether the edge needs frames that are not in the home's ring. Another replica may still have them.
    lacks: bool,
    /// How many other replicas were asked for missed frames that are not in the home's ring.
    asked_others: usize,
    /// A round-robin counter. It selects the replica that the edge asks for frames while no home is reachable.
    away_next: usize,
    /// While no home is reachable: the earliest time at which the edge asks the next replica for frames.
    away_at: u64,
    decided: Vec<edge::EdgeOutput>,
    out: VecDeque<EdgeDriverOutput>,
}

impl<S: Sessions> EdgeDriver<S> {
    /// Creates the driver for one shard. All times are milliseconds of one monotonic clock.
    pub fn new(shard: u16, me: Incarnation, sessions: S, now: u64) -> EdgeDriver<S> {
        EdgeDriver {
            sessions,
            shard,
            me,
            lives: if me.number == 0 { Vec::new() } else { vec![me.number] },
            edge: Edge::new(me.node),
            home: None,
            away: None,
            links: 0,
            hint: None,
            leader: None,
            newest_epoch: 0,
            failed: 0,
            retry_at: now,
            without_home_since: now,
            lacks: false,
            asked_others: 0,
            away_next: 0,
            away_at: 0,
            decided: Vec::new(),
            out: VecDeque::new(),
        }
    }

    /// The next output for the caller to execute.
    pub fn next_output(&mut self) -> Option<EdgeDriverOutput> {
        self.out.pop_front()
    }

    /// When the caller must call `wake` next; `None` if nothing is due.
    pub fn deadline(&self) -> Option<u64> {
        let finds_home = (self.home.is_none() && self.me.number != 0).then_some(if self.lacks { 0 } else { self.retry_at });
        let unanswered = [self.home, self.away].into_iter().flatten().filter(|link| !link.answers);
        let coarse = [self.edge.patience_ends_at(), self.next_away_at()].into_iter().flatten();
        finds_home
            .into_iter()
            .chain(unanswered.map(|link| link.since + ANSWER_MAX))
            .chain(self.edge.next_report_at())
            .chain(self.edge.next_release_at())
            .chain(coarse.map(|at| at.next_multiple_of(GRID)))
            .min()
    }

    /// Whether the edge is subscribed to the home.
    pub fn is_subscribed(&self) -> bool {
        self.edge.is_subscribed()
    }

    /// How many requests have no answer.
    pub fn unanswered(&self) -> usize {
        self.edge.unanswered()
    }

    /// The current incarnation of the edge's node.
    pub fn me(&self) -> Incarnation {
        self.me
    }

    /// Notifies all occupants that the service is shutting down.
    pub fn service_ends(&mut self) {
        self.release();
        self.edge.service_ends(&self.sessions);
    }

    /// Queues a request of a session.
    pub fn ask(&mut self, request: Request, now: u64) {
        if !self.edge.refuses_line(&request, now, &self.sessions, &mut self.decided) {
            self.edge.report_before(&request, &self.sessions, &mut self.decided);
            self.edge.ask(request, now, &mut self.decided);
        }
        self.pass_on();
    }

    /// Queues a signal, and sends it at the monotonic time `beat`, or earlier with another request.
    pub fn hold(&mut self, request: Request, beat: u64, now: u64) {
        self.edge.hold(request, beat, now);
    }

    /// Sends the held signals before their beat.
    pub fn release(&mut self) {
        self.edge.release(&mut self.decided);
        self.pass_on();
    }

    /// Drops all requests of a session that has moved to another node.
    pub fn let_go(&mut self, session: u64) {
        self.edge.let_go(session, &mut self.decided);
        self.pass_on();
    }

    /// The log index up to which the edge has delivered all stanzas; `None` before the first subscription, and while the edge is
    /// astray.
    pub fn position(&self) -> Option<u64> {
        self.edge.have().filter(|_| !self.edge.is_astray())
    }

    /// Handles a message from a replica.
    pub fn hear(&mut self, link: u64, said: ToEdge, now: u64) {
        self.edge.report_taken(now, &self.sessions, &mut self.decided);
        for open in [&mut self.home, &mut self.away].into_iter().flatten().filter(|open| open.id == link) {
            open.answers = true;
        }
        if self.home.is_some_and(|home| home.id == link) {
            self.hear_home(said, now);
        } else if self.away.is_some_and(|away| away.id == link) {
            self.hear_away(said, now);
        }
        self.pass_on();
    }

    /// Handles a stream that has ended or could not be opened.
    pub fn ended(&mut self, link: u64, now: u64) {
        if planted::is(Bug::HomeClungTo) && self.edge.is_subscribed() {
            return;
        }

        if self.home.is_some_and(|home| home.id == link) {
            self.home = None;
            self.lose_home(None, now);
        } else if self.away.is_some_and(|away| away.id == link) {
            self.away = None;
            self.away_at = now + GRID;
        }
        self.pass_on();
    }

    /// Subscribes again if this node has a new incarnation. The node's sessions are kept.
    pub fn note_me(&mut self, me: Incarnation, now: u64) {
        if self.me != me {
            self.me = me;
            self.lives.push(me.number);
            self.lose_home(None, now);
            self.pass_on();
        }
    }

    /// Records the leader that the local replica reports; `None` if it knows of no leader.
    pub fn note_leader(&mut self, leader: Option<u32>, now: u64) {
        self.leader = leader;
        if let Some(leader) = leader {
            self.turn_to(leader, now);
        }
    }

    /// Handles a home's announcement. One that arrives late must not take the edge away from a newer home.
    pub fn note_home(&mut self, home: NewHome, now: u64) {
        if home.epoch > self.newest_epoch {
            self.newest_epoch = home.epoch;
            self.turn_to(home.node, now);
        }
    }

    /// Does the work that is due at the deadline. `replicas` are the nodes that have a replica of the shard.
    pub fn wake(&mut self, replicas: &[u32], now: u64) {
        self.edge.report_taken(now, &self.sessions, &mut self.decided);
        self.edge.tick(now, &self.sessions, &mut self.decided);
        if self.edge.next_release_at().is_some_and(|at| now >= at) {
            self.release();
        }

        let is_mute = |link: &Link| !link.answers && now >= link.since + ANSWER_MAX;
        if self.home.as_ref().is_some_and(is_mute) {
            self.lose_home(None, now);
        }
        if self.away.as_ref().is_some_and(is_mute) {
            self.leave_away(now);
        }

        if std::mem::take(&mut self.lacks) {
            self.ask_others(replicas, now);
        }
        if self.home.is_none() && self.me.number != 0 && now >= self.retry_at {
            self.find_home(replicas, now);
        }

        if self.next_away_at().is_some_and(|at| now >= at) {
            self.try_next_replica(replicas, now);
        }
        self.pass_on();
    }

    /// Leaves any other node at once, to subscribe at `node`.
    fn turn_to(&mut self, node: u32, now: u64) {
        self.hint = Some(node);
        if self.home.is_none_or(|home| home.node != node) {
            self.lose_home(Some(node), now);
            self.failed = 0;
            self.retry_at = now;
            self.pass_on();
        }
    }

    fn hear_home(&mut self, said: ToEdge, now: u64) {
        match said {
            ToEdge::Frame { previous, frame } => {
                let delivered = self.edge.deliver(previous, &frame.encoded, &self.sessions, &mut self.decided);
                if let Err(hole) = delivered {
                    self.out.push_back(EdgeDriverOutput::Hole(hole));
                    self.lose_home(self.home.map(|home| home.node), now);
                }
            }
            ToEdge::Joined { epoch, from, reset } => {
                self.newest_epoch = self.newest_epoch.max(epoch.unwrap_or(0));
                self.edge.subscribed(epoch, from, reset, self.me.number, &mut self.decided);
                if reset {
                    self.out.push_back(EdgeDriverOutput::Missed);
                }
                self.failed = 0;
                self.asked_others = 0;
                self.leave_away(now);
                self.out.push_back(EdgeDriverOutput::Home(self.home.map(|home| home.node)));
            }
            ToEdge::NotHome { home } => self.lose_home(home, now),
            ToEdge::Position(index) => self.edge.nothing_until(index, &mut self.decided),
            ToEdge::Missing => {
                self.lose_home(self.home.map(|home| home.node), now);
                self.lacks = true;
            }
        }
    }

    /// Handles a message from a replica that is not the home. Such a replica only supplies frames. If the home later resends
    /// those frames, the edge recognises the duplicates by their index.
    fn hear_away(&mut self, said: ToEdge, now: u64) {
        match said {
            ToEdge::Frame { previous, frame } => {
                let delivered = self.edge.deliver(previous, &frame.encoded, &self.sessions, &mut self.decided);
                if delivered.is_err() {
                    self.leave_away(now);
                }
            }
            ToEdge::Joined { reset: false, .. } => {}
            // This replica cannot supply the frames, so close its stream. Only the home may declare frames permanently lost.
            ToEdge::Joined { .. } | ToEdge::NotHome { .. } | ToEdge::Missing => self.leave_away(now),
            ToEdge::Position(index) => self.edge.nothing_until(index, &mut self.decided),
        }
    }

    /// Closes the stream to the home, for example when it no longer leads, and schedules a new subscription. `hint` is the node
    /// that is probably the home now, if known.
    fn lose_home(&mut self, hint: Option<u32>, now: u64) {
        if self.edge.is_subscribed() {
            self.edge.unsubscribed(&self.sessions, &mut self.decided);
            self.out.push_back(EdgeDriverOutput::Home(None));
            self.without_home_since = now;
            self.failed = 0;
        }

        self.out.extend(self.home.take().map(|home| EdgeDriverOutput::Close(home.id)));
        self.hint = hint;

        let pause = PAUSE.saturating_mul(2_u64.saturating_pow(self.failed.min(8))).min(PAUSE_MAX);
        self.retry_at = now + if self.failed == 0 { 0 } else { pause };
        self.failed = self.failed.saturating_add(1);
    }

    fn leave_away(&mut self, now: u64) {
        self.away_at = now + GRID;
        self.out.extend(self.away.take().map(|away| EdgeDriverOutput::Close(away.id)));
    }

    fn find_home(&mut self, replicas: &[u32], now: u64) {
        match self.hint.take().or_else(|| self.leader_here()).or_else(|| self.any_of(replicas)) {
            Some(node) => self.home = Some(self.subscribe(node, false, replicas, now)),
            None => self.lose_home(None, now),
        }
    }

    /// The leader according to the local replica. A remote leader may have crashed, so it is ignored after three failed attempts
    /// to find the home.
    fn leader_here(&self) -> Option<u32> {
        self.leader.filter(|leader| *leader == self.me.node || self.failed < 3)
    }

    /// Picks a replica round-robin. A replica that is not the home may redirect the edge to the home.
    fn any_of(&self, replicas: &[u32]) -> Option<u32> {
        replicas.get((self.failed as usize).checked_rem(replicas.len())?).copied()
    }

    /// Asks the next replica for missed frames that the home's ring lacks, for example after a snapshot was loaded. If no replica
    /// is left to ask, the edge tells the home to continue without those frames.
    fn ask_others(&mut self, replicas: &[u32], now: u64) {
        self.leave_away(now);
        let other = replicas.iter().copied().filter(|node| Some(*node) != self.hint).nth(self.asked_others);
        self.away = other.map(|node| self.subscribe(node, true, replicas, now));
        self.asked_others += 1;
        self.retry_at = now + if self.away.is_some() { PULL_MAX } else { 0 };
    }

    /// When to ask the next replica for frames; `None` if that is not planned. The edge does this only while it cannot reach the
    /// home.
    fn next_away_at(&self) -> Option<u64> {
        let alone = !self.edge.is_subscribed() && self.edge.have().is_some() && self.me.number != 0;
        alone.then(|| self.away_at.max(self.without_home_since + AWAY_AFTER))
    }

    fn try_next_replica(&mut self, replicas: &[u32], now: u64) {
        self.leave_away(now);
        self.away_next += 1;
        self.away_at = now + AWAY_MAX;
        let next = self.away_next.checked_rem(replicas.len()).and_then(|at| replicas.get(at));
        self.away = next.map(|node| self.subscribe(*node, true, replicas, now));
    }

    fn subscribe(&mut self, node: u32, away_from_home: bool, replicas: &[u32], now: u64) -> Link {
        self.links += 1;
        let link = Link { id: self.links, node, since: now, answers: false };
        let subscribe = Subscribe {
            shard: self.shard,
            incarnation: self.me.number,
            lives: self.lives.clone(),
            after: self.edge.have(),
            away_from_home,
            asked_others: self.asked_others >= replicas.len(),
            astray: self.edge.is_astray(),
        };

        self.out.push_back(EdgeDriverOutput::Open { link: link.id, node, subscribe });
        link
    }

    /// Translates the edge's outputs into the driver's. Messages to the home are dropped while the edge is not subscribed. That
    /// is safe: a new subscription names the edge's last frame, and the edge then retries its unanswered requests.
    fn pass_on(&mut self) {
        let home = self.home.filter(|_| self.edge.is_subscribed()).map(|home| home.id);
        let say = |word| home.map(|link| EdgeDriverOutput::Say { link, word });
        self.out.extend(self.decided.drain(..).filter_map(|said| match said {
            edge::EdgeOutput::Ask(request) => say(ToHome::Request(Box::new(request))),
            edge::EdgeOutput::Acknowledge(index) => say(ToHome::Acknowledge(index)),
            edge::EdgeOutput::Taken(reports) => say(ToHome::Taken(reports)),
            edge::EdgeOutput::Answered { session, number, verdict } => {
                Some(EdgeDriverOutput::Answered { session, number, verdict })
            }
            edge::EdgeOutput::Bounce(bounce) => Some(EdgeDriverOutput::Bounce(bounce)),
        }));
    }
}
