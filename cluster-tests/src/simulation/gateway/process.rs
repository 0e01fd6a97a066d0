//! The gateway task of one run of a node. It executes the outputs of the election, and writes while its lease holds.

use conclave_cluster::delivery::answer::{BoundAt, HomeReply};
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::gateway::election::{ElectionDriver, ElectionOutput, Fitness};
use conclave_cluster::gateway::gaps::{Gaps, Preparation};
use conclave_cluster::gateway::ghosts::{GhostSearch, TICK_MS};
use conclave_cluster::gateway::lease::{Lease, LeaseTiming, Renewal, StreamsChange};
use conclave_cluster::gateway::step_down::StepDowns;
use conclave_cluster::journal::fetch::NotResumed;
use conclave_cluster::journal::holder;

use super::remote::{Remote, Writer};
use super::requests::{Answered, End, Purpose, Requests};
use crate::simulation::World;

/// How long a stopping gateway waits for its successor to take the session.
const HAND_OVER_MS: u64 = 1000;

pub struct Process {
    node: u32,
    timing: LeaseTiming,
    requests: Requests,
    role: Role,
    /// The node to which it forwards the connections of remotes.
    pub forwards_to: Option<u32>,
    pub heartbeat_at: u64,
    /// The nodes that it believes to have a higher score.
    pub better: Vec<u32>,
    step_downs: StepDowns,
}

enum Role {
    Candidate(Candidate),
    Gateway(Box<Gateway>),
    HandingOver { until: u64 },
    Detaching,
    Exited,
}

struct Candidate {
    driver: ElectionDriver,
    /// `None` during a round.
    round_at: Option<u64>,
    offered_by: Option<u32>,
    /// How many versions of the register it had heard at its last round.
    heard: usize,
}

struct Gateway {
    lease: Lease,
    writer: Writer,
    /// `None` during a renewal.
    renew_at: Option<u64>,
    has_streams: bool,
    gaps: Gaps,
    /// The step whose answer it awaits.
    preparing: Option<Preparation>,
    ghosts: GhostSearch,
    probe_at: u64,
}

impl Process {
    pub fn start(node: u32, timing: LeaseTiming, world: &World) -> Process {
        Process {
            node,
            timing,
            requests: Requests::new(node, world),
            role: Role::Candidate(Candidate::new(node, world.now())),
            forwards_to: None,
            heartbeat_at: 0,
            better: Vec::new(),
            step_downs: StepDowns::default(),
        }
    }

    pub fn step(&mut self, world: &mut World, remote: &mut Remote) {
        let answers = self.requests.take_answers(world);
        match &mut self.role {
            Role::Candidate(candidate) => {
                // A node that has stepped down keeps the session until another has taken it.
                if candidate.round_at.is_some() && self.requests.has_session_ended() {
                    self.requests.drop_session(world);
                }

                let fitness = if self.better.is_empty() { Fitness::Sound } else { Fitness::Gray };
                candidate.begin_due_round(self.node, world);
                for answer in answers {
                    candidate.hear(answer, fitness, &mut self.requests, world);
                }
                self.execute_election(world);
            }
            Role::Gateway(gateway) => {
                for answer in answers {
                    gateway.hear(answer, &self.requests, remote, self.timing, world.now());
                }

                // A real link has a task of its own, which may run before the gateway notices the end of its session.
                if gateway.prepare(&mut self.requests, world) {
                    gateway.write(remote, self.timing, world.now());
                }

                if self.requests.has_session_ended() {
                    self.requests.drop_session(world);
                    self.role = Role::Candidate(Candidate::new(self.node, world.now()));
                } else {
                    gateway.keep_lease(&mut self.requests, world);
                }
            }
            Role::HandingOver { until } if self.requests.has_session_ended() || world.now() >= *until => {
                self.requests.ask_as_node(RequestKind::EdgeEnds, Purpose::Exit, world);
                self.role = Role::Detaching;
            }
            Role::Detaching if !answers.is_empty() => self.role = Role::Exited,
            Role::HandingOver { .. } | Role::Detaching | Role::Exited => {}
        }
    }

    /// Begins to stop in order. Returns whether it has the gateway's session to offer.
    pub fn drain(&mut self, world: &mut World, remote: &mut Remote) -> bool {
        self.close_streams(world, remote);

        let now = world.now();
        let is_gateway = matches!(self.role, Role::Gateway(_));
        self.requests.ignore_answers();
        self.role = Role::HandingOver { until: if is_gateway { now + HAND_OVER_MS } else { now } };
        is_gateway
    }

