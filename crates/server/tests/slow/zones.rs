//! Zones, `shard_replicas` and repairs, as an operator sees them.

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_preload::Orders;
use conclave_testkit::Cluster;

use crate::archive::{log_in, make_room, texts};
use crate::common::CONCLAVE;
use crate::common::monitor::{Monitor, WITH_METRICS};
use crate::faulty_disk::{self, nearly_full};

fn empty_machines(count: usize) -> Cluster {
    Cluster::new(CONCLAVE, count, &format!("{WITH_METRICS}shards = 2"))
}

#[track_caller]
fn await_survival(cluster: &Cluster, node: usize, summary: &str) -> ClusterStatus {
    let is_reached = |status: &ClusterStatus| status.survives.summary == summary && status.moves_pending == 0;
    cluster.admin(node).await_status(&format!("a cluster that survives {summary}"), is_reached)
}

#[test]
fn a_growing_cluster_survives_a_zone_and_with_five_replicas_two_nodes() {
    let mut cluster = empty_machines(5);
    for (node, zone) in cluster.all().zip(["a", "a", "b", "b", "c"]) {
        cluster[node].settings = format!("zone = '{zone}'");
    }

    // The fifth node joins while replicas still move.
    for node in 1..=4 {
        cluster.start_unbalanced([node]);
    }
    assert!(cluster.run(1, "settings set shard_replicas 5").failure().contains("need five nodes, and the cluster has 4"));

    cluster.start_unbalanced([5]);
    await_survival(&cluster, 5, "any one zone");
    make_room(cluster.node(5)).say("annals", "night");

    cluster.run(5, "settings set shard_replicas 5").success();
    await_survival(&cluster, 5, "any one zone, or any two nodes");
    Monitor::of(cluster.node(5)).await_value("conclave_survives_nodes", 2);

    cluster.run(5, "settings set shard_replicas 3").success();
    await_survival(&cluster, 5, "any one zone");
    Monitor::of(cluster.node(5)).await_value("conclave_survives_zone", 1);

    cluster.crash([1, 2]);
    await_survival(&cluster, 5, "no failure, because node 1 is down, and node 2 is down");
    Monitor::of(cluster.node(5)).await_value("conclave_survives_zone", 0);
    assert_eq!(texts(&mut log_in(cluster.node(5))), "night");
}

#[test]
fn a_repair_waits_for_disk_space_and_says_so() {
    let mut cluster = empty_machines(4);
    let disk = faulty_disk::attach(&mut cluster[4], Orders::default());
    cluster.grow(cluster.all());
    await_survival(&cluster, 4, "any one node");
    disk.order(&nearly_full()).unwrap();

    cluster.run(2, "settings set repair_after_seconds 1").success();
    cluster.crash([1]);
    cluster.admin(2).await_status_with("the nodes that could take them lack the disk space");

    disk.order(&Orders::default()).unwrap();
    assert!(await_survival(&cluster, 2, "any one node").nodes[0].absent);
}
