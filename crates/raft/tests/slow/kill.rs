//! kill -9 under load: of one node, of the one that leads most, of all.
//!
//! The long form: `CONCLAVE_ROUNDS=20 cargo test -p conclave-raft --test slow kill::`

use crate::cluster::{MapCluster, MapPlan, SMALL};
use crate::rounds;
use conclave_preload::Dice;

/// Commits between two deaths.
const BETWEEN: u64 = 60;

#[test]
fn one_node_after_the_other() {
    let (mut cluster, clients) = MapCluster::with_clients(MapPlan { arguments: SMALL, ..MapPlan::default() });
    let mut dice = Dice::new(7);
    for round in 0..rounds(4) {
        clients.await_commits(BETWEEN + dice.below(BETWEEN));
        let victim = 1 + dice.below(3);
        cluster.kill(&[victim]);
        let took = clients.await_each_group();
        println!("round {round}: node {victim} killed, groups commit again after {took:?}");
        cluster.start_node(victim);
    }
    cluster.finish(clients);
}

#[test]
fn all_nodes_at_once() {
    let (mut cluster, clients) = MapCluster::with_clients(MapPlan { arguments: SMALL, ..MapPlan::default() });
    let mut dice = Dice::new(8);
    for round in 0..rounds(3) {
        clients.await_commits(BETWEEN + dice.below(BETWEEN));
        let all = cluster.ids();
        cluster.kill(&all);
        cluster.start_all();
        let took = clients.await_each_group();
        println!("round {round}: all killed, groups commit again after {took:?}");
    }
    cluster.finish(clients);
}
