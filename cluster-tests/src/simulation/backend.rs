//! An application's backend beside a world, with the operator who changes its settings. It gets the server's own JSON, and writes
//! the lines by which the judge checks I35 and I36.

mod call;
mod hazard;
mod jobs;
mod operator;
mod reader;

use std::collections::BTreeSet;

use conclave_cluster::replica::driver::{Moment, ReplicaDriver};

use self::hazard::Hazard;
use self::jobs::Jobs;
use self::operator::Operator;
use self::reader::Reader;
use super::{SimulatedFault, World};
use crate::judge::{BackendEvent, Event};
use crate::traffic::backend::Guard;
use crate::traffic::simulated::scribe::Scribe;

/// The longest time between two calls of [`SimulatedBackend::step`], in milliseconds.
pub(crate) const STEP_MS: u64 = 10;

/// A disk fills once in this many steps.
const FULL_DISK_EVERY: usize = 400;

pub(crate) struct SimulatedBackend {
    operator: Operator,
    reader: Reader,
    jobs: Jobs,
    /// Whether the backend, meta and the archives have faults, and the settings change.
    pub may_fail: bool,
    /// What has not happened yet.
    pub unmet: BTreeSet<Hazard>,
}

/// A room, with the most that the operator ever guards in it.
pub(crate) struct GuardedRoom {
    pub jid: String,
    pub guard: Guard,
}

/// What the parts of the backend share in one step.
struct Context<'a> {
    world: &'a mut World,
    scribe: &'a mut Scribe,
    may_fail: bool,
    unmet: &'a mut BTreeSet<Hazard>,
}

impl SimulatedBackend {
    pub fn new(rooms: Vec<GuardedRoom>) -> SimulatedBackend {
        SimulatedBackend {
            reader: Reader::new(&rooms),
            operator: Operator::new(rooms),
            jobs: Jobs::default(),
            may_fail: false,
            unmet: Hazard::ALL.into(),
        }
    }

    /// Does what is due.
    pub fn step(&mut self, world: &mut World, scribe: &mut Scribe) {
        let context = &mut Context { world, scribe, may_fail: self.may_fail, unmet: &mut self.unmet };
        self.operator.step(context);
        self.jobs.step(self.operator.newest(), context);
        self.reader.step(context);

        if context.fails_once_in(FULL_DISK_EVERY) {
            context.world.strike(SimulatedFault::FullDisk);
        }
    }

    pub fn note_fault(&mut self, fault: SimulatedFault) {
        self.unmet.remove(&Hazard::Fault(fault));
    }

    /// Whether all events and guards are on, and a read that began after `since` has reached the end of the feed.
    pub fn is_settled(&self, since: u64) -> bool {
        self.operator.is_settled() && self.reader.caught_up_at > since
    }
}

impl Context<'_> {
    fn record(&mut self, event: BackendEvent) {
        self.scribe.write(self.world.now(), "backend", 0, "", Event::Backend(event));
    }

    fn meet(&mut self, hazard: Hazard) {
        self.unmet.remove(&hazard);
    }

    fn fails_once_in(&mut self, many: usize) -> bool {
        self.may_fail && self.world.net.once_in(many)
    }

    /// A random time within the next `milliseconds`.
    fn within(&mut self, milliseconds: u64) -> u64 {
        self.world.now() + self.world.up_to(milliseconds)
    }

    /// Tells the processes of a node apart; `None` while it is down.
    fn process(&self, node: u32) -> Option<u64> {
        self.world.replica_task(node).map(|task| task.first_round)
    }

    fn drive(&mut self, node: u32, input: impl FnOnce(&mut ReplicaDriver<u64>, Moment)) {
        self.world.with_replica(node, |task, net, log| task.drive(net, log, input));
    }
}
