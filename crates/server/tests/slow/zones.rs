//! Zones, `shard_replicas` and repairs, as an operator sees them.

use std::process::Command;
use std::time::Duration;

use conclave_preload::{Disk, LimitedVolume, Orders};
use conclave_server::admin::cluster::ClusterStatus;
use conclave_testkit::{Finished, Serving, poll};
use rustix::process::Signal;

use crate::archive::{log_in, make_room, texts};
use crate::common::CONCLAVE;
use crate::common::monitor::{Monitor, WITH_METRICS};
use crate::full_disk::variables;
use crate::rolling::{LIMIT, Machines};

fn start(machines: &Machines, machine: usize, more: &str) -> Serving {
    machines.start_with(machine, 1, &format!("shards = 2\ninitial_nodes = 1\n{WITH_METRICS}{more}")).listening()
}

pub fn start_on_disk(machines: &Machines, machine: usize, settings: &str, orders: &Orders) -> (Serving, Disk) {
    let data = machines.data(machine);
    std::fs::create_dir(&data).unwrap();
    let disk = Disk::new(&data, &data.with_file_name("journal")).unwrap();

    let mut preloaded = Command::new("conclave");
    disk.preload(&mut preloaded, orders).unwrap();
    (machines.start_in(machine, 1, settings, &variables(&preloaded)).listening(), disk)
}

/// The disk is not full, but has less than twice its reserve of 1 GiB.
pub fn nearly_full() -> Orders {
    Orders { volume: Some(LimitedVolume { size: 20_000 << 20, taken: 18_200 << 20 }), ..Orders::default() }
}

fn set(node: &Serving, key: &str, value: &str) -> Finished {
    CONCLAVE.run(&node.dir, &["settings", "set", key, value])
}

#[track_caller]
fn await_survival(node: &Serving, summary: &str) -> ClusterStatus {
    poll(LIMIT, Duration::from_millis(200), || {
        let text = CONCLAVE.run(&node.dir, &["cluster", "status", "--json"]).stdout;
        let status = serde_json::from_str::<ClusterStatus>(&text).ok();
        status.filter(|status| status.survives.summary == summary && status.moves_pending == 0).ok_or(text)
    })
}

#[test]
fn a_growing_cluster_survives_a_zone_and_with_five_replicas_two_nodes() {
    let machines = Machines::new(5);
    let start = |machine: usize| start(&machines, machine, &format!("zone = \"{}\"\n", ["a", "a", "b", "b", "c"][machine]));
    let mut nodes: Vec<Serving> = (0..4).map(start).collect();
    assert!(set(&nodes[0], "shard_replicas", "5").failure().contains("need five nodes, and the cluster has 4"));

    nodes.push(start(4));
    await_survival(&nodes[4], "any one zone");
    make_room(&nodes[4]).say("annals", "night");

    set(&nodes[4], "shard_replicas", "5").success();
    await_survival(&nodes[4], "any one zone, or any two nodes");
    Monitor::of(&nodes[4]).await_value("conclave_survives_nodes", 2);

    set(&nodes[4], "shard_replicas", "3").success();
    await_survival(&nodes[4], "any one zone");
    Monitor::of(&nodes[4]).await_value("conclave_survives_zone", 1);

    nodes[0].end(Signal::KILL);
    nodes[1].end(Signal::KILL);
    await_survival(&nodes[4], "no failure, because node 1 is down, and node 2 is down");
    Monitor::of(&nodes[4]).await_value("conclave_survives_zone", 0);
    assert_eq!(texts(&mut log_in(&nodes[4])), "night");
}

#[test]
fn a_repair_waits_for_disk_space_and_says_so() {
    let machines = Machines::new(4);
    let mut nodes: Vec<Serving> = (0..3).map(|machine| start(&machines, machine, "")).collect();

    let (fourth, disk) = start_on_disk(&machines, 3, "initial_nodes = 1\n", &Orders::default());
    nodes.push(fourth);
    await_survival(&nodes[3], "any one node");
    disk.order(&nearly_full()).unwrap();

    set(&nodes[1], "repair_after_seconds", "1").success();
    nodes[0].end(Signal::KILL);
    poll(LIMIT, Duration::from_millis(200), || {
        let status = CONCLAVE.run(&nodes[1].dir, &["cluster", "status", "--json"]).stdout;
        status.contains("the nodes that could take them lack the disk space").then_some(()).ok_or(status)
    });

    disk.order(&Orders::default()).unwrap();
    assert!(await_survival(&nodes[1], "any one node").nodes[0].absent);
}
