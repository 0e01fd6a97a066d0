//! Three machines with nothing but their settings become one cluster, all nodes are restarted one after the other, and at last all of them are stopped at once.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use conclave_node::loopback::{free_port, own_host};
use conclave_server::admin::cluster::ClusterStatus;
use conclave_testkit::{Execute, Finished, Serving, WITHOUT_TLS};
use rustix::process::Signal;

use crate::common::CONCLAVE;

/// No step of this test takes longer, even on a slow machine.
pub const LIMIT: Duration = Duration::from_secs(90);

/// Asks for a restart of a node, and waits until that is done.
const RESTART: &str = "echo '{address}' > restart.new && mv restart.new restart && while [ -e restart ]; do sleep 0.05; done";

pub struct Machines {
    root: tempfile::TempDir,
    at: Vec<(SocketAddr, SocketAddr)>,
}

impl Machines {
    pub fn new(count: usize) -> Machines {
        let host = own_host();
        let held: Vec<_> = (0..2 * count).map(|_| free_port(host).unwrap()).collect();
        let ports: Vec<_> = held.iter().map(|port| port.local_addr().unwrap()).collect();
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("secret"), "0123456789abcdef".repeat(4)).unwrap();
        (0..count).for_each(|machine| std::fs::create_dir(root.path().join(machine.to_string())).unwrap());
        Machines { root, at: ports.chunks(2).map(|pair| (pair[0], pair[1])).collect() }
    }

    pub fn start(&self, machine: usize) -> Serving {
        self.start_with(machine, self.at.len(), "shards = 6\n")
    }

    /// The first `seeds` machines are the seeds. `more` has further settings.
    pub fn start_with(&self, machine: usize, seeds: usize, more: &str) -> Serving {
        self.start_in(machine, seeds, more, &[])
    }

    pub fn start_in(&self, machine: usize, seeds: usize, more: &str, environment: &[(&str, &str)]) -> Serving {
        let (peers, door) = self.at[machine];
        let seeds: Vec<String> = self.at[..seeds].iter().map(|(_, door)| door.to_string()).collect();
        let secret = self.root.path().join("secret");
        let settings = format!(
            "{WITHOUT_TLS}peer_listen = \"{peers}\"\npeer_advertise = \"{peers}\"\nenter_listen = \"{door}\"\nseeds = {seeds:?}\n\
             cluster_secret_file = {secret:?}\n{more}"
        );
        CONCLAVE.spawn_serve(&self.root.path().join(machine.to_string()), &settings, environment)
    }

    pub fn data(&self, machine: usize) -> PathBuf {
        self.root.path().join(machine.to_string()).join("data")
    }

    /// A command for the node of a machine.
    pub fn command(&self, machine: usize, words: &[&str]) -> Command {
        let mut command = CONCLAVE.at(&self.data(machine), &[&["cluster"], words].concat());
        command.current_dir(self.root.path());
        command
    }

    fn status(&self) -> ClusterStatus {
        serde_json::from_str(&self.command(0, &["status", "--json"]).execute().success()).unwrap()
    }

    /// Restarts the nodes that [`RESTART`] names.
    fn serve_restarts(&self, nodes: &mut [Serving], until: &AtomicBool) -> Vec<usize> {
        let (asked, mut restarted) = (self.root.path().join("restart"), Vec::new());
        while !until.load(Ordering::Relaxed) {
            let Ok(address) = std::fs::read_to_string(&asked) else {
                std::thread::sleep(Duration::from_millis(20));
                continue;
            };
            let machine = self.at.iter().position(|(peers, _)| peers.to_string() == address.trim()).unwrap();
            assert!(nodes[machine].end(Signal::TERM).success());
            nodes[machine] = self.start(machine);
            restarted.push(machine);
            std::fs::remove_file(&asked).unwrap();
        }
        restarted
    }
}

fn lives(status: &ClusterStatus) -> BTreeMap<u32, u32> {
    status.nodes.iter().map(|node| (node.node, node.incarnation)).collect()
}

#[test]
fn a_cluster_forms_is_restarted_node_by_node_and_stops() {
    let machines = Machines::new(3);
    let mut nodes: Vec<Serving> = (0..3).rev().map(|machine| machines.start(machine)).collect();
    nodes.reverse();
    nodes.iter().for_each(|node| drop(node.await_said("listening for clients on ")));
    machines.command(0, &["wait"]).execute().success();
    let before = lives(&machines.status());
    assert_eq!(before.len(), 3);

    let done = AtomicBool::new(false);
    let (rolled, restarted) = std::thread::scope(|scope| {
        let restarts = scope.spawn(|| machines.serve_restarts(&mut nodes, &done));
        let rolled = machines.command(0, &["roll", "--run", RESTART]).output();
        done.store(true, Ordering::Relaxed);
        (rolled, restarts.join().unwrap())
    });
    let told = Finished::from(rolled.unwrap()).success();
    assert!(told.contains("all nodes are done"), "{told}");
    assert!(!told.contains("cluster remove") && !told.contains("conclave serve"), "a restart needs no advice: {told}");
    assert_eq!(restarted.len(), 3, "{told}");
    let after = lives(&machines.status());
    assert!(before.iter().all(|(node, life)| after[node] > *life), "{before:?} {after:?}");

    stop_all(&machines, &mut nodes);
}

/// If each node waited for the others to be there, none could end.
fn stop_all(machines: &Machines, nodes: &mut [Serving]) {
    let began = Instant::now();
    let drains: Vec<_> =
        (0..3).map(|machine| machines.command(machine, &["drain", "--self", "--when-safe", "--wait"]).spawn().unwrap()).collect();
    for (machine, mut drain) in drains.into_iter().enumerate() {
        assert!(drain.wait().unwrap().success(), "machine {machine}");
        nodes[machine].signal(Signal::TERM);
    }
    nodes.iter_mut().for_each(|node| assert!(node.wait().success()));
    assert!(began.elapsed() < LIMIT, "it took {:?}", began.elapsed());
}
