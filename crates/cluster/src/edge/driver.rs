//! How an edge reaches the home of its shard: it finds the home, attends it, and repeats unanswered requests. While there is no
//! home, it takes frames from other replicas.
//!
//! The driver has no clock and no socket. Its owner tells it what happened and what time it is, carries out its outputs, and
//! wakes it at its deadline.

use std::collections::VecDeque;

use crate::delivery::answer::Verdict;
use crate::delivery::request::Request;
use crate::edge::{self, Bounce, Edge, Hole, Sessions};
use crate::incarnation::Incarnation;
use crate::planted::{self, Bug};
use crate::wire::delivery::{Attend, ToEdge, ToHome};

/// Milliseconds between two tries to find the home. The pause doubles with each failure.
const PAUSE: u64 = 25;

/// The longest of these pauses, in milliseconds.
const PAUSE_MAX: u64 = 200;

/// Milliseconds in which a replica must say its first word. A new home answers only when its first entry is committed, and a busy
/// home answers late. After 4.5 s the edge answers its sessions itself. If a node does not even accept the stream, the driver's
/// owner gives it up earlier.
const ANSWER_MAX: u64 = 4000;

/// Milliseconds in which another replica must hand over the frames that the home lacks.
const PULL_MAX: u64 = 300;

/// After this many milliseconds without a home, the edge takes frames from any replica.
const AWAY_AFTER: u64 = 1500;

/// After this many milliseconds the edge tries the next replica. A replica that is cut off looks like one without news, and the
/// fault that cuts off the home may cut off this node's own replica, too.
const AWAY_MAX: u64 = 1500;

/// Deadlines that need not be exact are rounded up to a multiple of this many milliseconds, so that the edges of a node wake
/// together.
const GRID: u64 = 250;

/// Tasks for the node or the simulation that runs the driver, in this order.
#[derive(Clone, PartialEq, Debug)]
pub enum Output {
    /// Open a stream to the replica of a node, with this as its first word.
    Open {
        /// The driver's name for the stream.
        link: u64,
        /// The node.
        node: u32,
        /// The first word.
        attend: Attend,
    },
    /// Say something on a stream.
    Say {
        /// The stream.
        link: u64,
        /// The word.
        word: ToHome,
    },
    /// Close a stream.
    Close(u64),
    /// Tell a session the outcome of its request.
    Answered {
        /// The session's id.
        session: u64,
        /// The request's number.
        number: u64,
        /// The outcome; `None` if it is unknown.
        verdict: Option<Verdict>,
    },
    /// Send a stanza back to the user who sent it.
    Bounce(Bounce),
    /// The edge attends this node as the home, or attends none any more.
    Home(Option<u32>),
    /// Frames are missing, and the edge attends again to get them. This is worth a line in the log.
    Hole(Hole),
    /// Frames are lost for good. Bind the sessions of the shard's accounts again: a lost frame may have said that one of them was
    /// replaced.
    Missed,
}

/// A stream that this edge has opened.
#[derive(Clone, Copy, Debug)]
struct Link {
    id: u64,
    node: u32,
    since: u64,
    /// Whether the replica has said anything.
    answers: bool,
}

/// The edge of a shard, and its way to the home.
#[derive(Debug)]
pub struct EdgeDriver<S: Sessions> {
    /// The sessions that this edge sends to.
    pub sessions: S,
    shard: u16,
    me: Incarnation,
    /// The numbers of all incarnations that this process has been.
    lives: Vec<u32>,
    edge: Edge<S::Handle>,
    /// The home, or the node that is asked whether it is the home.
    home: Option<Link>,
    /// Another replica, while no home is in reach.
    away: Option<Link>,
    links: u64,
    /// The node that was last named as the home.
    hint: Option<u32>,
    /// The leader of the shard's log, if this node has a replica that knows.
    leader: Option<u32>,
    /// How many tries to find the home have failed in a row.
    failed: u32,
    retry_at: u64,
    without_home_since: u64,
    /// Whether the home lacks frames that another replica may have.
    lacks: bool,
    /// How many replicas were asked for these frames.
    asked_others: usize,
    /// Counts the replicas that were tried while there was no home.
    away_next: usize,
    /// When the next of them is tried, at the earliest.
    away_at: u64,
    decided: Vec<edge::Output>,
    out: VecDeque<Output>,
}

impl<S: Sessions> EdgeDriver<S> {
    /// The edge of a shard on a node. Times are milliseconds of one clock that never goes back.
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

