//! The cluster of the procedures. They name a machine by its number, which stays when its node gets another one.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Duration;

use conclave_daemon::admin::cluster::{ClusterStatus, NodeRow, NodeStands};
use conclave_preload::{Clock, Disk, Orders};
use conclave_testkit::{Admin, CLUSTER_LIMIT, Cluster, Machine, Program, poll};

use super::content::Content;
use crate::common::CONCLAVE;
use crate::faulty_disk;

/// Few, for speed, but enough that five nodes hold different sets of replicas.
pub const SHARDS: u16 = 4;

/// The status lists meta as the group without a shard.
pub const META: Option<u16> = None;

/// Runs the program that is installed on the machine.
const INSTALLED: Program = Program(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/slow/manual/bin/conclave"));

/// Repeats `look` until it succeeds.
#[track_caller]
pub fn eventually<T>(look: impl FnMut() -> Result<T, String>) -> T {
    poll(CLUSTER_LIMIT, Duration::from_millis(250), look)
}

pub struct Site {
    pub cluster: Cluster,
    pub content: Content,
    /// By machine.
    pub clocks: BTreeMap<usize, Clock>,
    disks: BTreeMap<usize, Disk>,
}

impl Site {
    pub fn new(program: &Path, nodes: usize) -> Site {
        let nodes = std::env::var("MANUAL_NODES").map_or(nodes, |nodes| nodes.parse().unwrap_or(0));
        assert!(nodes >= 3, "MANUAL_NODES must be a number, at least 3");

        // The log is short, so that new replicas must fetch the archives.
        let settings = format!(
            "initial_nodes = {nodes}\n\
             shards = {SHARDS}\n\
             http = ['127.0.0.1:0']\n\
             websocket = ['127.0.0.1:0']\n\
             files_url = 'http://localhost/files'\n\
             limits.log_entries_kept = 0\n"
        );
        let cluster = Cluster::new(CONCLAVE, 0, &settings);
        let mut site = Site { cluster, content: Content::default(), clocks: BTreeMap::new(), disks: BTreeMap::new() };
        for _ in 0..nodes {
            site.add_machine(program);
        }

        site.cluster.seeds = vec![1, 2, 3];
        site.cluster.start(site.cluster.all());
        site.await_healthy();
        site.fill();
        site
    }

    /// Adds a machine with its own clock, and installs `program` on it.
    pub fn add_machine(&mut self, program: &Path) -> usize {
        let number = self.cluster.add_machine();
        let machine = &mut self.cluster[number];
        link_host(machine);

        let home = machine.home.clone();
        symlink(program.canonicalize().unwrap(), home.join("program")).unwrap();
        machine.program = INSTALLED;

        let clock = Clock::new(&home.join("clock")).unwrap();
        self.clocks.insert(number, clock.clone());
        machine.on_start(move |command| clock.preload(command.env("MACHINE", &home)));
        number
    }

    pub fn change_address(&mut self, machine: usize) {
        self.cluster[machine].change_address();
        link_host(&self.cluster[machine]);
    }

    /// The disk of a machine, for orders. The first call restarts the node on it.
    pub fn faulty_disk(&mut self, machine: usize) -> Disk {
        let restart = || {
            self.cluster.stop([machine]);
            let disk = faulty_disk::attach(&mut self.cluster[machine], Orders::default());
            self.cluster.start_unbalanced([machine]);
            disk
        };
        self.disks.entry(machine).or_insert_with(restart).clone()
    }

    /// At the first machine that runs.
    pub fn admin(&self) -> Admin {
        self.cluster.admin(self.cluster.running()[0])
    }

    pub fn status(&self) -> ClusterStatus {
        self.admin().await_status("a status", |_| true)
    }

    /// Waits until the cluster consists of the running nodes, and has no fault and no alarm.
    #[track_caller]
    pub fn await_healthy(&self) {
        self.admin().await_status("a healthy cluster", |status: &ClusterStatus| {
            let all_serve = status.nodes.iter().all(|line| line.stands == NodeStands::Serving);
            status.reasons.is_empty()
                && status.nodes.len() == self.cluster.running().len()
                && all_serve
                && status.are_replicas_placed()
        });
    }

    /// Waits until exactly this many nodes have the alarm.
    #[track_caller]
    pub fn await_alarm(&self, alarm: &str, nodes: usize) {
        self.admin().await_status(&format!("{alarm} at {nodes} nodes"), |status: &ClusterStatus| {
            let figures = status.nodes.iter().filter_map(|line| line.figures.as_ref());
            figures.filter(|figures| figures.alarms.contains_key(alarm)).count() == nodes
        });
    }

    /// What the status says of the newest node at the machine's address.
    pub fn line(&self, machine: usize) -> NodeRow {
        let peer = self.cluster[machine].peer.to_string();
        self.status().nodes.into_iter().rfind(|line| line.peer == peer).unwrap()
    }

    /// The machines that vote in a shard, or in [`META`].
    pub fn voters(&self, shard: Option<u16>) -> Vec<usize> {
        let status = self.status();
        let group = status.groups.iter().find(|group| group.shard == shard).unwrap();
        let voters = status.nodes.iter().filter(|line| group.voters.contains(&line.node));
        let peers: Vec<&String> = voters.map(|line| &line.peer).collect();
        self.cluster.all().filter(|machine| peers.contains(&&self.cluster[*machine].peer.to_string())).collect()
    }

    /// The running machines that do not vote in the group. A cluster of three has none.
    pub fn non_voters(&self, shard: Option<u16>) -> Vec<usize> {
        let voters = self.voters(shard);
        self.cluster.running().into_iter().filter(|machine| !voters.contains(machine)).collect()
    }
}

/// A link with the name of the machine's address leads `ssh` and `scp` to its directory.
fn link_host(machine: &Machine) {
    symlink(&machine.home, machine.home.with_file_name(machine.peer.ip().to_string())).unwrap();
}
