//! Three machines with nothing but their settings become one cluster, all nodes are restarted one after the other, and at last all of them are stopped at once.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_testkit::{Cluster, Finished};
use rustix::process::Signal;

use crate::common::CONCLAVE;

/// The stop of all nodes takes no longer, even on a slow machine.
const STOP_MAX: Duration = Duration::from_secs(90);

/// Asks for a restart of a node, and waits until that is done.
const RESTART: &str = "echo '{address}' > restart.new && mv restart.new restart && while [ -e restart ]; do sleep 0.05; done";

/// Restarts the nodes that [`RESTART`] names. Only `cluster roll` waits for them.
fn serve_restarts(cluster: &mut Cluster, until: &AtomicBool) -> Vec<usize> {
    let asked = cluster.root().join("restart");
    let mut restarted = Vec::new();
    while !until.load(Ordering::Relaxed) {
        let Ok(address) = std::fs::read_to_string(&asked) else {
            std::thread::sleep(Duration::from_millis(20));
            continue;
        };

        let machine = cluster.all().find(|machine| cluster[*machine].peer.to_string() == address.trim()).unwrap();
        cluster.stop([machine]);
        cluster.spawn([machine]);
        restarted.push(machine);
        std::fs::remove_file(&asked).unwrap();
    }
    restarted
}

/// Runs `cluster roll`. Returns the machines that it has restarted, too.
pub fn roll(cluster: &mut Cluster) -> (Finished, Vec<usize>) {
    let mut roll = cluster.admin(1).command("cluster roll");
    roll.args(["--run", RESTART]).current_dir(cluster.root());

    let done = AtomicBool::new(false);
    let (rolled, restarted) = std::thread::scope(|scope| {
        let restarts = scope.spawn(|| serve_restarts(cluster, &done));
        let rolled = roll.output();
        done.store(true, Ordering::Relaxed);
        (rolled, restarts.join().unwrap())
    });
    (rolled.unwrap().into(), restarted)
}

fn lives(cluster: &Cluster) -> BTreeMap<u32, u32> {
    let status: ClusterStatus = serde_json::from_str(&cluster.run(1, "cluster status --json").success()).unwrap();
    status.nodes.iter().map(|node| (node.node, node.incarnation)).collect()
}

#[test]
fn a_cluster_forms_is_restarted_node_by_node_and_stops() {
    let mut cluster = Cluster::new(CONCLAVE, 3, "shards = 6");
    cluster.seeds = vec![1, 2, 3];
    cluster.start_unbalanced([3, 2, 1]);
    cluster.run(1, "cluster wait").success();
    let before = lives(&cluster);
    assert_eq!(before.len(), 3);

    let (rolled, restarted) = roll(&mut cluster);
    let told = rolled.success();
    assert!(told.contains("all nodes are done"), "{told}");
    assert!(!told.contains("cluster remove") && !told.contains("conclave serve"), "a restart needs no advice: {told}");
    assert_eq!(restarted.len(), 3, "{told}");
    let after = lives(&cluster);
    assert!(before.iter().all(|(node, life)| after[node] > *life), "{before:?} {after:?}");

    stop_all(&mut cluster);
}

/// If each node waited for the others to be there, none could end.
fn stop_all(cluster: &mut Cluster) {
    let began = Instant::now();
    let drains =
        [1, 2, 3].map(|machine| cluster.admin(machine).command("cluster drain --self --when-safe --wait").spawn().unwrap());
    for (machine, mut drain) in cluster.all().zip(drains) {
        assert!(drain.wait().unwrap().success(), "machine {machine}");
        cluster.node(machine).signal(Signal::TERM);
    }
    for machine in cluster.all() {
        assert!(cluster[machine].await_exit().success(), "machine {machine}");
    }
    assert!(began.elapsed() < STOP_MAX, "it took {:?}", began.elapsed());
}
