//! A replica of the simulation. It carries out the outputs of the replica's driver over the simulated log and network.

mod job_queue;
mod jobs;

use std::sync::Arc;

use conclave_cluster::Replica;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::erasure::UndoWindow;
use conclave_cluster::home::{AccountRead, Directory, HomeSettings, Job, Notice};
use conclave_cluster::replica::driver::{KnownLeader, Moment, ReplicaDriver, ReplicaDriverOutput};
use conclave_cluster::unsaved::UnsavedWrites;
use conclave_cluster::wire::delivery::ToHome;
use conclave_meta::{Incarnation, Limit, Lives, OpenDeletions};
use conclave_muc::Service;
use conclave_muc::{ClockGaps, ClockTime};
use conclave_xmpp::Timestamp;

use super::log::SimulatedLog;
use super::net::{AgendaEvent, SimulatedNet};
use super::store::Store;

/// The outcome of a barrier that is not passed takes this much longer, in milliseconds.
const BARRIER_PAUSE: u64 = 50;

/// What meta tells one shard about the accounts.
#[derive(Clone, Debug, Default)]
pub struct KnownAccounts {
    pub directory: Directory,
    pub deleted: OpenDeletions,
}

/// The outputs of the driver that leave the shard, so that the node must carry them.
pub enum Dispatch {
    Envelopes { to: u16, batch: Box<RequestKind> },
    Notice(Notice),
}

/// A replica on a node.
pub struct ReplicaTask {
    node: u32,
    driver: ReplicaDriver<u64>,
    /// The content of its disk.
    pub store: Store,
    /// Whether the home hears of no finished checkpoint.
    pub is_store_stalled: bool,
    pub is_disk_full: bool,
    /// The first round of this process. It tells the barriers of this process from those of one that died.
    pub first_round: u64,
    /// Its clock is fast by this time, in milliseconds.
    skew: u64,
    /// The jobs and results that a fault delays, the oldest first.
    job_queue: Vec<job_queue::Queued>,
    /// The reads for accounts that are under way.
    reads: Vec<AccountRead>,
    pub dispatches: Vec<Dispatch>,
    /// Only a play with a backend causes these, and takes them.
    pub backend_jobs: Vec<Job>,
}

impl ReplicaTask {
    /// Starts a replica from what is on disk.
    pub fn start(node: u32, home: HomeSettings, service: Arc<Service>, store: Store, skew: u64, now: u64) -> ReplicaTask {
        let mut driver = ReplicaDriver::new(Incarnation { node, number: 0 }, home, service, now);
        driver.restore(store.index, &store.pairs()).unwrap_or_else(|error| panic!("node {node} reads its store: {error}"));
        driver.replica_mut().count_rooms_in(Arc::default(), 0);
        ReplicaTask {
            node,
            driver,
            store,
            is_store_stalled: false,
            is_disk_full: false,
            first_round: now << 20,
            skew,
            job_queue: Vec::new(),
            reads: Vec::new(),
            dispatches: Vec::new(),
            backend_jobs: Vec::new(),
        }
    }

    pub fn limit_unsaved(&mut self, bytes_max: usize) {
        self.driver.replica_mut().count_writes_in(Arc::new(UnsavedWrites::with_limit(bytes_max)));
    }

    /// Lets rooms wait for an hour, which is longer than any play.
    pub fn keep_trash(&mut self) {
        let mut window = UndoWindow::default();
        window.sample(0, |limit| u64::from(limit == Limit::UndoHours), Timestamp(0), &ClockGaps::default());

        let cutoffs = window.cutoffs(0, 1).under_pressure(Some(Timestamp(u64::MAX)), Some(ClockTime(u64::MAX)));
        self.driver.replica_mut().set_cutoffs(cutoffs);
    }

    pub fn replica(&self) -> &Replica {
        self.driver.replica()
    }

    fn at(&self, net: &SimulatedNet) -> Moment {
        Moment { now: net.now, time: Timestamp(net.now + self.skew), disk_full: self.is_disk_full }
    }

    /// Applies the next entries, `many` at most.
    pub fn apply(&mut self, many: u64, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        for _ in 0..many {
            let index = self.replica().shard().applied() + 1;
            let Some(entry) = log.get(index).cloned() else { break };
            let committed = self.driver.committed(index, entry.as_deref(), self.at(net));
            committed.unwrap_or_else(|error| panic!("entry {index}: {error}"));
            self.store.archive(&mut self.driver);
            self.carry_out(net, log);
        }
    }

    /// Writes the changes to the store.
    pub fn checkpoint(&mut self) {
        let applied = self.replica().shard().applied();
        self.store.take(self.driver.replica_mut().changes(), applied);
        if !self.is_store_stalled {
            self.driver.replica_mut().release_writes(applied);
        }
    }

