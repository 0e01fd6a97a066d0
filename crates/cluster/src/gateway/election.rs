//! Which node is the gateway: the one that holds the gateway's session. The home of that session admits one holder. Every other
//! node is a candidate, and works in rounds.
//!
//! ```text
//! waiting ──► locating ──► moving ──► won
//!                 │          ▼ lost    ▲
//!                 └──────► binding ────┘       any other outcome: waiting
//! ```

use std::collections::VecDeque;

use conclave_meta::Incarnation;
use conclave_xmpp::BareJid;

use crate::delivery::answer::BoundAt;
use crate::delivery::request::WhichSessions;
use crate::journal::fetch::NotResumed;

/// How often a candidate asks for the holder while the cluster is calm.
const ASK_EVERY_MS: u64 = 1000;

/// For `ALERT_FOR_MS` after a node has come or gone, a candidate asks this often, because the home may detach the holder soon.
const ALERT_ASK_EVERY_MS: u64 = 50;
const ALERT_FOR_MS: u64 = 5000;

/// How long a gray node leaves the session to the better nodes, in which each has several rounds. After that, a gray gateway is
/// better than none.
const DEFER_MS: u64 = 3 * ASK_EVERY_MS;

/// The query for the binding of the gateway's session. `rooms` is the service domain.
pub fn holder_query(rooms: &BareJid) -> WhichSessions {
    WhichSessions { of: Some(super::own_jid(rooms).into()), after: None, max: 1 }
}

/// Actions for the node or the simulation, which must execute them in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ElectionOutput {
    /// Send the [`holder_query`], and call `located` or `unanswered`.
    Locate,
    /// Forward the connections of remotes to this node; `None` while there is no gateway.
    ForwardTo(Option<u32>),
    /// Move this session here, and call `moved`.
    Move(BoundAt),
    /// Use the session that this node has kept since it [stepped down](super::step_down), and call `moved`.
    TakeBack(BoundAt),
    /// Bind a new session, and call `bound`.
    Bind,
    /// Call `begin_round` at this time, or earlier after an offer or a change of meta.
    WaitUntil(u64),
    /// This node holds the session. Drop the driver, and ask for a [lease](super::lease).
    Won,
}

/// How well a candidate would serve as the gateway.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fitness {
    /// No serving node has a higher score.
    Sound,
    /// A serving node has a higher score.
    Gray,
    /// The node is about to stop.
    Draining,
}

/// Decides when a candidate takes the gateway's session, and how. Times are monotonic milliseconds.
#[derive(Debug)]
pub struct ElectionDriver {
    me: u32,
    stage: Stage,
    successors: Vec<Incarnation>,
    alert_until: u64,
    offered_by: Option<u32>,
    /// Since when the home has named no other node as a running holder.
    vacant_since: Option<u64>,
    out: VecDeque<ElectionOutput>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Waiting,
    Locating,
    Moving,
    Binding,
    Won,
}

impl ElectionDriver {
    /// Makes the node `me` a candidate. The caller begins the first round at once.
    pub fn new(me: u32, now: u64) -> ElectionDriver {
        ElectionDriver {
            me,
            stage: Stage::Waiting,
            successors: Vec::new(),
            alert_until: now + ALERT_FOR_MS,
            offered_by: None,
            vacant_since: None,
            out: VecDeque::new(),
        }
    }

    /// The next output for the caller to execute.
    pub fn next_output(&mut self) -> Option<ElectionOutput> {
        self.out.pop_front()
    }

    /// Notes that a stopping or gray gateway asks this node to succeed it. The offer holds for the home's next answer.
    pub fn offered(&mut self, by: u32) {
        debug_assert_eq!(self.stage, Stage::Waiting, "an answer from before the offer would use it up");
        self.offered_by = Some(by);
    }

    /// Begins a round. `has_gateway` says whether the settings allow a gateway. `successors` are the other
    /// live nodes.
    pub fn begin_round(&mut self, has_gateway: bool, successors: Vec<Incarnation>, now: u64) {
        self.assert_stage(Stage::Waiting);

        if self.successors != successors {
            self.successors = successors;
            self.alert_until = now + ALERT_FOR_MS;
        }

        if has_gateway {
            self.enter(Stage::Locating, ElectionOutput::Locate);
        } else {
            self.enter(Stage::Waiting, ElectionOutput::WaitUntil(now + ASK_EVERY_MS));
        }
    }

    /// Handles the home's answer. `holder` is `None` if the session is not bound. `fitness` refers to this node.
    pub fn located(&mut self, holder: Option<BoundAt>, fitness: Fitness, now: u64) {
        self.assert_stage(Stage::Locating);

        let running = holder.as_ref().filter(|at| !at.is_detached).map(|at| at.node);
        self.out.push_back(ElectionOutput::ForwardTo(running));

        let is_offered = self.offered_by.take().is_some_and(|by| running == Some(by));
        let is_left_here = running == Some(self.me);
        let is_vacant = running.is_none() || is_left_here;
        self.vacant_since = is_vacant.then(|| self.vacant_since.unwrap_or(now));
        let is_overdue = self.vacant_since.is_some_and(|since| now >= since + DEFER_MS);

        let should_take = match fitness {
            // To the other nodes, this one still is the gateway.
            _ if is_left_here => is_overdue,
            Fitness::Sound => is_offered || is_vacant,
            // A gateway asks the better nodes first.
            Fitness::Gray => is_offered || is_overdue,
            Fitness::Draining => false,
        };
        if !should_take {
            return self.wait(now);
        }

        match holder {
            Some(at) if is_left_here => self.enter(Stage::Moving, ElectionOutput::TakeBack(at)),
            Some(at) => self.enter(Stage::Moving, ElectionOutput::Move(at)),
            None => self.enter(Stage::Binding, ElectionOutput::Bind),
        }
    }

    /// Handles a query that the home has not answered.
    pub fn unanswered(&mut self, now: u64) {
        self.assert_stage(Stage::Locating);
        self.wait(now);
    }

    /// Handles the outcome of a `Move` or a `TakeBack`.
    pub fn moved(&mut self, outcome: Result<(), NotResumed>, now: u64) {
        self.assert_stage(Stage::Moving);

        match outcome {
            Ok(()) => self.win(),
            // A new session would lose the stanzas that the old one still has.
            Err(NotResumed::NotNow) => self.wait(now),
            Err(NotResumed::Lost | NotResumed::TooHigh(_)) => self.enter(Stage::Binding, ElectionOutput::Bind),
        }
    }

    /// Handles the outcome of a `Bind`.
    pub fn bound(&mut self, is_bound: bool, now: u64) {
        self.assert_stage(Stage::Binding);
        if is_bound { self.win() } else { self.wait(now) }
    }

    fn win(&mut self) {
        self.out.push_back(ElectionOutput::ForwardTo(Some(self.me)));
        self.enter(Stage::Won, ElectionOutput::Won);
    }

    fn wait(&mut self, now: u64) {
        let pause = if now < self.alert_until { ALERT_ASK_EVERY_MS } else { ASK_EVERY_MS };
        self.enter(Stage::Waiting, ElectionOutput::WaitUntil(now + pause));
    }

    fn enter(&mut self, stage: Stage, output: ElectionOutput) {
        self.stage = stage;
        self.out.push_back(output);
    }

    #[track_caller]
    fn assert_stage(&self, stage: Stage) {
        debug_assert_eq!(self.stage, stage, "the event does not answer the last output");
        debug_assert!(self.out.is_empty(), "the caller has not executed {:?}", self.out);
    }
}
