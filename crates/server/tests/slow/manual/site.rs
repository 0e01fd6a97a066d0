//! The machines of one cluster. Procedures name a machine by its index, which stays when its node gets another number.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use conclave_preload::Disk;
use conclave_server::admin::cluster::{ClusterStatus, NodeLine, NodeStands};
use conclave_testkit::poll;
use rustix::process::Signal;

use super::content::Content;
use super::machine::Machine;
use crate::common::CONCLAVE;

/// Few, for speed, but enough that five nodes hold different sets of replicas.
pub const SHARDS: u16 = 4;

/// The status lists meta as the group without a shard.
pub const META: Option<u16> = None;

/// The timeout of a step. The longest is the minute for which a new disk waits.
pub const LIMIT: Duration = Duration::from_secs(120);

/// How much of each node's log a failed test prints.
const LOG_LINES: usize = 25;

/// Repeats `look` until it succeeds.
#[track_caller]
pub fn eventually<T>(look: impl FnMut() -> Result<T, String>) -> T {
    poll(LIMIT, Duration::from_millis(250), look)
}

pub struct Site {
    pub machines: Vec<Machine>,
    /// The machines that `seeds` lists at the next start of a node.
    pub seeds: Vec<usize>,
    /// The cluster secret that a new machine gets.
    pub secret: String,
    pub content: Content,
    pub root: tempfile::TempDir,
}

impl Site {
    pub fn new(program: &Path, nodes: usize) -> Site {
        let nodes = std::env::var("MANUAL_NODES").map_or(nodes, |nodes| nodes.parse().unwrap_or(0));
        assert!(nodes >= 3, "MANUAL_NODES must be a number, at least 3");

        let mut site = Site {
            machines: Vec::new(),
            seeds: vec![0, 1, 2],
            secret: "0123456789abcdef".repeat(4),
            content: Content::default(),
            root: tempfile::tempdir().unwrap(),
        };
        for _ in 0..nodes {
            site.add_machine(program);
        }

        site.start(site.all());
        site.await_healthy();
        site.fill();
        site
    }

    pub fn add_machine(&mut self, program: &Path) -> usize {
        let index = self.machines.len();
        let home = self.root.path().join(format!("machine{index}"));
        self.machines.push(Machine::new(home, program, &self.secret));
        index
    }

    pub fn all(&self) -> Range<usize> {
        0..self.machines.len()
    }

    pub fn running(&self) -> Vec<usize> {
        self.all().filter(|machine| self.machines[*machine].process.is_some()).collect()
    }

    /// Starts a node, and returns at once. It keeps a short log, so that new replicas must fetch the archives.
    pub fn spawn(&mut self, machine: usize) {
        let seeds: Vec<String> = self.seeds.iter().map(|seed| self.machines[*seed].addresses.enter.to_string()).collect();
        let nodes = self.machines.len();
        self.machines[machine].spawn(&format!(
            "seeds = {seeds:?}\n\
             initial_nodes = {nodes}\n\
             shards = {SHARDS}\n\
             http = ['127.0.0.1:0']\n\
             websocket = ['127.0.0.1:0']\n\
             files_url = 'http://localhost/files'\n\
             [limits]\n\
             log_entries_kept = 0\n"
        ));
    }

    /// Starts nodes together, and waits until all running ones accept clients.
    pub fn start(&mut self, machines: impl IntoIterator<Item = usize>) {
        for machine in machines {
            self.spawn(machine);
        }
        for machine in self.running() {
            self.machines[machine].node().await_said("listening for clients on ");
        }
    }

    /// The disk of a machine, for orders. The first call restarts the node on it.
    pub fn faulty_disk(&mut self, index: usize) -> Disk {
        let machine = &mut self.machines[index];
        let disk = Disk::new(&machine.data(), &machine.home.join("journal")).unwrap();
        if machine.disk.replace(disk.clone()).is_none() {
            machine.stop();
            self.start([index]);
        }
        disk
    }

    pub fn stop_all(&mut self) {
        let nodes = Vec::from_iter(self.machines.iter_mut().filter_map(|machine| machine.process.take()));
        for node in &nodes {
            node.signal(Signal::TERM);
        }
        for mut node in nodes {
            assert!(node.wait().success(), "{}", node.said());
        }
    }

    pub fn status(&self) -> ClusterStatus {
        self.await_status(|_| true)
    }

    #[track_caller]
    pub fn await_status(&self, is_expected: impl Fn(&ClusterStatus) -> bool) -> ClusterStatus {
        eventually(|| {
            let answer = CONCLAVE.run(&self.machines[self.running()[0]].data(), &["cluster", "status", "--json"]);
            serde_json::from_str(&answer.stdout).ok().filter(&is_expected).ok_or(answer.stdout + answer.stderr.as_str())
        })
    }

    /// Waits until the cluster consists of the running nodes, and has no fault and no alarm.
    #[track_caller]
    pub fn await_healthy(&self) {
        self.await_status(|status| {
            let all_serve = status.nodes.iter().all(|line| line.stands == NodeStands::Serving);
            let none_moves = status.moves_pending == 0 && status.groups.iter().all(|group| !group.is_moving());
            status.reasons.is_empty() && status.nodes.len() == self.running().len() && all_serve && none_moves
        });
    }

    /// Waits until exactly this many nodes have the alarm.
    #[track_caller]
    pub fn await_alarm(&self, alarm: &str, nodes: usize) {
        self.await_status(|status| {
            let figures = status.nodes.iter().filter_map(|line| line.figures.as_ref());
            figures.filter(|figures| figures.alarms.contains_key(alarm)).count() == nodes
        });
    }

    /// What the status says of the newest node at the machine's address.
    pub fn line(&self, machine: usize) -> NodeLine {
        let peer = self.machines[machine].addresses.peer.to_string();
        self.status().nodes.into_iter().rfind(|line| line.peer == peer).unwrap()
    }

    /// The machines that vote in a shard, or in [`META`].
    pub fn voters(&self, shard: Option<u16>) -> Vec<usize> {
        let status = self.status();
        let group = status.groups.iter().find(|group| group.shard == shard).unwrap();
        let voters = status.nodes.iter().filter(|line| group.voters.contains(&line.node));
        let peers: Vec<&String> = voters.map(|line| &line.peer).collect();
        self.all().filter(|machine| peers.contains(&&self.machines[*machine].addresses.peer.to_string())).collect()
    }

    /// The running machines that do not vote in the group. A cluster of three has none.
    pub fn non_voters(&self, shard: Option<u16>) -> Vec<usize> {
        let voters = self.voters(shard);
        self.running().into_iter().filter(|machine| !voters.contains(machine)).collect()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }

        for Machine { home, addresses, .. } in &self.machines {
            let log = std::fs::read_to_string(home.join("stderr")).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = &lines[lines.len().saturating_sub(LOG_LINES)..];
            println!("--- {} at {}\n{}", home.display(), addresses.peer, last.join("\n"));
        }
    }
}