    /// The next thing that the owner is to do.
    pub fn next_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    /// When the driver is to be woken, if nothing happens before.
    pub fn deadline(&self) -> Option<u64> {
        let finds_home = (self.home.is_none() && self.me.number != 0).then_some(if self.lacks { 0 } else { self.retry_at });
        let unanswered = [self.home, self.away].into_iter().flatten().filter(|link| !link.answers);
        let coarse = [self.edge.patience_ends_at(), self.next_away_at()].into_iter().flatten();
        finds_home
            .into_iter()
            .chain(unanswered.map(|link| link.since + ANSWER_MAX))
            .chain(coarse.map(|at| at.next_multiple_of(GRID)))
            .min()
    }

    /// Whether the edge attends the home.
    pub fn attends(&self) -> bool {
        self.edge.attends()
    }

    /// How many requests have no answer.
    pub fn unanswered(&self) -> usize {
        self.edge.unanswered()
    }

    /// The incarnation that this edge is now.
    pub fn me(&self) -> Incarnation {
        self.me
    }

    /// Tells all occupants that the service ends.
    pub fn service_ends(&mut self) {
        self.edge.service_ends(&self.sessions);
    }

    /// Takes a request of a session.
    pub fn ask(&mut self, request: Request, now: u64) {
        self.edge.ask(request, now, &mut self.decided);
        self.pass_on();
    }

    /// Drops all requests of a session that has gone to another node.
    pub fn let_go(&mut self, session: u64) {
        self.edge.let_go(session, &mut self.decided);
        self.pass_on();
    }

    /// The sessions have the stanzas of all entries up to this index; `None` while that is not so for any.
    pub fn position(&self) -> Option<u64> {
        self.edge.have().filter(|_| !self.edge.is_astray())
    }

