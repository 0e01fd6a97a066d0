//! The traffic `contacts` on two shards. It has the phases of a chaos run, and the same checkers judge it (I25 to I29).

use std::rc::Rc;

use super::cluster::{Cluster, STEP_MAX};
use super::device::{Device, Exit};
use super::meta::account;
use super::play::{Play, WAIT_MAX};
use crate::dice::Dice;
use crate::judge::checkers::i27_contacts_converge::SETTLED_WITHIN;
use crate::judge::{AccountEvent, Event, FaultLine, FaultStage, InvariantVerdict, Phase, Run, RunPlan, judge};
use crate::simulation::World;
use crate::traffic::contacts::{DELETED, NAMES, RESOURCES, wishes};
use crate::traffic::simulated::scribe::Scribe;

const PROMISES: [&str; 5] = ["I25", "I26", "I27", "I28", "I29"];

/// Grace periods, in milliseconds. Many faults outlast the first, and few the second.
const GRACES_MS: [u64; 2] = [1000, 3000];

/// How many faults a play has, and the longest time between two of them, in milliseconds.
const FAULTS: u64 = 6;
const FAULT_PAUSE_MAX: u64 = 1200;

/// The longest step of the clock while the play only waits for timers, in milliseconds. Fewer steps cost less.
const IDLE_STEP_MAX: u64 = 60;

pub struct ContactsPlay {
    pub play: Play,
    devices: Vec<Device>,
    stage: Stage,
}

/// What all devices share.
pub struct Stage {
    pub cluster: Rc<Cluster>,
    pub dice: Dice,
    pub phase: Phase,
    scribe: Scribe,
    last_number: u64,
    replacement: Option<Replacement>,
}

/// What the operator waits for while it deletes an account and creates it again.
#[derive(Clone, Copy)]
enum Replacement {
    ShardsClear,
    NodesHear,
}

impl ContactsPlay {
    /// Returns when all devices have logged in, and have subscribed to most of the others.
    pub fn start(seed: u64) -> ContactsPlay {
        let mut dice = Dice::new(!seed);
        let cluster = Cluster::start(seed, &NAMES, *dice.pick(&GRACES_MS));
        let mut contacts = ContactsPlay {
            play: Play::without_phones(cluster.clone()),
            devices: NAMES.into_iter().flat_map(|name| RESOURCES.map(|resource| Device::new(name, resource))).collect(),
            stage: Stage { cluster, dice, phase: Phase::Setting, scribe: Scribe::default(), last_number: 0, replacement: None },
        };

        contacts.stage.begin(Phase::Setting);
        contacts.run_until("the logins", |contacts| contacts.devices.iter().all(Device::is_idle));
        contacts
    }

    /// Lets the devices follow their wishes under some of these faults, and replaces one account. Then ends all faults.
    pub fn endure(&mut self, faults: &[fn(&Play)]) {
        self.stage.begin(Phase::Safety);
        self.stage.record_faults(FaultStage::Begun);
        let deletion_at = self.stage.dice.below(FAULTS);
        for fault in 0..FAULTS {
            if fault == deletion_at {
                self.delete_account();
            }
            self.run(self.play.cluster.up_to(FAULT_PAUSE_MAX));
            self.stage.dice.pick(faults)(&self.play);
        }

        self.stage.begin(Phase::Heal);
        self.run_until("the end of the faults", |contacts| contacts.play.has_recovered());
        self.play.cluster.each_shard(World::heal);
        self.run_until("the new account", |contacts| contacts.stage.replacement.is_none());
        self.run_until("the answers", |contacts| contacts.devices.iter().all(|device| device.is_idle() || device.is_offline()));
        self.stage.record_faults(FaultStage::Ended);
    }

    /// Lets the devices read their lists and archives. Panics unless the play has tested each invariant, and each holds.
    pub fn check(mut self) {
        self.converge();
        self.stage.begin(Phase::Looking);
        self.run_until("the archives", |contacts| contacts.devices.iter().all(Device::has_audited));
        self.stage.begin(Phase::Over);

        let plan = RunPlan { grace_ms: self.play.cluster.grace_ms, ..RunPlan::default() };
        let judgement = judge(&Run { plan, history: self.stage.scribe.history(), ..Run::default() });
        let complaint = |number: &str| match judgement.verdict(number).expect("the invariant has a checker") {
            InvariantVerdict::Pass { .. } => None,
            verdict @ InvariantVerdict::Fail(_) => Some(format!("{number}: {verdict}")),
            verdict => Some(format!("no verdict on {number}: {verdict}")),
        };
        let complaints: Vec<String> = PROMISES.into_iter().filter_map(complaint).collect();
        assert!(complaints.is_empty(), "{}", complaints.join("\n"));

        // Both calls panic if replicas differ (I21).
        self.play.cluster.each_shard(|world| {
            world.replica_nodes().into_iter().for_each(|node| world.checkpoint(node));
            world.oracle();
        });
    }

