//! A simulated play in which a backend reads the events and guards rooms.

use super::{ARRIVAL_MAX, Stage, TrafficKind, plan, settings};
use crate::judge::{Act, Phase, Run, RunPlan};
use crate::simulation::backend::{GuardedRoom, STEP_MS, SimulatedBackend};
use crate::simulation::job_faults::JobFaults;
use crate::simulation::{ALL, SimulatedFault, World};
use crate::traffic::Profile;
use crate::traffic::backend::Guard;

/// The invariants that each play must put to the test. The judge checks the others too, but guards may refuse what would test them.
const PROMISES: [&str; 7] = ["I1", "I3", "I4", "I5", "I21", "I35", "I36"];

/// A play fails if it has not met all hazards within this time, in milliseconds. Most need a small part of it.
const SAFETY_MS_MAX: u64 = 600_000;

/// The longest pause between two acts, in milliseconds. A play spans many timeouts, and each act costs processor time.
const PAUSE_MS_MAX: u64 = 80;

/// A fault begins once in this many acts.
const FAULT_EVERY: u32 = 40;

/// Plays a profile with a backend, under all kinds of faults. People must keep joining and leaving, or a full disk loses no event.
///
/// # Panics
///
/// If the cluster does not come to rest after the faults.
pub(crate) fn play_with_backend(profile: Profile, seed: u64, job_faults: Option<JobFaults>) -> Run {
    let mut stage = Stage::new(profile, seed);
    stage.add_backend();
    stage.set();

    let jobs_fail = job_faults.is_some();
    let safety_ms = stage.endure_hazards(job_faults);
    stage.heal();
    stage.settle_backend();

    stage.prove(settings().grace_ms);
    if jobs_fail {
        stage.prove_presences();
    }
    stage.end();
    stage.settle_backend();

    let promises = PROMISES.map(str::to_owned).into();
    stage.into_run(RunPlan { promises, safety_ms, ..plan(profile, seed, &settings()) })
}

impl Stage {
    fn add_backend(&mut self) {
        let turn = self.dice.throw();
        let guards: Vec<Guard> = (0..self.cast.rooms.len()).map(|room| Guard::of(&self.cast, room, turn)).collect();
        for person in &mut self.people {
            person.guards.clone_from(&guards);
        }

        let rooms = self.cast.rooms.iter().zip(guards).map(|(room, guard)| GuardedRoom { jid: room.jid(), guard });
        self.backend = Some(SimulatedBackend::new(rooms.collect()));
        self.settle_backend();
    }

    fn backend(&mut self) -> &mut SimulatedBackend {
        self.backend.as_mut().expect("the play has a backend")
    }

    /// Lets faults come and go until the backend has met all hazards. Returns how long that took, in milliseconds.
    fn endure_hazards(&mut self, job_faults: Option<JobFaults>) -> u64 {
        self.settle_backend();
        self.begin(Phase::Safety);
        self.backend().may_fail = true;
        self.world.net.job_faults = job_faults;

        let start = self.world.now();
        while !self.backend().unmet.is_empty() && self.world.now() < start + SAFETY_MS_MAX {
            if self.dice.below(FAULT_EVERY) == 0 {
                self.strike();
            }

            let person = self.dice.below(self.people.len());
            self.act(person);
            let pause = 1 + self.dice.below(PAUSE_MS_MAX);
            self.pass(pause);
        }

        self.backend().may_fail = false;
        for hazard in self.backend().unmet.clone() {
            self.complain(format!("the play has not met the hazard {hazard:?}"));
        }
        self.world.now() - start
    }

    /// Prefers the faults that every play needs.
    fn strike(&mut self) {
        let faults = [&ALL[..], &[SimulatedFault::KillHome, SimulatedFault::Cut, SimulatedFault::Cut]].concat();
        let fault = *self.dice.pick(&faults);
        if self.world.strike(fault) {
            self.backend().note_fault(fault);
        }
        self.hear();
    }

    /// The judge needs one answered presence. Guards can replace all those of the finale with pings, and failed jobs can cost a
    /// moderated room its few others.
    fn prove_presences(&mut self) {
        for room in 0..self.cast.rooms.len() {
            if let Some(owner) = self.cast.rooms[room].owner.filter(|_| self.cast.rooms[room].kind == TrafficKind::Moderation) {
                self.all_succeed(owner, room, vec![Act::Presence { status: String::new() }]);
            }
        }
        self.run_until(ARRIVAL_MAX, World::is_quiet);
    }

    fn settle_backend(&mut self) {
        let since = self.world.now();
        self.until("the shard has the settings, and the backend has all events", ARRIVAL_MAX, |stage| {
            stage.backend.as_ref().is_some_and(|backend| backend.is_settled(since))
        });
    }

    pub(super) fn pass_with_backend(&mut self, milliseconds: u64) {
        let end = self.world.now() + milliseconds;
        while self.world.now() < end {
            self.world.run(STEP_MS.min(end - self.world.now()));
            // The history must show what people saw before the backend's next answer.
            self.hear();

            if let Some(backend) = &mut self.backend {
                backend.step(&mut self.world, &mut self.scribe);
            }
        }
    }
}
