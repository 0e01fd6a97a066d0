//! Nodes, clients, the log and the network together.

mod announcements;
mod connections;
mod members;
mod replicas;
mod shard;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_cluster::home::{Directory, HomeSettings};
use conclave_cluster::replica::driver;
use conclave_cluster::unsaved::UNSAVED_BYTES_MAX;
use conclave_meta::FEATURE_LEVEL;
use conclave_muc::Service;
use conclave_xmpp::Element;

use super::chaos::{End, FaultNote, SimulatedFault};
use super::client::SimulatedClient;
use super::edge_task::EdgeTask;
use super::log::SimulatedLog;
use super::net::{AgendaEvent, NetSettings, SimulatedNet};
use super::oracle::Oracle;
use super::replica_task::{KnownAccounts, ReplicaTask};
use super::store::Store;
use crate::judge::History;

#[derive(Clone, Debug)]
pub struct WorldSettings {
    /// The first three nodes have replicas.
    pub nodes: u32,
    /// A detached session keeps its seat for this time, in milliseconds.
    pub grace_ms: u64,
    /// Whether the judge judges the play at its end. Then the play goes on if replicas do not agree.
    pub judged: bool,
    /// The shard, the domains, and the accounts at the beginning.
    pub directory: Directory,
    /// The limit of each home's writes that no checkpoint has stored.
    pub unsaved_bytes_max: usize,
    /// Whether the lists stay unpacked until the trial lets the packing begin.
    pub holds_packing: bool,
    /// Whether rooms that end wait in the trash. Nothing else waits for its erasure.
    pub has_trash: bool,
}

impl Default for WorldSettings {
    fn default() -> WorldSettings {
        WorldSettings {
            nodes: 3,
            grace_ms: 1500,
            judged: false,
            directory: Directory::default(),
            unsaved_bytes_max: UNSAVED_BYTES_MAX,
            holds_packing: false,
            has_trash: false,
        }
    }
}

/// How many nodes have a replica, at most.
const REPLICAS: u32 = 3;

/// The newest incarnation of every node, and whether it lives.
type Register = BTreeMap<u32, (u32, bool)>;

pub(crate) struct Node {
    pub replica: Option<ReplicaTask>,
    pub edge: EdgeTask,
    pub alive: bool,
    /// The content of its disk.
    store: Store,
    /// How many versions of the register it has heard.
    heard: usize,
    /// The incarnations that its process has been, or is about to be.
    registered: BTreeSet<u32>,
    /// The id of its next session. The first id comes from the clock of the machine, so that it is higher than those of earlier
    /// processes.
    next_session: u64,
    /// Whether it gets no new entries.
    pub lags: bool,
    /// Whether it hears no new version of the register.
    has_old_meta: bool,
}

/// A cluster and its clients.
pub struct World {
    pub(crate) net: SimulatedNet,
    pub(crate) log: SimulatedLog,
    pub(crate) nodes: BTreeMap<u32, Node>,
    settings: WorldSettings,
    home: HomeSettings,
    pub(crate) service: Arc<Service>,
    /// All versions of the register, the oldest first.
    register: Vec<Register>,
    /// The accounts of each version of the register.
    accounts: Vec<KnownAccounts>,
    numbers: u32,
    /// All sessions that there have ever been.
    pub clients: Vec<SimulatedClient>,
    /// The actions and observations of the clients.
    pub history: History,
    frozen: BTreeMap<u64, (u32, Store)>,
    /// The differences between replicas, if the play went on.
    disagreements: Vec<String>,
    /// The parts of faults that are still to end, each with the number of its fault; `None` when a part has ended.
    pub(crate) ends: Vec<Option<(u32, SimulatedFault, End)>>,
    seed: u64,
    /// The stanzas that clients were sent and that nobody has taken yet.
    arrivals: Vec<(usize, Element)>,
    pub(crate) fault_notes: Vec<FaultNote>,
    pub(crate) faults: u32,
    /// Whether this is one shard of a larger simulation. If so, the caller takes the edges' answers and registers the nodes.
    is_shard: bool,
}

