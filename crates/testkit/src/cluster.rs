//! A cluster of `conclave serve` processes that find each other through seeds.

mod checkpoints;
mod machine;

use std::ops::{Index, IndexMut, RangeInclusive};
use std::path::Path;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::{Admin, Finished, Program, Serving};
pub use machine::Machine;

/// Machines count from 1, as nodes do, and `cluster[1]` is the first. Dropping this kills the nodes.
pub struct Cluster {
    /// The TOML that all nodes get at their next start.
    pub settings: String,
    /// The machines that `seeds` lists at the next start of a node.
    pub seeds: Vec<usize>,
    /// The cluster secret that a new machine gets.
    pub secret: String,
    program: Program,
    // Declared before `root`, so that the nodes end before their directories are removed.
    machines: Vec<Machine>,
    root: TempDir,
}

impl Program {
    /// A balanced cluster that has grown from one node. Each node has the number of its machine.
    #[track_caller]
    pub fn cluster(self, machines: usize, settings: &str) -> Cluster {
        let mut cluster = Cluster::new(self, machines, settings);
        cluster.grow(cluster.all());
        cluster
    }

    /// A balanced cluster of seeds that started together. They get their numbers in any order: see [`Cluster::node_number`].
    #[track_caller]
    pub fn cluster_of_seeds(self, machines: usize, settings: &str) -> Cluster {
        let mut cluster = Cluster::new(self, machines, settings);
        cluster.seeds = cluster.all().collect();
        cluster.start(cluster.all());
        cluster
    }
}

impl Cluster {
    /// Empty machines, on which no node runs yet. The first is the only seed.
    pub fn new(program: Program, machines: usize, settings: &str) -> Cluster {
        let mut cluster = Cluster {
            settings: settings.to_owned(),
            seeds: vec![1],
            secret: "0123456789abcdef".repeat(4),
            program,
            machines: Vec::new(),
            root: tempfile::tempdir().unwrap(),
        };
        for _ in 0..machines {
            cluster.add_machine();
        }
        cluster
    }

    pub fn add_machine(&mut self) -> usize {
        let number = self.machines.len() + 1;
        let home = self.root().join(format!("machine{number}"));
        self.machines.push(Machine::new(self.program, home, &self.secret));
        number
    }

    /// The directory that has those of the machines.
    pub fn root(&self) -> &Path {
        self.root.path()
    }

    pub fn all(&self) -> RangeInclusive<usize> {
        1..=self.machines.len()
    }

    pub fn running(&self) -> Vec<usize> {
        self.all().filter(|machine| self[*machine].is_running()).collect()
    }

    #[track_caller]
    pub fn node(&self, machine: usize) -> &Serving {
        self[machine].node()
    }

    #[track_caller]
    pub fn node_number(&self, machine: usize) -> u32 {
        self.admin(machine).status().unwrap()["told_by"].as_u64().unwrap().try_into().unwrap()
    }

    pub fn admin(&self, machine: usize) -> Admin {
        self.program.admin(&self[machine].data)
    }

    /// Runs the words after `conclave` on a machine.
    pub fn run(&self, machine: usize, words: &str) -> Finished {
        self.admin(machine).run(words)
    }

    /// Starts or restarts nodes together. Returns when the cluster is balanced.
    #[track_caller]
    pub fn start(&mut self, machines: impl IntoIterator<Item = usize>) {
        self.start_unbalanced(machines);
        self.await_balanced();
    }

    /// Lets new nodes join in this order. Returns when the cluster is balanced.
    #[track_caller]
    pub fn grow(&mut self, machines: impl IntoIterator<Item = usize>) {
        for machine in machines {
            self.start_unbalanced([machine]);
        }
        self.await_balanced();
    }

    /// Returns when all running nodes accept clients. For a cluster that has a fault, or whose recovery the test checks.
    #[track_caller]
    pub fn start_unbalanced(&mut self, machines: impl IntoIterator<Item = usize>) {
        self.spawn(machines);
        for machine in self.running() {
            self.node(machine).await_listening();
        }
    }

    /// Returns at once. For nodes that may never serve.
    pub fn spawn(&mut self, machines: impl IntoIterator<Item = usize>) {
        let seeds: Vec<String> = self.seeds.iter().map(|seed| self[*seed].enter.to_string()).collect();
        // A node refuses a single seed without this setting.
        let founder = if seeds.len() == 1 { "initial_nodes = 1\n" } else { "" };
        let shared = format!("seeds = {seeds:?}\n{founder}{}", self.settings);

        for machine in machines {
            self[machine].spawn(&shared);
        }
    }

    /// Sends SIGTERM to nodes at once. Each must exit with success.
    #[track_caller]
    pub fn stop(&mut self, machines: impl IntoIterator<Item = usize>) {
        let nodes: Vec<Serving> = machines.into_iter().map(|machine| self[machine].take_node()).collect();
        for node in &nodes {
            node.signal(Signal::TERM);
        }
        for mut node in nodes {
            assert!(node.wait().success(), "{}", node.said());
        }
    }

    /// Sends SIGKILL to those of the nodes that run.
    pub fn crash(&mut self, machines: impl IntoIterator<Item = usize>) {
        for machine in machines {
            self[machine].crash();
        }
    }

    /// See [`Admin::await_balanced`]. Asks every node, because one may not have heard of the last start yet.
    #[track_caller]
    pub fn await_balanced(&self) {
        for machine in self.running() {
            self.admin(machine).await_balanced();
        }
    }
}

impl Index<usize> for Cluster {
    type Output = Machine;

    fn index(&self, machine: usize) -> &Machine {
        &self.machines[machine - 1]
    }
}

impl IndexMut<usize> for Cluster {
    fn index_mut(&mut self, machine: usize) -> &mut Machine {
        &mut self.machines[machine - 1]
    }
}
