//! Two shards, and two nodes with their edges. Whatever takes time in a real cluster is a task, which runs when the test lets it.
//!
//! The accounts `ann` and `cat` are in shard 0, `bob` and `dan` in shard 1. A client's name, such as `ann/2`, ends with its node.

mod clients;
mod edges;
mod homes;
mod meta;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use conclave_accounts::AccountData;
use conclave_cluster::ShardMap;
use conclave_muc::{ClockTime, Context, OwnDomains, Service};
use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, Timestamp};

pub use clients::Client;

pub const ACCOUNTS: [&str; 4] = ["ann", "bob", "cat", "dan"];
const GRACE_MS: u64 = 2000;
/// More tasks in a row mean that the homes keep each other busy for ever.
const TASKS_MAX: usize = 100_000;

/// The queues of a shard. Each keeps its order, except for `Batches`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Lane {
    Log,
    Barrier,
    Beat,
    Disk,
    Meta,
    Requests,
    Frames,
    /// The batches of envelopes that the shard has sent.
    Batches,
    Confirmations,
}

type Task = Rc<dyn Fn(&mut World)>;

pub struct World {
    pub homes: [homes::Group; 2],
    pub clients: Vec<Client>,
    /// The queues that stand still.
    pub held: Vec<(usize, Lane)>,
    pub context: Context,
    nodes: BTreeMap<u32, edges::Node>,
    meta: meta::Meta,
    tasks: Vec<((usize, Lane), Task)>,
    /// The sending shard of each unanswered batch, by request number.
    batches: BTreeMap<u64, usize>,
    last_number: u64,
}

pub fn account(name: &str) -> BareJid {
    BareJid::parse(&format!("{name}@o")).unwrap()
}

pub fn shard_of(account: &BareJid) -> usize {
    ShardMap::new(2).shard_of(account).into()
}

/// Ann is online at a site with a gateway.
pub fn federating() -> World {
    let mut world = World::with(&["ann/1"]);
    let domains = OwnDomains {
        accounts: BareJid::from_stored("o"),
        rooms: BareJid::from_stored("rooms"),
        more_rooms: Vec::new(),
        has_accounts: true,
        has_gateway: true,
    };
    Arc::make_mut(&mut world.context.service).domains = domains;
    world.crash(0);
    world
}

impl World {
    /// These clients are online, and have read what their logins brought.
    pub fn with(clients: &[&str]) -> World {
        assert_eq!(ACCOUNTS.map(|name| shard_of(&account(name))), [0, 1, 0, 1]);
        let service = Arc::new(Service::default());
        let mut world = World {
            homes: [homes::Group::new(), homes::Group::new()],
            clients: Vec::new(),
            held: Vec::new(),
            context: Context {
                now: Timestamp(1_000_000),
                clock: ClockTime::default(),
                service,
                rooms_full: false,
                disk_full: false,
            },
            nodes: [1, 2].map(|node| (node, edges::Node::new(node, 1))).into(),
            meta: meta::Meta::default(),
            tasks: Vec::new(),
            batches: BTreeMap::new(),
            last_number: 0,
        };
        ACCOUNTS.iter().for_each(|name| world.create(name));
        (0..2).for_each(|shard| world.restart(shard));
        (0..2).for_each(|shard| world.report_taken(shard));
        clients.iter().for_each(|who| world.log_in(who));
        world.read_all();
        world
    }

    fn later(&mut self, shard: usize, lane: Lane, task: impl Fn(&mut World) + 'static) {
        self.tasks.push(((shard, lane), Rc::new(task)));
    }

    /// Runs a task that is not held, and returns false if there is none. `choice` picks the queue; 0 is the oldest task.
    pub fn step(&mut self, choice: usize) -> bool {
        let free: Vec<usize> =
            (0..self.tasks.len()).filter(|at| !self.held.contains(&self.tasks[*at].0)).take(choice + 1).collect();
        let Some(chosen) = choice.checked_rem(free.len()).map(|at| free[at]) else { return false };
        let first = self.tasks.iter().position(|(queue, _)| *queue == self.tasks[chosen].0 && queue.1 != Lane::Batches);
        self.tasks.remove(first.unwrap_or(chosen)).1(self);
        true
    }

    /// Runs all tasks that are not held.
    pub fn settle(&mut self) {
        assert!((0..TASKS_MAX).any(|_| !self.step(0)), "the homes never come to rest");
    }

    pub fn tick(&mut self, ms: u64) {
        self.context.now = self.context.now.plus(ms);
        let now = self.context.now;
        (0..2).for_each(|shard| self.at_home(shard, |replica, out| replica.tick(now.0, now, out)));

        let context = self.context.clone();
        for shard in 0..2 {
            self.at_home(shard, |replica, out| {
                if let Some((home, state)) = replica.home_mut() {
                    home.follow_teams(state, &context, out);
                    home.rescue_undelivered(state, &context.service, out);
                }
            });
        }
        (0..2).for_each(|shard| self.report_taken(shard));
    }

    /// Runs tasks and timers until all grace periods are over, and all confirmations are logged.
    pub fn wait(&mut self) {
        for _ in 0..6 {
            self.settle();
            self.tick(GRACE_MS / 2);
        }
        self.settle();
    }

    /// Lets all queues go on, and waits. Afterwards no work may be left.
    pub fn release(&mut self) {
        self.held.clear();
        self.wait();

        // This world has no gateway that would take the stanzas for remotes.
        for home in self.homes.iter().filter(|_| !self.context.service.domains.has_gateway) {
            assert_eq!(home.replica.shard().accounts().outbox().oldest(), None);
        }
    }

    /// Each batch that is under way will arrive twice.
    pub fn repeat_batches(&mut self) {
        let batches: Vec<_> = self.tasks.iter().filter(|((_, lane), _)| *lane == Lane::Batches).cloned().collect();
        self.tasks.extend(batches);
    }

    /// The committed data of an account.
    pub fn data(&self, name: &str) -> AccountData {
        self.homes[shard_of(&account(name))].replica.shard().accounts().data(&account(name))
    }

    pub fn archive(&self, name: &str) -> Vec<AccountMessage> {
        let account = account(name);
        self.homes[shard_of(&account)].archives.values().filter(|message| message.account == account).cloned().collect()
    }

    /// The bodies in an account's archive.
    pub fn archived(&self, name: &str) -> Vec<String> {
        super::stanzas::bodies(&self.archive(name).iter().map(|message| format!("{:?}", message.stanza)).collect::<String>())
    }
}

/// Plays a story once for each of its tasks and ticks, and lets `fault` strike after that one. `begin` leaves the tasks pending.
pub fn after_each_step(begin: impl Fn() -> World, fault: impl Fn(&mut World), check: impl Fn(&mut World)) {
    for steps in 0.. {
        let mut world = begin();
        // Three ticks make the homes log their confirmations.
        let mut ticks = 0..3;
        let is_over = !(0..steps).all(|_| world.step(0) || ticks.next().inspect(|_| world.tick(1000)).is_some());
        println!("a fault after {steps} steps");
        fault(&mut world);
        world.release();
        check(&mut world);
        if is_over {
            return;
        }
    }
}