impl World {
    /// Starts a cluster, and waits until it has a home.
    pub fn new(seed: u64, settings: WorldSettings) -> World {
        let mut dice = crate::dice::Dice::new(seed ^ 0x5151_5151);
        let latency_max = *dice.pick(&[2, 10, 60]);
        let said_max = *dice.pick(&[12, 40, 4096]);
        let net = SimulatedNet::new(seed, NetSettings { latency_max, said_max });
        let service = Service {
            occupants_max: 100,
            history_max: 1000,
            groupchat_bytes_max: 2000,
            lock_milliseconds: 100_000,
            secret: [7; 32],
            domains: settings.directory.domains.clone(),
            ..Service::default()
        };
        let mut world = World {
            net,
            log: SimulatedLog::default(),
            nodes: BTreeMap::new(),
            home: HomeSettings { grace_ms: settings.grace_ms, sessions_per_account_max: 100, feature_level: FEATURE_LEVEL },
            accounts: vec![KnownAccounts { directory: settings.directory.clone(), deleted: Default::default() }],
            settings,
            service: Arc::new(service),
            register: vec![Register::new()],
            numbers: 0,
            clients: Vec::new(),
            history: History::default(),
            frozen: BTreeMap::new(),
            disagreements: Vec::new(),
            ends: Vec::new(),
            seed,
            arrivals: Vec::new(),
            fault_notes: Vec::new(),
            faults: 0,
            is_shard: false,
        };
        world.log.holds_packing = world.settings.holds_packing;
        for node in 1..=world.settings.nodes {
            world.start(node, Store::default());
            world.net.after(u64::from(node), AgendaEvent::TickReplica(node));
        }
        let first = 1 + world.net.up_to(u64::from(world.replica_nodes().len() as u32 - 1)) as u32;
        world.elect(first);
        let subscribed = world.run_until(10_000, |world| world.nodes.values().all(|node| node.edge.is_subscribed()));
        assert!(subscribed, "no home in ten seconds without a fault");
        world
    }

    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// The stanzas that clients were sent since the last call, in the order in which they came.
    pub fn take_arrivals(&mut self) -> Vec<(usize, Element)> {
        std::mem::take(&mut self.arrivals)
    }

    /// The faults that began or ended since the last call.
    pub fn take_fault_notes(&mut self) -> Vec<FaultNote> {
        std::mem::take(&mut self.fault_notes)
    }

    /// Milliseconds since the beginning.
    pub fn now(&self) -> u64 {
        self.net.now
    }

    /// A number up to and including `max`, by the seed.
    pub fn up_to(&mut self, max: u64) -> u64 {
        self.net.up_to(max)
    }

    pub fn replica_nodes(&self) -> Vec<u32> {
        (1..=self.settings.nodes.min(REPLICAS)).collect()
    }

    pub fn living(&self) -> Vec<u32> {
        self.nodes.iter().filter(|(_, node)| node.alive).map(|(id, _)| *id).collect()
    }

    pub fn leader(&self) -> Option<u32> {
        self.log.leader()
    }

    /// Lets this many milliseconds pass.
    pub fn run(&mut self, milliseconds: u64) {
        let until = self.net.now + milliseconds;
        self.run_until(milliseconds, |_| false);
        self.net.now = until;
    }

    /// Lets a random time pass, of at most this many milliseconds.
    pub fn run_up_to(&mut self, max: u64) {
        let pause = self.up_to(max);
        self.run(pause);
    }

    /// Lets time pass until `is_so` is true, for at most this many milliseconds. Returns whether it is.
    pub fn run_until(&mut self, milliseconds: u64, mut is_so: impl FnMut(&World) -> bool) -> bool {
        let until = self.net.now + milliseconds;
        loop {
            if is_so(self) {
                return true;
            }
            match self.net.next_before(until) {
                Some(event) => self.happen(event),
                None => return false,
            }
        }
    }