    /// Returns the node to which it offers the session, if it is a gray gateway that steps down now.
    pub fn step_down_if_due(&mut self, world: &mut World, remote: &mut Remote) -> Option<u32> {
        let now = world.now();
        let Role::Gateway(_) = self.role else { return None };
        let successors = self.step_downs.begin_if_due(self.better.clone(), now)?;

        self.close_streams(world, remote);
        self.requests.ignore_answers();
        self.role = Role::Candidate(Candidate::new(self.node, now));
        successors.first().copied()
    }

    pub fn hear_offer(&mut self, by: u32) {
        if let Role::Candidate(candidate) = &mut self.role {
            candidate.offered_by = Some(by);
        }
    }

    pub fn is_between_renewals(&self) -> bool {
        matches!(&self.role, Role::Gateway(gateway) if gateway.renew_at.is_some())
    }

    pub fn has_exited(&self) -> bool {
        matches!(self.role, Role::Exited)
    }

    /// It does not await the mark, which can therefore reach the home after the successor's requests.
    fn close_streams(&mut self, world: &mut World, remote: &mut Remote) {
        let Role::Gateway(gateway) = &self.role else { return };
        remote.losses.note_closed(gateway.writer);

        if let Some(mark) = gateway.gaps.mark(&self.requests.session()) {
            self.requests.ask_as_gateway(mark, None, world);
        }
    }

    fn execute_election(&mut self, world: &mut World) {
        while let Role::Candidate(candidate) = &mut self.role
            && let Some(output) = candidate.driver.next_output()
        {
            match output {
                ElectionOutput::Locate => self.requests.locate_holder(Purpose::Locate, world),
                ElectionOutput::ForwardTo(node) => self.forwards_to = node,
                ElectionOutput::Move(at) => match fetch_snapshot(&at, world) {
                    Ok(moves) => self.requests.move_here(at.session, moves + 1, world),
                    Err(cause) => candidate.driver.moved(Err(cause), world.now()),
                },
                ElectionOutput::TakeBack(at) => {
                    let outcome = if self.requests.has_session(&at.session) { Ok(()) } else { Err(NotResumed::NotNow) };
                    candidate.driver.moved(outcome, world.now());
                }
                ElectionOutput::Bind => self.requests.bind(world),
                ElectionOutput::WaitUntil(deadline) => candidate.round_at = Some(deadline),
                ElectionOutput::Won => {
                    let lease = Lease::new(self.node, self.requests.session());
                    let writer = Writer { node: self.node, won_at: world.now() };
                    self.role = Role::Gateway(Box::new(Gateway::new(lease, writer)));
                }
            }
        }
    }
}

/// Stands in for the journal. Returns the snapshot's count of moves.
fn fetch_snapshot(at: &BoundAt, world: &mut World) -> Result<u32, NotResumed> {
    match world.up_to(7) {
        0 => Err(NotResumed::Lost),
        1 => Err(NotResumed::NotNow),
        _ => at.moves.ok_or(NotResumed::Lost),
    }
}

impl Candidate {
    fn new(node: u32, now: u64) -> Candidate {
        Candidate { driver: ElectionDriver::new(node, now), round_at: Some(now), offered_by: None, heard: 0 }
    }

    fn begin_due_round(&mut self, node: u32, world: &World) {
        let Some(round_at) = self.round_at else { return };
        if world.now() < round_at && self.offered_by.is_none() && self.heard == world.heard_by(node) {
            return;
        }

        self.round_at = None;
        self.heard = world.heard_by(node);
        if let Some(by) = self.offered_by.take() {
            self.driver.offered(by);
        }

        let living = world.living_for(node).into_iter().map(|incarnation| (incarnation, false));
        self.driver.begin_round(true, holder::successors(node, living), world.now());
    }

