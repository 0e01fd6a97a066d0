//! What an operator sees when a node starts on an old copy of its volume, and the ways out.

use std::fs;
use std::process::Command;

use conclave_testkit::{Execute, Serving, within};

use crate::bad_hour::{expect, healthy, typed};
use crate::common::CONCLAVE;
use crate::rolling::{LIMIT, Machines};

fn await_alarm(node: &Serving, is_raised: bool) {
    within(LIMIT, "a change of the alarm", || {
        let (_, status) = typed(node, "cluster status --json");
        (status.contains("\"groups\"") && status.contains("\"peer_refused\"") == is_raised).then_some(())
    });
}

#[test]
fn an_old_volume_stays_refused_and_raises_an_alarm_until_the_right_one_is_back() {
    let machines = Machines::new(3);
    let dir = healthy(&machines)[2].0.dir.clone();
    let old = dir.with_extension("old");
    let right = dir.with_extension("right");
    Command::new("cp").arg("-a").args([&dir, &old]).execute().success();

    let [(first, _), second, (third, three)] = healthy(&machines);
    drop(third);
    fs::rename(&dir, &right).unwrap();
    fs::rename(&old, &dir).unwrap();
    for words in ["mount the right one", "this directory stays refused"] {
        let mut refused = machines.start(2);
        refused.await_said(words);
        assert!(!refused.wait().success());
    }
    await_alarm(&first, true);

    // The refused node calls nobody any more, so its peers must remember.
    drop((first, second));
    let [first, _second] = [0, 1].map(|machine| machines.start(machine));
    await_alarm(&first, true);
    let (_, status) = typed(&first, "cluster status");
    assert!(status.contains(&format!("conclave cluster remove {three}")), "{status}");

    CONCLAVE.command(&["backup", "salvage", "--accept-loss"]).arg(dir.with_extension("backup")).arg(&dir).execute().success();

    fs::rename(&dir, &old).unwrap();
    fs::rename(&right, &dir).unwrap();
    let _third = machines.start(2).listening();
    await_alarm(&first, false);
}

#[test]
fn a_cluster_from_a_restored_backup_refuses_no_node_after_a_crash() {
    let machines = Machines::new(3);
    let nodes = healthy(&machines);
    let dirs = nodes.each_ref().map(|(node, _)| node.dir.clone());
    let backup = dirs[0].with_extension("backup");
    expect(&nodes[0].0, "user add romeo", true, "added");
    drop(nodes);

    CONCLAVE.command(&["backup", "salvage", "--accept-loss"]).arg(&backup).args(&dirs).execute().success();
    dirs.iter().for_each(|dir| fs::remove_dir_all(dir).unwrap());
    CONCLAVE.at(&dirs[0], &["backup", "restore"]).arg(&backup).execute().success();

    for _ in 0..2 {
        let nodes = healthy(&machines);
        expect(&nodes[2].0, "user list", true, "romeo");
    }
}