    fn happen(&mut self, event: AgendaEvent) {
        self.log.now = self.net.now;
        let World { net, log, nodes, .. } = self;
        match event {
            AgendaEvent::ToReplica(link) => {
                if let Some((edge, replica, word)) = net.take_word(link) {
                    self.with_replica(replica, |task, net, log| task.hear(link, edge, word, net, log));
                }
            }
            AgendaEvent::ToEdge(link) => {
                if let Some((edge, said)) = net.take_said(link)
                    && let Some(node) = nodes.get_mut(&edge.node).filter(|node| node.alive)
                {
                    node.edge.hear(link, said, net);
                    self.read(edge.node);
                }
            }
            AgendaEvent::EndAtEdge(link) => self.end_at_edge(link),
            AgendaEvent::EndAtReplica(link) => self.end_at_replica(link),
            AgendaEvent::GiveUp(link) => net.give_up(link),
            AgendaEvent::Commit => {
                if !log.stalled && log.commit() {
                    if net.once_in(4) {
                        log.commit_late();
                    }
                    self.spread();
                }
            }
            AgendaEvent::Apply(node) => self.apply(node),
            AgendaEvent::Leader(node) => self.note_leader(node),
            AgendaEvent::Announcement(node, home) => self.hear_announcement(node, home),
            AgendaEvent::Refused(node, term) => self.with_replica(node, |task, net, log| task.refused(term, net, log)),
            AgendaEvent::BarrierTest(node, round, term) => {
                self.with_replica(node, |task, net, log| task.test_barrier(round, term, net, log));
            }
            AgendaEvent::BarrierEnd(node, round, passed) => {
                self.with_replica(node, |task, net, log| task.end_barrier(round, passed, net, log));
            }
            AgendaEvent::Counted(node, asked) => {
                self.with_replica(node, |task, net, log| task.end_count(asked, net, log));
            }
            AgendaEvent::AccountRead(node) => self.with_replica(node, ReplicaTask::end_account_read),
            AgendaEvent::JobsDue(node) => self.with_replica(node, ReplicaTask::release_due_jobs),
            AgendaEvent::Register(node) => self.hear_register(node),
            AgendaEvent::TickReplica(node) => {
                net.after(driver::TICK, AgendaEvent::TickReplica(node));
                self.with_replica(node, |task, net, log| task.tick(net, log));
            }
            AgendaEvent::Alarm(node, alarm) => {
                net.sweep();
                if let Some(node) = nodes.get_mut(&node).filter(|node| node.alive) {
                    node.edge.ring(alarm, net);
                }
                self.read(node);
            }
            AgendaEvent::RegisterAnew(node, former) => {
                let taken_for_dead =
                    self.register.last().is_some_and(|living| living.get(&former.node) == Some(&(former.number, false)));
                if taken_for_dead && !self.is_shard && self.nodes[&node].alive && self.nodes[&node].edge.me() == former {
                    self.enrol(node);
                }
            }
            AgendaEvent::Fault(end) => self.end_fault(end),
        }
    }

    /// The replica of a node, if that runs.
    pub(crate) fn replica_task(&self, node: u32) -> Option<&ReplicaTask> {
        self.nodes.get(&node).filter(|node| node.alive)?.replica.as_ref()
    }

    pub(crate) fn with_replica(&mut self, node: u32, act: impl FnOnce(&mut ReplicaTask, &mut SimulatedNet, &mut SimulatedLog)) {
        let World { net, log, nodes, .. } = self;
        if let Some(task) = nodes.get_mut(&node).filter(|node| node.alive).and_then(|node| node.replica.as_mut()) {
            act(task, net, log);
        }
    }

    fn end_at_edge(&mut self, link: u64) {
        let World { net, nodes, .. } = self;
        let Some(open) = net.links.get_mut(&link).filter(|link| link.edge_open) else { return };
        open.edge_open = false;
        let node = open.edge.node;
        if let Some(node) = nodes.get_mut(&node).filter(|node| node.alive) {
            node.edge.hear(link, None, net);
        }
        self.read(node);
    }

    fn end_at_replica(&mut self, link: u64) {
        let Some(open) = self.net.links.get_mut(&link).filter(|link| link.replica_open) else { return };
        open.replica_open = false;
        let (edge, replica) = (open.edge, open.replica);
        self.with_replica(replica, |task, net, log| task.hear(link, edge, None, net, log));
    }

    /// Makes a node the leader. The former leader may learn that late.
    pub fn elect(&mut self, node: u32) {
        let before = self.log.leader();
        self.lead(Some(node));
        for id in self.living() {
            let delay = if Some(id) == before { self.net.up_to(2000) } else { self.net.up_to(if id == node { 60 } else { 300 }) };
            self.net.after(delay, AgendaEvent::Leader(id));
        }
        self.spread();
    }

