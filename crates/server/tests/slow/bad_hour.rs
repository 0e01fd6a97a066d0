//! The commands tell the truth while nodes are drained, removed, or without a majority.

use conclave_server::admin::cluster::{ClusterStatus, NodeStands};
use conclave_testkit::{Execute, Serving, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::common::{CONCLAVE, Reach};
use crate::rolling::{LIMIT, Machines};

/// Runs the words as typed after `conclave`. Returns whether the command succeeded, and all that it printed.
pub fn typed(node: &Serving, words: &str) -> (bool, String) {
    let words: Vec<&str> = words.split(' ').collect();
    CONCLAVE.at(&node.dir, &words).env("CONCLAVE_PASSWORD", "password").execute().outcome()
}

#[track_caller]
pub fn expect(node: &Serving, words: &str, succeeds: bool, part: &str) -> String {
    let (done, said) = typed(node, words);
    assert!(done == succeeds && said.contains(part), "{words}: success is {done}: {said}");
    said
}

pub fn await_status(node: &Serving, what: &str, is_so: impl Fn(&ClusterStatus) -> bool) -> ClusterStatus {
    within(LIMIT, what, || serde_json::from_str(&typed(node, "cluster status --json").1).ok().filter(&is_so))
}

/// Three healthy nodes, each with its number.
pub fn healthy(machines: &Machines) -> [(Serving, u32); 3] {
    [0, 1, 2].map(|machine| machines.start(machine)).map(|node| {
        let number = await_status(&node, "three healthy nodes", |status| status.may_stop.len() == 3).told_by;
        (node, number)
    })
}

#[test]
fn a_drained_node_serves_again_in_the_same_process() {
    let machines = Machines::new(3);
    let [(first, _), (second, two), (third, three)] = healthy(&machines);
    let (pid, back) = (second.status().pid, format!("node {two} serves again"));
    expect(&first, "user add romeo", true, "added");
    expect(&first, &format!("cluster undrain {two}"), true, "is not drained");
    expect(&first, "cluster undrain 9", false, "there is no node 9");
    expect(&first, &format!("cluster drain {two} --when-safe --wait"), true, "it can be stopped");

    let file = second.dir.with_file_name("conclave.toml");
    let settings = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, format!("{settings}colour = 1\n")).unwrap();
    expect(&first, &format!("cluster undrain {two}"), false, "stays drained");
    std::fs::write(&file, settings).unwrap();
    expect(&first, &format!("cluster undrain {two}"), true, &back);
    assert_eq!(second.status().pid, pid);
    second.bind("romeo", "phone").enter("garden", "Romeo");
    await_status(&first, "a home", |status| status.groups.iter().any(|group| group.shard.is_some() && group.leader == Some(two)));

    drop(third);
    let is_down = |status: &ClusterStatus| status.nodes.iter().any(|line| line.node == three && line.stands == NodeStands::Down);
    await_status(&first, "a node that is down", is_down);
    expect(&first, &format!("cluster undrain {three}"), false, "is not running");
    expect(&second, "cluster drain --self --wait", false, "stopping it is not safe");
    expect(&second, &format!("cluster undrain {two}"), false, "--force");
    expect(&second, &format!("cluster undrain {two} --force"), true, &back);
}

#[test]
fn a_node_confirms_its_own_removal() {
    let machines = Machines::new(3);
    let [_first, _second, (mut third, three)] = healthy(&machines);
    expect(&third, &format!("cluster remove {three} --wait --timeout 60"), true, "its directory can be deleted");
    assert!(third.wait().success());
    expect(&third, "cluster status", false, "was removed from its cluster");
}

#[test]
fn a_restarted_node_without_a_majority_says_what_it_waits_for() {
    let machines = Machines::new(3);
    let [(first, one), (second, two), third] = healthy(&machines);
    // A node stores the addresses of its peers in the background.
    within(LIMIT, "both peers in node.json", || {
        let record: Value = serde_json::from_slice(&std::fs::read(first.dir.join("identity/node.json")).unwrap()).unwrap();
        [two, third.1].iter().all(|peer| record["peers"][peer.to_string()].is_string()).then_some(())
    });
    drop((first, second, third));
    let mut first = machines.start(0);
    first.await_said("waiting for a majority");
    let waits = "for a majority of the cluster's nodes; not reached so far: ";
    let status = expect(&first, "cluster status", false, "this node is running");
    assert!(status.contains(waits) && status.contains(&format!("this is node {one} of cluster ")), "{status}");
    let json = machines.command(0, &["status", "--json"]).output().unwrap().stdout;
    let json: Value = serde_json::from_slice(&json).unwrap();
    assert!(json["health"] == "unavailable" && json["peers"][two.to_string()].is_string(), "{json}");
    for words in ["user list", "room list", "cluster can-stop", "cluster events", "cluster wait 1 --timeout 0"] {
        expect(&first, words, false, &format!("the node is running, but does not serve yet: it waits {waits}"));
    }
    expect(&first, "log info", true, "log level set");

    // A second process for the same directory fails, and leaves the socket alone.
    CONCLAVE.command(&["serve", "--config"]).arg(first.dir.with_file_name("conclave.toml")).execute().failure();
    expect(&first, "cluster status", false, "this node is running");

    assert!(first.end(Signal::TERM).success());
    assert!(!conclave_server::admin::socket(&first.dir).exists());
    let (first, _second) = (machines.start(0), machines.start(1));
    await_status(&first, "a majority", ClusterStatus::are_leaders_heard);
}
