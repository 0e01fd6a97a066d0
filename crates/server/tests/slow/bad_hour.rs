//! The commands tell the truth while nodes are drained, removed, or without a majority.

use conclave_daemon::admin::cluster::{ClusterStatus, NodeStands};
use conclave_testkit::{CLUSTER_LIMIT, Execute, within};
use serde_json::Value;

use crate::common::{CONCLAVE, Reach};

/// One home for each node.
const SETTINGS: &str = "shards = 3";

#[test]
fn a_drained_node_serves_again_in_the_same_process() {
    let mut cluster = CONCLAVE.cluster_of_seeds(3, SETTINGS);
    let [first, second] = [1, 2].map(|machine| cluster.admin(machine));
    let [two, three] = [2, 3].map(|machine| cluster.node_number(machine));
    let (pid, back) = (cluster.node(2).status().pid, format!("node {two} serves again"));
    first.succeeds("user add romeo", "added");
    first.succeeds(&format!("cluster undrain {two}"), "is not drained");
    first.fails("cluster undrain 9", "there is no node 9");
    first.succeeds(&format!("cluster drain {two} --when-safe --wait"), "it can be stopped");

    let file = cluster[2].home.join("conclave.toml");
    let settings = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, format!("{settings}colour = 1\n")).unwrap();
    first.fails(&format!("cluster undrain {two}"), "stays drained");
    std::fs::write(&file, settings).unwrap();
    first.succeeds(&format!("cluster undrain {two}"), &back);
    assert_eq!(cluster.node(2).status().pid, pid);
    cluster.node(2).bind("romeo", "phone").enter("garden", "Romeo");
    first.await_status("a home", |status: &ClusterStatus| {
        status.groups.iter().any(|group| group.shard.is_some() && group.leader == Some(two))
    });

    cluster.crash([3]);
    let is_down = |status: &ClusterStatus| status.nodes.iter().any(|line| line.node == three && line.stands == NodeStands::Down);
    first.await_status("a node that is down", is_down);
    first.fails(&format!("cluster undrain {three}"), "is not running");
    second.fails("cluster drain --self --wait", "stopping it is not safe");
    second.fails(&format!("cluster undrain {two}"), "--force");
    second.succeeds(&format!("cluster undrain {two} --force"), &back);
}

#[test]
fn a_node_confirms_its_own_removal() {
    let mut cluster = CONCLAVE.cluster_of_seeds(3, SETTINGS);
    let third = cluster.admin(3);
    let three = cluster.node_number(3);
    third.succeeds(&format!("cluster remove {three} --yes --wait --timeout 60"), "its directory can be deleted");
    assert!(cluster[3].await_exit().success());
    third.fails("cluster status", "was removed from its cluster");
}

#[test]
fn a_restarted_node_without_a_majority_says_what_it_waits_for() {
    let mut cluster = CONCLAVE.cluster_of_seeds(3, SETTINGS);
    let first = cluster.admin(1);
    let [one, two, three] = [1, 2, 3].map(|machine| cluster.node_number(machine));
    // A node stores the addresses of its peers in the background.
    within(CLUSTER_LIMIT, "both peers in node.json", || {
        let record: Value = serde_json::from_slice(&std::fs::read(cluster[1].data.join("identity/node.json")).unwrap()).unwrap();
        [two, three].iter().all(|peer| record["peers"][peer.to_string()].is_string()).then_some(())
    });
    cluster.crash(cluster.all());
    cluster.spawn([1]);
    cluster.node(1).await_said("waiting for a majority");
    let waits = "for a majority of the cluster's nodes; not reached so far: ";
    let status = first.fails("cluster status", "this node is running");
    assert!(status.contains(waits) && status.contains(&format!("this is node {one} of cluster ")), "{status}");
    let json: Value = serde_json::from_str(&first.run("cluster status --json").stdout).unwrap();
    assert!(json["health"] == "unavailable" && json["peers"][two.to_string()].is_string(), "{json}");
    for words in ["user list", "room list", "cluster can-stop", "cluster events", "cluster wait 1 --timeout 0"] {
        first.fails(words, &format!("the node is running, but does not serve yet: it waits {waits}"));
    }
    first.succeeds("log info", "log level set");

    // A second process for the same directory fails, and leaves the socket alone.
    CONCLAVE.command(&["serve", "--config"]).arg(cluster[1].home.join("conclave.toml")).execute().failure();
    first.fails("cluster status", "this node is running");

    cluster.stop([1]);
    assert!(!conclave_daemon::admin::socket(&cluster[1].data).exists());
    cluster.spawn([1, 2]);
    first.await_status("a majority", ClusterStatus::are_leaders_heard);
}
