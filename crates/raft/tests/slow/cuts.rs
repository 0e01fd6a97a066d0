//! Wires between nodes that are cut, also in one direction alone.
//!
//! The long form: `CONCLAVE_ROUNDS=10 cargo test -p conclave-raft --test slow cuts::`

use crate::cluster::{MapCluster, MapPlan, until, within};
use crate::record::MapClients;
use crate::rounds;
use std::time::Duration;

/// For another leader, on a busy machine.
const ELECTION_LIMIT: Duration = Duration::from_secs(20);

/// A cluster whose wires can be cut, and clients that can reach every node all the time.
fn wired() -> (MapCluster, MapClients) {
    MapCluster::with_clients(MapPlan { groups: 3, wired: true, ..MapPlan::default() })
}

fn finish(cluster: &MapCluster, clients: MapClients) {
    cluster.wires().mend_all();
    clients.await_each_group();
    cluster.finish(clients);
}

/// In each round, `isolate` cuts wires of group 1's leader and waits for the effect. Then all wires are mended.
fn each_round(isolate: impl Fn(&MapCluster, &MapClients, u64)) {
    let (cluster, clients) = wired();
    for _ in 0..rounds(2) {
        clients.await_commits(40);
        isolate(&cluster, &clients, cluster.leader(1));
        cluster.wires().mend_all();
        clients.await_each_group();
    }
    finish(&cluster, clients);
}

/// Another node leads group 1, and commits.
fn await_other(cluster: &MapCluster, clients: &MapClients, old: u64) {
    within(ELECTION_LIMIT, &format!("another leader than {old}"), || cluster.leader_now(1).filter(|leader| *leader != old));
    clients.await_each_group();
}

#[test]
fn a_leader_without_any_wire_is_replaced() {
    each_round(|cluster, clients, leader| {
        for other in cluster.others(leader) {
            cluster.wires().cut(leader, other);
            cluster.wires().cut(other, leader);
        }
        await_other(cluster, clients, leader);
    });
}

#[test]
fn a_leader_that_hears_but_is_not_heard_is_replaced() {
    each_round(|cluster, clients, leader| {
        cluster.others(leader).iter().for_each(|other| cluster.wires().cut(leader, *other));
        await_other(cluster, clients, leader);
    });
}

/// It cannot commit, and must not say that it leads.
#[test]
fn a_leader_that_is_heard_but_does_not_hear_says_no_more_that_it_leads() {
    each_round(|cluster, _, leader| {
        cluster.others(leader).iter().for_each(|other| cluster.wires().cut(*other, leader));
        let what = format!("node {leader} does not say that it leads");
        until(ELECTION_LIMIT, &what, || !cluster.ask(leader, "lead 1").starts_with("us "));
    });
}

/// One wire less, in one direction: a majority has all the others.
#[test]
fn one_cut_wire_does_not_matter() {
    let (cluster, clients) = wired();
    for (from, to) in [(1, 2), (2, 1), (2, 3)] {
        cluster.wires().cut(from, to);
        clients.await_each_group();
        clients.await_commits(40);
        cluster.wires().mend_all();
        clients.await_each_group();
    }
    finish(&cluster, clients);
}