    /// The whole state, with the archives.
    pub fn snapshot(&self) -> Store {
        Store {
            archives: self.store.archives.clone(),
            account_archives: self.store.account_archives.clone(),
            feed: self.store.feed.clone(),
            ..Store::frozen(self.replica())
        }
    }

    /// Replaces the state of the replica with another one.
    pub fn install(&mut self, store: Store, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.driver.restore(store.index, &store.pairs()).unwrap_or_else(|error| panic!("a state: {error}"));
        self.store = store;
        self.carry_out(net, log);
    }

    /// Replaces the settings.
    pub fn set(&mut self, home: HomeSettings, service: Arc<Service>, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.driver.set(home, service);
        self.carry_out(net, log);
    }

    /// Tells the replica the leader, and its term.
    pub fn note_leader(&mut self, (node, term): (u32, u64), net: &mut SimulatedNet, log: &mut SimulatedLog) {
        let leader = if node == self.node { KnownLeader::Us(term) } else { KnownLeader::Other(node) };
        self.driver.note_leader(leader, self.at(net));
        self.carry_out(net, log);
    }

    /// Tells the replica that the log did not take a proposal.
    pub fn refused(&mut self, term: u64, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.driver.refused(term, self.at(net));
        self.carry_out(net, log);
    }

    /// Tells the replica its node's incarnation.
    pub fn note_me(&mut self, me: Incarnation, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.driver.note_me(me, self.at(net));
        self.carry_out(net, log);
    }

    /// Tells the replica which nodes live and which accounts exist, by the register.
    pub fn note_meta(&mut self, living: Lives, accounts: KnownAccounts, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.driver.replica_mut().note_directory(accounts.directory);
        self.driver.note_meta(living, accounts.deleted, self.at(net));
        self.carry_out(net, log);
    }

    /// Takes a word of an edge. `None` is the end of the stream.
    pub fn hear(&mut self, link: u64, edge: Incarnation, word: Option<ToHome>, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        match word {
            Some(word) => self.driver.hear(link, edge, word, self.at(net)),
            None => {
                self.driver.left(link);
                net.close_by_replica(link);
            }
        }
        self.carry_out(net, log);
    }

    pub fn tick(&mut self, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        self.drive(net, log, |driver, at| driver.tick(at));
    }

    /// Gives the driver an input, and carries out its outputs.
    pub fn drive(&mut self, net: &mut SimulatedNet, log: &mut SimulatedLog, input: impl FnOnce(&mut ReplicaDriver<u64>, Moment)) {
        let at = self.at(net);
        input(&mut self.driver, at);
        self.carry_out(net, log);
    }

    fn carry_out(&mut self, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        while let Some(output) = self.driver.next_output() {
            match output {
                ReplicaDriverOutput::Propose { leadership, entry } => self.propose(entry, leadership, net, log),
                ReplicaDriverOutput::Barrier(round) => {
                    net.sent.barriers += 1;
                    let (delay, term) = (net.up_to(20), self.driver.leadership().unwrap_or(0));
                    net.after(delay, AgendaEvent::BarrierTest(self.node, self.first_round + round, term));
                }
                ReplicaDriverOutput::Say { stream_id: link, said } => {
                    if !net.say_to_edge(link, &said) {
                        self.driver.left(link);
                        net.close_by_replica(link);
                    }
                }
                ReplicaDriverOutput::Close(link) => net.close_by_replica(link),
                ReplicaDriverOutput::Job(job) => self.start_job(job, net),
                ReplicaDriverOutput::Notice(notice) => self.dispatches.push(Dispatch::Notice(notice)),
            }
        }
    }

    fn propose(&mut self, entry: Vec<u8>, term: u64, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        let delay = 1 + net.up_to(15);
        if log.propose(self.node, term, entry) {
            net.after(delay, AgendaEvent::Commit);
        } else {
            net.after(delay, AgendaEvent::Refused(self.node, term));
        }
    }

    /// Tests a barrier. It is passed if the node leads in this term and commits are not stopped.
    pub fn test_barrier(&self, round: u64, term: u64, net: &mut SimulatedNet, log: &SimulatedLog) {
        let passed = log.leads(self.node, term) && !log.stalled;
        let delay = net.up_to(10) + if passed { 0 } else { BARRIER_PAUSE };
        net.after(delay, AgendaEvent::BarrierEnd(self.node, round, passed));
    }

    /// Tells the replica whether a barrier was passed.
    pub fn end_barrier(&mut self, round: u64, passed: bool, net: &mut SimulatedNet, log: &mut SimulatedLog) {
        if let Some(round) = round.checked_sub(self.first_round) {
            self.driver.barrier_ended(round, passed, self.at(net));
            self.carry_out(net, log);
        }
    }
}