    /// Takes a word of a replica.
    pub fn hear(&mut self, link: u64, said: ToEdge, now: u64) {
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

    /// A stream has ended, or could not be opened.
    pub fn ended(&mut self, link: u64, now: u64) {
        if planted::is(Bug::HomeClungTo) && self.edge.attends() {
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

    /// This node is another incarnation from now on. Its sessions go with it.
    pub fn note_me(&mut self, me: Incarnation, now: u64) {
        if self.me != me {
            self.me = me;
            self.lives.push(me.number);
            self.lose_home(None, now);
            self.pass_on();
        }
    }

    /// The replica on this node knows another leader, or none.
    pub fn note_leader(&mut self, leader: Option<u32>, now: u64) {
        self.leader = leader;
        if leader.is_none() {
            return;
        }
        self.hint = leader;
        if self.home.map(|home| home.node) != leader {
            self.lose_home(leader, now);
            (self.failed, self.retry_at) = (0, now);
            self.pass_on();
        }
    }

    /// The deadline has come. `replicas` are the nodes that have a replica of the shard.
    pub fn wake(&mut self, replicas: &[u32], now: u64) {
        self.edge.tick(now, &self.sessions, &mut self.decided);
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

    fn hear_home(&mut self, said: ToEdge, now: u64) {
        match said {
            ToEdge::Frame { previous, frame } => {
                let delivered = self.edge.deliver(previous, &frame.encoded, &self.sessions, &mut self.decided);
                if let Err(hole) = delivered {
                    self.out.push_back(Output::Hole(hole));
                    self.lose_home(self.home.map(|home| home.node), now);
                }
            }
            ToEdge::Joined { epoch, from, reset } => {
                self.edge.joined(epoch, from, reset, self.me.number, &mut self.decided);
                if reset {
                    self.out.push_back(Output::Missed);
                }
                (self.failed, self.asked_others) = (0, 0);
                self.leave_away(now);
                self.out.push_back(Output::Home(self.home.map(|home| home.node)));
            }
            ToEdge::NotHome { home } => self.lose_home(home, now),
            ToEdge::Position(index) => self.edge.nothing_until(index, &mut self.decided),
            ToEdge::Missing => {
                self.lose_home(self.home.map(|home| home.node), now);
                self.lacks = true;
            }
        }
    }

    /// Only frames count here. If the home sends them again, the edge recognises them by their index.
    fn hear_away(&mut self, said: ToEdge, now: u64) {
        match said {
            ToEdge::Frame { previous, frame } => {
                let delivered = self.edge.deliver(previous, &frame.encoded, &self.sessions, &mut self.decided);
                if delivered.is_err() {
                    self.leave_away(now);
                }
            }
            ToEdge::Joined { reset: false, .. } => {}
            // Only the home can tell an edge that frames are lost for good.
            ToEdge::Joined { .. } | ToEdge::NotHome { .. } | ToEdge::Missing => self.leave_away(now),
            ToEdge::Position(index) => self.edge.nothing_until(index, &mut self.decided),
        }
    }

    /// The home is out of reach, or another node is the home; `hint` may name it.
    fn lose_home(&mut self, hint: Option<u32>, now: u64) {
        if self.edge.attends() {
            self.edge.left(&self.sessions, &mut self.decided);
            self.out.push_back(Output::Home(None));
            (self.without_home_since, self.failed) = (now, 0);
        }
        self.out.extend(self.home.take().map(|home| Output::Close(home.id)));
        self.hint = hint;
        let pause = PAUSE.saturating_mul(2_u64.saturating_pow(self.failed.min(8))).min(PAUSE_MAX);
        self.retry_at = now + if self.failed == 0 { 0 } else { pause };
        self.failed = self.failed.saturating_add(1);
    }

    fn leave_away(&mut self, now: u64) {
        self.away_at = now + GRID;
        self.out.extend(self.away.take().map(|away| Output::Close(away.id)));
    }

    fn find_home(&mut self, replicas: &[u32], now: u64) {
        match self.hint.take().or_else(|| self.leader_here()).or_else(|| self.any_of(replicas)) {
            Some(node) => self.home = Some(self.attend(node, false, replicas, now)),
            None => self.lose_home(None, now),
        }
    }

    /// The leader that the replica on this node knows. If that is another node, the edge does not try it after three failures: it
    /// may have died.
    fn leader_here(&self) -> Option<u32> {
        self.leader.filter(|leader| *leader == self.me.node || self.failed < 3)
    }

    /// Each replica in turn. A replica that is not the home may know the home.
    fn any_of(&self, replicas: &[u32]) -> Option<u32> {
        replicas.get((self.failed as usize).checked_rem(replicas.len())?).copied()
    }

    /// A home that has begun from a snapshot lacks the frames before it. The edge asks each other replica for them, and then
    /// tells the home to go on without them.
    fn ask_others(&mut self, replicas: &[u32], now: u64) {
        self.leave_away(now);
        let other = replicas.iter().copied().filter(|node| Some(*node) != self.hint).nth(self.asked_others);
        self.away = other.map(|node| self.attend(node, true, replicas, now));
        self.asked_others += 1;
        self.retry_at = now + if self.away.is_some() { PULL_MAX } else { 0 };
    }

    /// When the edge is to take frames from the next replica, if it finds no home before.
    fn next_away_at(&self) -> Option<u64> {
        let alone = !self.edge.attends() && self.edge.have().is_some() && self.me.number != 0;
        alone.then(|| self.away_at.max(self.without_home_since + AWAY_AFTER))
    }

    fn try_next_replica(&mut self, replicas: &[u32], now: u64) {
        self.leave_away(now);
        self.away_next += 1;
        self.away_at = now + AWAY_MAX;
        let next = self.away_next.checked_rem(replicas.len()).and_then(|at| replicas.get(at));
        self.away = next.map(|node| self.attend(*node, true, replicas, now));
    }

    fn attend(&mut self, node: u32, away_from_home: bool, replicas: &[u32], now: u64) -> Link {
        self.links += 1;
        let link = Link { id: self.links, node, since: now, answers: false };
        let attend = Attend {
            shard: self.shard,
            incarnation: self.me.number,
            lives: self.lives.clone(),
            after: self.edge.have(),
            away_from_home,
            asked_others: self.asked_others >= replicas.len(),
            astray: self.edge.is_astray(),
        };
        self.out.push_back(Output::Open { link: link.id, node, attend });
        link
    }

    /// Carries out the edge's outputs. Words to the home are dropped while the edge does not attend it. When the edge attends, it
    /// repeats its unanswered requests, and its first word says which frames it has.
    fn pass_on(&mut self) {
        let home = self.home.filter(|_| self.edge.attends()).map(|home| home.id);
        let say = |word| home.map(|link| Output::Say { link, word });
        self.out.extend(self.decided.drain(..).filter_map(|said| match said {
            edge::Output::Ask(request) => say(ToHome::Request(Box::new(request))),
            edge::Output::Acknowledge(index) => say(ToHome::Acknowledge(index)),
            edge::Output::Answered { session, number, verdict } => Some(Output::Answered { session, number, verdict }),
            edge::Output::Bounce(bounce) => Some(Output::Bounce(bounce)),
        }));
    }
}
