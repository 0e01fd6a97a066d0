//! What an operator sees when a node starts on an old copy of its volume, and the ways out.

use std::fs;
use std::process::Command;

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_testkit::{Admin, Cluster, Execute};
use serde_json::Value;

use crate::common::CONCLAVE;

const SETTINGS: &str = "shards = 3";

fn await_alarm(admin: &Admin, is_raised: bool) {
    admin.await_status("a change of the alarm", |status: &Value| status.to_string().contains("\"peer_refused\"") == is_raised);
}

/// This is no set-up: a node that is wrongly refused never becomes healthy.
fn assert_all_return(cluster: &mut Cluster) {
    cluster.spawn(cluster.all());
    for machine in cluster.all() {
        cluster.admin(machine).await_status("three healthy nodes", |status: &ClusterStatus| status.may_stop.len() == 3);
    }
}

#[test]
fn an_old_volume_stays_refused_and_raises_an_alarm_until_the_right_one_is_back() {
    let mut cluster = CONCLAVE.cluster_of_seeds(3, SETTINGS);
    let first = cluster.admin(1);
    let three = cluster.node_number(3);
    cluster.crash(cluster.all());

    let dir = cluster[3].data.clone();
    let old = dir.with_extension("old");
    let right = dir.with_extension("right");
    Command::new("cp").arg("-a").args([&dir, &old]).execute().success();

    assert_all_return(&mut cluster);
    cluster.crash([3]);
    fs::rename(&dir, &right).unwrap();
    fs::rename(&old, &dir).unwrap();
    for words in ["mount the right one", "this directory stays refused"] {
        cluster.spawn([3]);
        cluster.node(3).await_said(words);
        assert!(!cluster[3].await_exit().success());
    }
    await_alarm(&first, true);

    // The refused node calls nobody any more, so its peers must remember.
    cluster.crash([1, 2]);
    cluster.spawn([1, 2]);
    await_alarm(&first, true);
    let (_, status) = first.run("cluster status").outcome();
    assert!(status.contains(&format!("conclave cluster remove {three}")), "{status}");

    CONCLAVE.command(&["backup", "salvage", "--accept-loss"]).arg(dir.with_extension("backup")).arg(&dir).execute().success();

    fs::rename(&dir, &old).unwrap();
    fs::rename(&right, &dir).unwrap();
    cluster.start_unbalanced([3]);
    await_alarm(&first, false);
}

#[test]
fn a_cluster_from_a_restored_backup_refuses_no_node_after_a_crash() {
    let mut cluster = CONCLAVE.cluster_of_seeds(3, SETTINGS);
    let dirs = [1, 2, 3].map(|machine| cluster[machine].data.clone());
    let backup = dirs[0].with_extension("backup");
    cluster.admin(1).succeeds("user add romeo", "added");
    cluster.crash(cluster.all());

    CONCLAVE.command(&["backup", "salvage", "--accept-loss"]).arg(&backup).args(&dirs).execute().success();
    dirs.iter().for_each(|dir| fs::remove_dir_all(dir).unwrap());
    CONCLAVE.at(&dirs[0], &["backup", "restore"]).arg(&backup).execute().success();

    cluster.spawn([1]);
    cluster.admin(1).await_status("the restored node", |status: &ClusterStatus| status.nodes_to_join.is_some());
    cluster.admin(1).fails("cluster wait --timeout 2", "2 of the nodes in `seeds`");
    cluster.crash([1]);

    for _ in 0..2 {
        assert_all_return(&mut cluster);
        cluster.admin(3).succeeds("user list", "romeo");
        cluster.crash(cluster.all());
    }
    assert!(!dirs[0].join("restored").exists(), "a cluster that shrinks would wait for its former nodes");
}
