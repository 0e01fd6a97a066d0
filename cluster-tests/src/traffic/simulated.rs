//! The people of the traffic in a simulation. They ask for the same things by the same scripts. What they do and see becomes a
//! run, and the same checkers judge it.
//!
//! The people know nothing of a clock. They act one after the other, and all of them hear what has come before the next one acts.

mod backend;
mod finale;
mod life;
mod person;
pub(crate) mod scribe;

use super::cast::Cast;
use super::kind::TrafficKind;
use super::profile::Profile;
use crate::dice::Dice;
use crate::judge::{Finding, Phase, Run, RunPlan};
use crate::simulation::backend::SimulatedBackend;
use crate::simulation::job_faults::JobFaults;
use crate::simulation::{ALL, Chaos, World, WorldSettings};
pub(crate) use backend::play_with_backend;
use person::Person;
use scribe::Scribe;

/// How long it may take until all are in their rooms when nothing is broken, in milliseconds of the simulation.
const ARRIVAL_MAX: u64 = 20_000;

/// How long faults come and go, in milliseconds of the simulation.
const SAFETY_MS: u64 = 4000;

/// Invariants that a simulation cannot put to the test, even if the profile does. I23: a simulation has no processes whose
/// memory, files and disks could grow.
const BEYOND: [&str; 1] = ["I23"];

/// The state of a play.
struct Stage {
    cast: Cast,
    world: World,
    scribe: Scribe,
    dice: Dice,
    people: Vec<Person>,
    findings: Vec<Finding>,
    backend: Option<SimulatedBackend>,
}

/// Plays a profile under all kinds of faults. A seed gives the same play on any machine.
///
/// # Panics
///
/// If the cluster does not come to rest after the faults.
pub fn play(profile: Profile, seed: u64) -> Run {
    play_with(profile, seed, None)
}

/// Like [`play`]. The jobs have `job_faults` for as long as the other faults last.
pub(crate) fn play_with(profile: Profile, seed: u64, job_faults: Option<JobFaults>) -> Run {
    let mut stage = Stage::new(profile, seed);
    stage.set();
    stage.world.net.job_faults = job_faults;
    stage.endure();
    stage.heal();
    stage.prove(settings().grace_ms);
    stage.end();
    stage.into_run(plan(profile, seed, &settings()))
}

fn settings() -> WorldSettings {
    WorldSettings { judged: true, ..WorldSettings::default() }
}

/// The plan for the judge. It names no kind of fault: the dice pick among them, so none of them must come.
fn plan(profile: Profile, seed: u64, settings: &WorldSettings) -> RunPlan {
    let tested = profile.promises().iter().filter(|number| !BEYOND.contains(number));
    RunPlan {
        seed,
        traffic: profile.name().to_owned(),
        faults: Vec::new(),
        promises: tested.map(|number| (*number).to_owned()).collect(),
        nodes: settings.nodes,
        aged_bytes: None,
        safety_ms: SAFETY_MS,
        liveness_ms: 0,
        grace_ms: settings.grace_ms,
        planted: None,
        program: "simulation".to_owned(),
    }
}

impl Stage {
    fn new(profile: Profile, seed: u64) -> Stage {
        let cast = profile.cast();
        Stage {
            people: (0..cast.parts.len()).map(|at| Person::new(&cast, at)).collect(),
            cast,
            world: World::new(seed, settings()),
            scribe: Scribe::default(),
            dice: Dice::new(seed ^ 0x0bad_cafe),
            findings: Vec::new(),
            backend: None,
        }
    }

    fn into_run(self, plan: RunPlan) -> Run {
        let Stage { world, scribe, mut findings, .. } = self;
        findings.extend(world.disagreements().iter().map(|what| Finding { what: what.clone() }));

        let (journal, replicas) = (world.journal(), world.ends_of_replicas());
        Run { plan, history: scribe.history(), journal, replicas, samples: Vec::new(), findings }
    }

    fn begin(&mut self, phase: Phase) {
        self.scribe.phase(self.world.now(), phase);
    }

