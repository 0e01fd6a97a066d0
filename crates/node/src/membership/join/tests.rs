//! Nodes that form a cluster by themselves, on loopback.

mod moving;
mod twins;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_meta::NodeState;
use tokio::task::JoinHandle;

use crate::loopback::{free_port, own_host};
use crate::membership::tests::{settings_of, start_bare};
use crate::membership::{Cluster, ClusterError, ClusterSettings};
use conclave_config::Entering;

/// No step of these tests takes longer, even on a slow machine.
const LIMIT: Duration = Duration::from_secs(30);

const SECRET: &str = "b1946ac92492d2347c6235b4d2611184b1946ac92492d2347c6235b4d2611184";

/// Machines with settings and empty data directories.
struct Machines {
    root: tempfile::TempDir,
    /// Each machine's peer address and join address.
    at: Vec<(SocketAddr, SocketAddr)>,
}

/// A starting node, and its last report of what it waits for.
struct Starting(JoinHandle<Result<Cluster, ClusterError>>, Arc<Mutex<String>>);

impl Machines {
    fn new(count: usize) -> Machines {
        let host: Ipv4Addr = own_host();
        let held: Vec<_> = (0..2 * count).map(|_| free_port(host).unwrap()).collect();
        let ports: Vec<_> = held.iter().map(|port| port.local_addr().unwrap()).collect();
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("secret"), SECRET).unwrap();
        Machines { root, at: ports.chunks(2).map(|pair| (pair[0], pair[1])).collect() }
    }

    fn dir(&self, machine: usize) -> PathBuf {
        self.root.path().join(format!("disk{machine}"))
    }

    /// The first three machines are the seeds.
    fn settings(&self, machine: usize) -> ClusterSettings {
        let (peers, door) = self.at[machine];
        let entering = Entering {
            seeds: self.at.iter().take(3).map(|(_, door)| door.to_string()).collect(),
            secret_file: self.root.path().join("secret"),
            listen: Some(door),
            cluster: None,
            never: false,
        };
        ClusterSettings {
            peer_listen: Some(peers),
            peer_advertise: Some(peers.to_string()),
            entering: Some(entering),
            initial_nodes: 3,
            ..settings_of(self.dir(machine))
        }
    }

    fn start(&self, machine: usize) -> Starting {
        self.start_with(self.settings(machine))
    }

    fn start_with(&self, settings: ClusterSettings) -> Starting {
        let said = Arc::new(Mutex::new(String::new()));
        let heard = said.clone();
        let starting = tokio::spawn(async move {
            let waits = move |why| *heard.lock().unwrap() = why;
            start_bare(settings, &waits).await
        });
        Starting(starting, said)
    }
}

impl Starting {
    async fn done(self) -> Cluster {
        let said = self.1.clone();
        match tokio::time::timeout(LIMIT, self.0).await {
            Ok(started) => started.unwrap().unwrap(),
            Err(_) => panic!("it waits {}", said.lock().unwrap()),
        }
    }

    async fn waits(&self, text: &str) {
        let looking = async {
            while !self.1.lock().unwrap().contains(text) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        assert!(tokio::time::timeout(LIMIT, looking).await.is_ok(), "it waits {}", self.1.lock().unwrap());
    }
}

fn name(cluster: &Cluster) -> String {
    cluster.0.identity.record.cluster.clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_directories_become_one_cluster_and_a_lost_disk_is_followed() {
    let machines = Machines::new(4);
    let (third, first) = (machines.start(2), machines.start(0));
    // Two of the three seeds run. They must wait, because the third may already belong to a cluster.
    first.waits("for all seeds").await;
    let (second, fourth) = (machines.start(1), machines.start(3));
    let mut nodes = Vec::new();
    for starting in [first, second, third, fourth] {
        nodes.push(starting.done().await);
    }
    assert!(nodes.iter().all(|node| name(node) == name(&nodes[0])));
    let meta = nodes[0].meta();
    assert_eq!(meta.borrow().topology().nodes().len(), 4);
    let mut ready = nodes[0].meta();
    let placed = ready.wait_for(|meta| {
        (0..meta.topology().shards()).all(|shard| meta.topology().placement(shard).is_some_and(|place| place.voters.len() == 3))
    });
    tokio::time::timeout(LIMIT, placed).await.expect("all shards have three replicas").unwrap();

    // A machine comes back without its disk.
    let (lost, number) = (nodes.remove(1), nodes[0].me().borrow().node);
    let old = lost.me().borrow().node;
    lost.end().await;
    std::fs::remove_dir_all(machines.dir(1)).unwrap();
    let back = machines.start(1).done().await;
    let new = back.me().borrow().node;
    assert!(new > 4 && new != number && name(&back) == name(&nodes[0]));
    let mut meta = nodes[0].meta();
    let gone = meta.wait_for(|meta| !meta.topology().nodes().contains_key(&old));
    tokio::time::timeout(LIMIT, gone).await.expect("the old node is removed").unwrap();
    assert!(nodes[0].meta().borrow().topology().nodes().values().all(|entry| entry.state == NodeState::Member));
    for node in nodes.iter().chain([&back]) {
        node.end().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_does_not_belong_to_the_cluster_is_told_why_it_waits() {
    let machines = Machines::new(4);
    let nodes = [machines.start(0), machines.start(1), machines.start(2)];
    let mut running = Vec::new();
    for starting in nodes {
        running.push(starting.done().await);
    }
    let mut stranger = machines.settings(3);
    let other = machines.root.path().join("other");
    std::fs::write(&other, "a".repeat(64)).unwrap();
    stranger.entering.as_mut().unwrap().secret_file = other.clone();
    let stranger = machines.start_with(stranger);
    stranger.waits("does not accept our secret").await;
    // The file is read at each use, so a second secret admits the new node without any restart.
    std::fs::write(machines.root.path().join("secret"), format!("{SECRET}\n{}\n", "a".repeat(64))).unwrap();
    running.push(stranger.done().await);
    assert_eq!(name(&running[3]), name(&running[0]));
    for node in running {
        node.end().await;
    }
}

#[tokio::test]
async fn a_node_that_must_not_enter_says_what_may_be_wrong() {
    let machines = Machines::new(1);
    let mut settings = machines.settings(0);
    settings.entering.as_mut().unwrap().never = true;
    let refused = machines.start_with(settings.clone()).0.await.unwrap().err().unwrap().to_string();
    assert!(refused.contains("is its disk mounted?"), "{refused}");
    std::fs::write(machines.root.path().join("secret"), "short\n").unwrap();
    let refused = machines.start_with(settings).0.await.unwrap().err().unwrap().to_string();
    assert!(refused.contains("secret:1: the secret has 5 bytes"), "{refused}");
}