    pub(crate) fn lead(&mut self, node: Option<u32>) {
        self.log.now = self.net.now;
        let survive = self.net.up_to(self.log.waiting() as u64) as usize;
        let late = if self.net.once_in(4) { self.net.up_to(3) as usize } else { 0 };
        self.log.elect(node, survive, late);
    }

    /// Stops commits, or lets them go on.
    pub(crate) fn stall(&mut self, stalled: bool) {
        self.log.stalled = stalled;
        for _ in 0..self.log.waiting() {
            self.net.after(1, AgendaEvent::Commit);
        }
    }

    pub(crate) fn spread(&mut self) {
        for node in self.living() {
            let delay = if self.log.leader() == Some(node) { self.net.up_to(3) } else { self.net.up_to(40) };
            self.net.after(delay, AgendaEvent::Apply(node));
        }
    }

    fn apply(&mut self, id: u32) {
        if self.nodes.get(&id).is_none_or(|node| node.lags) {
            return;
        }
        let many = 1 + self.net.up_to(6);
        let before = self.home_at(id);
        self.with_replica(id, |task, net, log| task.apply(many, net, log));
        if let Some(home) = self.home_at(id).filter(|home| Some(*home) != before) {
            self.announce(home);
        }

        let applied = self.nodes[&id].replica.as_ref().map(|task| task.replica().shard().applied());
        if applied.is_some_and(|applied| applied < self.log.last()) {
            let delay = self.net.up_to(4);
            self.net.after(delay, AgendaEvent::Apply(id));
        }
        if self.net.once_in(40) {
            self.checkpoint(id);
        }
    }

    fn note_leader(&mut self, id: u32) {
        let Some(leader) = self.log.leader() else { return };
        let leads = (leader, self.log.term());
        let World { net, log, nodes, .. } = self;
        let Some(node) = nodes.get_mut(&id).filter(|node| node.alive) else { return };
        if let Some(task) = node.replica.as_mut() {
            task.note_leader(leads, net, log);
            node.edge.note_leader(Some(leader), net);
        }
    }

    /// An observer that sees the whole log. Panics if a replica did not agree with it at any checkpoint.
    pub fn oracle(&self) -> Oracle {
        Oracle::of(&self.log, self.home, |replica| {
            let index = replica.shard().applied();
            if let Some((node, there)) = self.frozen.get(&index) {
                let what = format!("a replica that read all of the log, and node {node}, at {index}");
                if let Some(difference) = replicas::difference(&Store::frozen(replica), there, &what) {
                    panic!("{difference}");
                }
            }
        })
    }

    /// Describes what is under way, for the message of a failure.
    pub fn unrest(&self) -> String {
        let mut lines = vec![format!("leader {:?}, log {}, waiting {}", self.log.leader(), self.log.last(), self.log.waiting())];
        for (id, node) in &self.nodes {
            let replica = node.replica.as_ref().map(|task| {
                (task.replica().shard().applied(), task.replica().is_home(), task.replica().serves(), task.replica().in_flight())
            });
            let edge = (node.edge.is_subscribed(), node.edge.unanswered());
            lines.push(format!(
                "node {id} alive {} replica (applied, home, serves, in flight) {replica:?} edge (subscribed, unanswered) {edge:?}",
                node.alive
            ));
        }
        for client in self.clients.iter().filter(|client| client.connected && !client.pending.is_empty()) {
            lines.push(format!("{} on {} waits for {:?}", client.label(), client.node, client.pending));
        }
        lines.join("\n")
    }

    /// Whether the edge of each running node has delivered the whole log.
    pub fn have_edges_caught_up(&self) -> bool {
        self.nodes.values().all(|node| !node.alive || node.edge.position() == Some(self.log.last()))
    }

    /// Whether nothing is under way: every request is answered, and every replica has every entry.
    pub fn is_quiet(&self) -> bool {
        let last = self.log.last();
        let quiet = |node: &Node| {
            let has_all = node.replica.as_ref().is_none_or(|task| task.replica().shard().applied() == last);
            !node.alive || (node.edge.is_subscribed() && node.edge.unanswered() == 0 && has_all)
        };
        self.nodes.values().all(quiet) && self.log.waiting() == 0
    }
}
