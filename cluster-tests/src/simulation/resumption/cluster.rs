//! What all tasks share: the shards, the processes, the dice, and the network for calls between processes.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use conclave_muc::Service;
use conclave_xmpp::BareJid;

use super::ROOMS;
use super::meta::{Meta, account, shard_of};
use super::process::{Process, SHARDS};
use super::tasks::{Slot, Tasks, filled, until};
use crate::dice::Dice;
use crate::simulation::{World, WorldSettings};

/// The longest step of the clock, in milliseconds. The shards keep their finer order within a step.
pub const STEP_MAX: u64 = 6;

pub struct Cluster {
    pub tasks: Tasks,
    pub shards: [RefCell<World>; 2],
    /// The newest process of each node.
    pub processes: RefCell<BTreeMap<u32, Rc<Process>>>,
    pub meta: RefCell<Meta>,
    pub service: Arc<Service>,
    /// The grace period, in milliseconds.
    pub grace_ms: u64,
    /// After how many milliseconds a parked session expires. At first this is the grace period.
    pub parked_ms: Cell<u64>,
    /// `STEP_MAX`, or more while a play only waits for timers.
    pub step_max: Cell<u64>,
    dice: RefCell<Dice>,
    /// The longest time that a call or its answer takes, in milliseconds.
    latency_max: u64,
}

impl Cluster {
    pub fn start(seed: u64, accounts: &[&str], grace_ms: u64) -> Rc<Cluster> {
        let mut dice = Dice::new(seed);
        let nodes = *dice.pick(&[3, 3, 4]);
        let latency_max = *dice.pick(&[2, 15, 40]);

        let mut meta = Meta::default();
        accounts.iter().for_each(|name| meta.create(account(name)));

        let shards = [0, 1].map(|shard| {
            let room = ROOMS[usize::from(shard)];
            assert_eq!(shard_of(&BareJid::from_stored(room)), shard, "the shard of {room}");
            let settings =
                WorldSettings { nodes, grace_ms, directory: meta.for_shard(shard).directory, ..WorldSettings::default() };
            RefCell::new(World::shard(dice.throw(), settings, room))
        });
        let service = shards[0].borrow().service.clone();

        let cluster = Rc::new(Cluster {
            tasks: Tasks::default(),
            shards,
            processes: RefCell::default(),
            meta: meta.into(),
            service,
            grace_ms,
            parked_ms: grace_ms.into(),
            step_max: STEP_MAX.into(),
            dice: dice.into(),
            latency_max,
        });
        (1..=nodes).for_each(|node| Process::start(&cluster, node));
        cluster
    }

    pub fn grace(&self) -> Duration {
        Duration::from_millis(self.grace_ms)
    }

    pub fn step(&self) {
        let milliseconds = 1 + self.up_to(self.step_max.get() - 1);
        self.each_shard(|world| world.run(milliseconds));
        // This precedes all tasks, so that a journal batch has the stanzas, answers and positions of the same frames.
        for process in self.running() {
            process.hear_edges();
            process.carry_dispatches();
        }
        self.tasks.step(milliseconds);
    }

    pub fn change_meta(&self, change: impl FnOnce(&mut Meta)) {
        let mut meta = self.meta.borrow_mut();
        change(&mut meta);
        for (shard, world) in SHARDS.zip(&self.shards) {
            world.borrow_mut().publish_accounts(meta.for_shard(shard));
        }
    }

    /// Picks a running process; `None` if that one accepts no clients.
    pub fn pick_serving(&self) -> Option<Rc<Process>> {
        Some(self.pick(&self.running()).clone()).filter(|process| process.is_serving())
    }

    /// A number up to and including `max`.
    pub fn up_to(&self, max: u64) -> u64 {
        self.dice.borrow_mut().below(max + 1)
    }

    pub fn once_in(&self, many: u64) -> bool {
        self.up_to(many - 1) == 0
    }

    pub fn pick<'a, T>(&self, of: &'a [T]) -> &'a T {
        self.dice.borrow_mut().pick(of)
    }

    pub fn each_shard(&self, act: impl Fn(&mut World)) {
        self.shards.iter().for_each(|world| act(&mut world.borrow_mut()));
    }

    pub fn process(&self, node: u32) -> Rc<Process> {
        self.processes.borrow()[&node].clone()
    }

    pub fn running(&self) -> Vec<Rc<Process>> {
        self.processes.borrow().values().filter(|process| process.is_alive.get()).cloned().collect()
    }

    /// Waits while a message travels. A cut delays it until the cut is mended.
    async fn travel(&self, from: u32, to: u32) {
        if from != to {
            self.tasks.sleep(self.up_to(self.latency_max)).await;
            until(|| self.shards[0].borrow().net.passes(from, to)).await;
        }
    }
}

impl Process {
    /// Runs `handler` at another process. The outcome is `None` if that process is dead, and never comes if its machine has
    /// vanished. The call goes on after the caller has stopped waiting.
    pub fn call<T: 'static>(
        self: &Rc<Self>,
        callee: Rc<Process>,
        handler: impl AsyncFnOnce(Rc<Process>) -> Option<T> + 'static,
    ) -> Slot<Option<T>> {
        let (caller, outcome) = (self.clone(), Slot::default());
        let slot = outcome.clone();
        self.cluster.tasks.spawn(async move {
            let cluster = &caller.cluster;
            cluster.travel(caller.node, callee.node).await;
            // A process may die before its last messages have left the machine.
            if !caller.is_alive.get() && !cluster.once_in(3) {
                return;
            }
            let answer = callee.while_alive(handler(callee.clone())).await.flatten();
            cluster.travel(callee.node, caller.node).await;
            if !callee.has_vanished.get() {
                outcome.set(Some(answer));
            }
        });
        slot
    }

    /// Like `call`, to the newest process of a node, and with a timeout.
    pub async fn call_within<T: 'static>(
        self: &Rc<Self>,
        limit: Duration,
        node: u32,
        handler: impl AsyncFnOnce(Rc<Process>) -> Option<T> + 'static,
    ) -> Option<T> {
        self.cluster.tasks.timeout(limit, filled(self.call(self.cluster.process(node), handler))).await?
    }
}