    /// Connects everybody. The owners make their rooms, and all enter them.
    fn set(&mut self) {
        self.begin(Phase::Setting);
        for at in 0..self.people.len() {
            self.connect(at);
        }
        for room in 0..self.cast.rooms.len() {
            let Some(owner) = self.cast.rooms[room].owner.filter(|_| self.cast.rooms[room].kind != TrafficKind::Fresh) else {
                continue;
            };
            self.people[owner].enter(room, None, &mut self.world, &mut self.scribe);
            self.until("an owner is in its room", ARRIVAL_MAX, |stage| stage.people[owner].is_inside(room));
            let acts = self.cast.rooms[room].setting(&self.cast, None);
            self.all_succeed(owner, room, acts);
        }
        self.all_go_in();
    }

    /// Lets faults come and go, at least one of them.
    fn endure(&mut self) {
        self.begin(Phase::Safety);
        let mut chaos = Chaos::of(&ALL);
        let until = self.world.now() + SAFETY_MS;
        let mut strike_at = self.world.now() + self.dice.below(400) as u64;
        while self.world.now() < until || chaos.count == 0 {
            if self.world.now() >= strike_at {
                chaos.strike(&mut self.world);
                self.hear();
                strike_at = self.world.now() + 100 + self.dice.below(1200) as u64;
            }
            let at = self.dice.below(self.people.len());
            self.act(at);
            let pause = 1 + self.dice.below(12) as u64;
            self.pass(pause);
        }
    }

    fn heal(&mut self) {
        self.begin(Phase::Heal);
        self.world.heal();
        // A false failure detection lasts until its node has registered again, which can take longer than the grace.
        // The frames that its edge then catches up on can end sessions.
        let quiet =
            self.run_until(20_000, |world| world.are_all_registered() && world.is_quiet() && world.have_edges_caught_up());
        assert!(quiet, "I13: something is not everywhere 20000 ms after the last fault: {}", self.world.unrest());
        self.hear();
    }

    /// Lets one person do what its dice say.
    fn act(&mut self, at: usize) {
        let person = &mut self.people[at];
        if !person.is_connected() {
            if self.dice.below(3) == 0 {
                self.connect(at);
            }
            return;
        }
        person.act(&self.cast, &mut self.world, &mut self.scribe);
        // A person that closes its connection must hear of that at once.
        self.hear();
    }

    fn connect(&mut self, at: usize) {
        let nodes = self.world.living();
        let node = *self.dice.pick(&nodes);
        self.people[at].connect(&self.cast, node, &mut self.world);
    }

    /// Lets time pass, and then everybody hears what has come.
    fn pass(&mut self, milliseconds: u64) {
        if self.backend.is_some() {
            return self.pass_with_backend(milliseconds);
        }

        self.world.run(milliseconds);
        self.hear();
    }

    /// Lets time pass until `is_so` is true, for at most this many milliseconds. Returns whether it is.
    fn run_until(&mut self, milliseconds: u64, is_so: impl Fn(&World) -> bool) -> bool {
        if self.backend.is_none() {
            return self.world.run_until(milliseconds, is_so);
        }

        self.until("the cluster is at rest", milliseconds, |stage| is_so(&stage.world));
        is_so(&self.world)
    }

    fn hear(&mut self) {
        for (client, stanza) in self.world.take_arrivals() {
            if let Some(person) = self.people.iter_mut().find(|person| person.is_client(client)) {
                person.hear(&stanza, &self.cast, &mut self.world, &mut self.scribe);
            }
        }
        for person in &mut self.people {
            person.notice_end(&self.world, &mut self.scribe);
        }
        self.scribe.faults(self.world.now(), self.world.take_fault_notes());
    }

    fn until(&mut self, what: &str, limit: u64, is_so: impl Fn(&Stage) -> bool) {
        let end = self.world.now() + limit;
        while !is_so(self) {
            if self.world.now() >= end {
                let waits: String = self.people.iter().filter_map(Person::unsettled).collect();
                return self.complain(format!("not within {limit} ms: {what}; {}{waits}", self.world.unrest()));
            }
            self.pass(10);
        }
    }

    fn complain(&mut self, what: String) {
        self.findings.push(Finding { what });
    }
}