    /// Each device sends a last message, and one vanishes. Then the time passes that I27 allows.
    fn converge(&mut self) {
        let ContactsPlay { devices, stage, .. } = self;
        stage.begin(Phase::Liveness);
        for device in devices.iter_mut() {
            let message = wishes::message(device.name, &mut stage.dice);
            device.ask(stage.next_send(device.name), message, stage);
        }
        let vanishing = stage.dice.below(devices.len());
        devices[vanishing].end_session(Exit::Abandoned, stage);

        let cluster = self.play.cluster.clone();
        cluster.step_max.set(IDLE_STEP_MAX);
        self.run(cluster.grace_ms + SETTLED_WITHIN / 1000 + IDLE_STEP_MAX);
        cluster.step_max.set(STEP_MAX);

        cluster.each_shard(|world| {
            let outbox = world.outbox().expect("the shard has a leader");
            assert!(outbox.oldest().is_none(), "I27: envelopes still wait: {outbox:?}");
        });
    }

    fn delete_account(&mut self) {
        self.stage.record(account(DELETED).as_str(), 0, AccountEvent::Deleting);
        self.play.cluster.change_meta(|meta| meta.delete(account(DELETED)));
        self.stage.replacement = Some(Replacement::ShardsClear);
    }

    fn continue_replacement(&mut self) {
        let ContactsPlay { play: Play { cluster, .. }, devices, stage } = self;
        match stage.replacement {
            Some(Replacement::ShardsClear) if !cluster.meta.borrow().is_being_deleted(&account(DELETED)) => {
                cluster.change_meta(|meta| meta.create(account(DELETED)));
                stage.replacement = Some(Replacement::NodesHear);
            }
            Some(Replacement::NodesHear) if cluster.shards.iter().all(|world| world.borrow().is_register_known()) => {
                devices.iter_mut().filter(|device| device.name == DELETED).for_each(|device| device.forget_account(stage));
                stage.record(account(DELETED).as_str(), 0, AccountEvent::Recreated);
                stage.replacement = None;
            }
            _ => {}
        }
    }

    fn run(&mut self, milliseconds: u64) {
        let end = self.stage.now() + milliseconds;
        self.run_until("the time", |contacts| contacts.stage.now() >= end);
    }

    fn run_until(&mut self, what: &str, holds: impl Fn(&ContactsPlay) -> bool) {
        let end = self.stage.now() + WAIT_MAX;
        while !holds(self) {
            assert!(self.stage.now() < end, "I20: waited in vain for {what}:\n{}", self.play.unrest());
            self.play.cluster.step();
            self.continue_replacement();

            // A device that sits out a step leaves stanzas in its connection, which a break then loses.
            for device in &mut self.devices {
                if self.play.cluster.once_in(2) {
                    device.step(&mut self.stage);
                }
            }
        }
    }
}

impl Stage {
    pub fn now(&self) -> u64 {
        self.cluster.tasks.now()
    }

    pub fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub fn next_send(&mut self, name: &str) -> String {
        format!("{name}-{}", self.next_number())
    }

    /// Its devices begin no session meanwhile, so the judge knows to which of the two accounts each session belongs.
    pub fn is_being_replaced(&self, name: &str) -> bool {
        name == DELETED && self.replacement.is_some()
    }

    pub fn record(&mut self, session: &str, node: u32, event: AccountEvent) {
        self.scribe.write(self.now(), session, node, "", Event::Account(event));
    }

    fn begin(&mut self, phase: Phase) {
        self.phase = phase;
        self.scribe.phase(self.now(), phase);
    }

    /// The faults follow each other so closely that the history has them as one.
    fn record_faults(&mut self, stage: FaultStage) {
        let line = FaultLine { fault: 1, class: "simulated".to_owned(), stage, detail: String::new() };
        self.scribe.write(self.now(), "injector", 0, "", Event::Fault(line));
    }
}
