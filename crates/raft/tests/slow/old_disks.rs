//! A node that was put back to a snapshot of its disk is refused, even by a peer that was away meanwhile. A sound node never is.

use std::fs;
use std::process::Command;
use std::time::Duration;

use conclave_preload::{LimitedVolume, Orders};
use conclave_raft::{GroupId, Stopped};

use crate::cluster::{MapCluster, MapPlan, until};
use crate::damage::{assert_refused, copy_tree};

/// The timeout of a wait, long enough for a busy machine.
const LIMIT: Duration = Duration::from_secs(30);

fn commit(cluster: &MapCluster, count: usize, value: &str) {
    for _ in 0..count {
        cluster.ask_leader_until(1, &format!("put 1 key {value}"), |answer| answer.starts_with("committed "));
    }
}

/// Node 1 has applied entries that node 2 has forgotten, and is stopped. Nodes 2 and 3 run, and have committed others.
fn forked(arguments: &[&str]) -> MapCluster {
    let mut cluster = MapCluster::start(MapPlan { groups: 1, arguments, ..MapPlan::default() });
    commit(&cluster, 1, "shared");
    let dir = cluster.node(2).dir.clone();
    let snapshot = dir.with_extension("snapshot");
    cluster.kill(&[2, 3]);
    copy_tree(&dir, &snapshot);

    cluster.start_node(2);
    // Node 2 could win the same term on both sides, and their entries would have the same ids.
    until(LIMIT, "node 1 leads", || {
        cluster.ask(2, "transfer 1 1");
        cluster.leader_now(1) == Some(1)
    });
    commit(&cluster, 20, "old");
    cluster.ask(1, "checkpoint 1");
    let old_term = term(&cluster, 1);

    cluster.kill(&[1, 2]);
    fs::remove_dir_all(&dir).expect("a directory");
    fs::rename(&snapshot, &dir).expect("a directory");
    cluster.start_node(2);
    cluster.start_node(3);
    commit(&cluster, 1, "new");

    // The copy overtakes the original in starts, terms and frames.
    loop {
        cluster.kill(&[2, 3]);
        cluster.start_node(2);
        cluster.start_node(3);
        commit(&cluster, 40, "new");
        if term(&cluster, 2) > old_term {
            return cluster;
        }
    }
}

fn term(cluster: &MapCluster, node: u64) -> u64 {
    cluster.status_number(node, 1, "term").expect("a term")
}

#[test]
fn an_old_copy_that_has_overtaken_the_original_is_refused_for_good() {
    let mut cluster = forked(&[]);
    cluster.kill(&[3]);
    cluster.start_node(1);
    let said = cluster.node(2).ended().said;
    assert!(said.contains("node 1 rejected this node: node 2 runs from a copy"), "{said}");

    cluster.kill(&[1]);
    assert_refused(&mut cluster, 2, &["stays refused", "node 1 rejected this node", "mount the right one"]);
}

#[test]
fn a_replica_exits_when_its_leader_has_another_history() {
    let mut cluster = forked(&[]);
    cluster.kill(&[2]);
    assert_refused(&mut cluster, 1, &["group 1 has two histories", "Keep all data directories"]);
    await_fork_noted(&cluster);
}

fn await_fork_noted(cluster: &MapCluster) {
    until(LIMIT, "the leader knows of the fork", || cluster.ask(3, "forked 1") == "true");
    assert_eq!(cluster.ask(3, "forked 2"), "false");
}

#[test]
fn a_snapshot_does_not_overwrite_another_history() {
    let mut cluster = forked(&["--keep-entries", "0"]);
    until(LIMIT, "the log is purged beyond the end of node 1", || {
        commit(&cluster, 10, "new");
        cluster.ask(3, "checkpoint 1");
        cluster.status_number(3, 1, "purged") > Some(50)
    });
    cluster.ask(2, "checkpoint 1");
    cluster.kill(&[2]);

    assert_refused(&mut cluster, 1, &["group 1 has two histories"]);
    await_fork_noted(&cluster);

    // The commit syncs the log of node 3, and so its note.
    cluster.start_node(2);
    commit(&cluster, 1, "new");
    cluster.kill(&[2, 3]);
    cluster.start_node(3);
    await_fork_noted(&cluster);

    cluster.kill(&[3]);
    let [one, two, three] = [1, 2, 3].map(|node| Stopped::open(&cluster.node(node).dir).expect("a directory"));
    assert!(one.contradicts(&three, GroupId(1)).is_some());
    assert_eq!(two.contradicts(&three, GroupId(1)), None);
}

#[test]
fn a_sound_node_gets_in_after_power_losses_crash_loops_and_unrecorded_starts() {
    let mut cluster = MapCluster::start(MapPlan { groups: 1, forgetful: true, ..MapPlan::default() });
    // From here on, each commit needs node 2.
    cluster.kill(&[3]);
    let file = cluster.node(2).dir.join("starts");
    let first_start = fs::read(&file).expect("a file");

    for round in 0..3 {
        commit(&cluster, 5, "before");
        cluster.lose_power(&[2], Some(round));
        for _ in 0..3 {
            cluster.node(2).start().expect("a start");
            cluster.lose_power(&[2], None);
        }

        // An older version leaves the file as it was.
        if round == 1 {
            fs::write(&file, &first_start).expect("a file");
        }
        cluster.start_node(2);
    }

    cluster.start_node(3);
    cluster.kill(&[1]);
    commit(&cluster, 5, "after");
}

#[test]
fn a_start_leaves_the_last_free_bytes_to_the_log() {
    let mut cluster = MapCluster::start(MapPlan { nodes: 1, groups: 1, forgetful: true, ..MapPlan::default() });
    cluster.kill(&[1]);
    let dir = cluster.node(1).dir.clone();
    fs::remove_file(dir.join("starts")).expect("a file");

    let measured = Command::new("du").arg("-sb").arg(&dir).output().expect("du runs").stdout;
    let used: u64 = String::from_utf8_lossy(&measured).split_whitespace().next().expect("a size").parse().expect("a number");
    let volume = LimitedVolume { size: used + 1536 * 1024, taken: 0 };
    cluster.node(1).orders = Orders { volume: Some(volume), ..Orders::default() };
    cluster.start_node(1);
    commit(&cluster, 1, "after");
    assert!(!dir.join("starts").exists());
}