    fn hear(&mut self, answer: Answered, fitness: Fitness, requests: &mut Requests, world: &mut World) {
        let now = world.now();
        match (answer.purpose, answer.verdict) {
            (Purpose::Locate, Some(HomeReply::Sessions(mut holders))) => self.driver.located(holders.pop(), fitness, now),
            (Purpose::Locate, _) => self.driver.unanswered(now),
            (Purpose::Move, Some(HomeReply::CaughtUp { .. })) => self.driver.moved(Ok(()), now),
            (Purpose::Move, Some(HomeReply::Missed)) => {
                requests.drop_session(world);
                self.driver.moved(Err(NotResumed::Lost), now);
            }
            (Purpose::Move, _) => {
                requests.end_session(End::Moved);
                requests.drop_session(world);
                self.driver.moved(Err(NotResumed::NotNow), now);
            }
            (Purpose::Bind, Some(HomeReply::Done)) => {
                requests.make_movable(world);
                self.driver.bound(true, now);
            }
            (Purpose::Bind, _) => {
                requests.drop_session(world);
                self.driver.bound(false, now);
            }
            (purpose, _) => unreachable!("a candidate does not await {purpose:?}"),
        }
    }
}

impl Gateway {
    fn new(lease: Lease, writer: Writer) -> Gateway {
        let mut ghosts = GhostSearch::default();
        ghosts.suspect_all();

        let renew_at = Some(writer.won_at);
        Gateway { lease, writer, renew_at, has_streams: false, gaps: Gaps::default(), preparing: None, ghosts, probe_at: 0 }
    }

    /// Returns whether the streams may open.
    fn prepare(&mut self, requests: &mut Requests, world: &mut World) -> bool {
        let Some(step) = self.gaps.preparation(&requests.session()) else { return true };

        match &step {
            _ if self.preparing.is_some() => return false,
            Preparation::Locate => requests.locate_holder(Purpose::Prepare, world),
            Preparation::Clear(request) => requests.ask_as_gateway(RequestKind::clone(request), Some(Purpose::Prepare), world),
            Preparation::Report(_) if !self.lease.holds(world.now()) => return false,
            Preparation::Report(reports) => requests.ask_as_node(reports[0].request(world.now()), Purpose::Prepare, world),
        }
        self.preparing = Some(step);
        false
    }

    fn finish_step(&mut self, verdict: Option<HomeReply>, remote: &mut Remote, now: u64) {
        match (self.preparing.take(), verdict) {
            (Some(Preparation::Locate), Some(HomeReply::Sessions(holders))) => self.gaps.located(holders.first(), 0..1, now),
            (Some(Preparation::Clear(_)), Some(HomeReply::Done)) => self.gaps.cleared(),
            (Some(Preparation::Report(reports)), Some(verdict @ HomeReply::Notified { .. })) => {
                self.gaps.answered(&reports[0], Some(&verdict));
                remote.losses.note_reported();
            }
            _ => {}
        }
    }

    fn hear(&mut self, answer: Answered, requests: &Requests, remote: &mut Remote, timing: LeaseTiming, now: u64) {
        match (answer.purpose, answer.verdict) {
            (Purpose::Renew { asked_at }, verdict) => {
                self.renew_at = Some(asked_at + timing.renew_every_ms());
                if let Some(HomeReply::Sessions(holders)) = verdict
                    && self.lease.renew(holders.first(), asked_at, timing, now) == Renewal::Lost
                {
                    requests.end_session(End::Lost);
                }
            }
            (Purpose::Prepare, verdict) => self.finish_step(verdict, remote, now),
            (Purpose::Rebind, Some(HomeReply::Replaced | HomeReply::Missed)) => requests.end_session(End::Lost),
            (Purpose::Rebind, Some(HomeReply::Moved)) => requests.end_session(End::Moved),
            (Purpose::Rebind, _) => {}
            (purpose, _) => unreachable!("a gateway does not await {purpose:?}"),
        }
    }

    fn write(&mut self, remote: &mut Remote, timing: LeaseTiming, now: u64) {
        if let Some(change) = self.lease.streams_change(self.has_streams, timing, now) {
            self.has_streams = change == StreamsChange::Open;
        }

        if self.has_streams && self.lease.holds(now) {
            remote.receive(self.writer, now);

            if now >= self.probe_at {
                self.probe_at = now + TICK_MS;
                remote.losses.answer_probes(&mut self.ghosts, now);
            }
        }
    }

    fn keep_lease(&mut self, requests: &mut Requests, world: &mut World) {
        requests.keep_bound(world);

        let now = world.now();
        if self.renew_at.take_if(|at| *at <= now).is_some() {
            requests.locate_holder(Purpose::Renew { asked_at: now }, world);
        }
    }
}
