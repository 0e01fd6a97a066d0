//! The settings of the service. The cluster has one set of them. A command at any node changes them for the homes on all nodes.

use std::time::Duration;

use cluster_tests::traffic::client::{SERVICE, error_of, is_error, is_presence_of, is_subject};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_daemon::admin::cluster::{ClusterStatus, NodeStands};
use tokio::time::Instant;

use super::restart::kill_and_restart_all;
use super::three;

/// From the command until the last home obeys it.
const HEARD_WITHIN: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_setting_holds_for_the_homes_on_all_nodes_and_for_good() {
    let cluster = three(&[("CONCLAVE_ROOMS_MAX", "777")]);
    assert_eq!(cluster.setting(3, "rooms_max"), "777");
    let mut user = cluster.client(1, "user2", "settings").await;
    for node in cluster.nodes() {
        assert_eq!(creation(&cluster, &mut user, node, "before").await, "created");
    }

    cluster.set(2, "room_creation", "admins");
    for node in cluster.nodes() {
        until_creation(&cluster, &mut user, node, "cancel not-allowed").await;
    }
    let mut admin = cluster.client(3, "admin", "settings").await;
    assert_eq!(creation(&cluster, &mut admin, 1, "by-an-admin").await, "created");

    kill_and_restart_all(&cluster);
    let mut user = cluster.client(2, "user2", "settings").await;
    for node in cluster.nodes() {
        assert_eq!(cluster.setting(node, "room_creation"), "admins");
        assert_eq!(creation(&cluster, &mut user, node, "after").await, "cancel not-allowed");
    }
    cluster.set(1, "room_creation", "anyone");
    for node in cluster.nodes() {
        until_creation(&cluster, &mut user, node, "created").await;
    }
}

/// From the change on, all nodes count by the new time. No node counts as dead because it has not heard of the change yet, and a
/// silent one does count as dead.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_time_after_which_a_silent_node_counts_as_dead_is_changed_while_all_run() {
    let cluster = three(&[("CONCLAVE_NODE_SILENT_MS", "600000")]);
    let meta = cluster.await_status(1, "a leader of meta", |status| status.groups[0].leader.is_some()).groups[0].leader.unwrap();
    let frozen = cluster.nodes().into_iter().find(|node| *node != meta).unwrap();
    cluster.set(frozen, "node_silent_ms", "8000");
    cluster.freeze(frozen);
    cluster.await_stands(meta, frozen, NodeStands::Down);
    cluster.set(meta, "node_silent_ms", "600000");
    cluster.thaw(frozen);
    let all_serve = |status: &ClusterStatus| status.nodes.iter().all(|line| line.stands == NodeStands::Serving);
    let status = cluster.await_status(meta, "all nodes", all_serve);
    let lives = status.nodes.iter().map(|line| (line.node, line.incarnation));
    let expected = cluster.nodes().into_iter().map(|node| (node, if node == frozen { 2 } else { 1 }));
    assert!(lives.eq(expected), "another node counted as dead: {status:#?}");
}

async fn until_creation(cluster: &ProcessCluster, user: &mut ClusterClient, home: u32, expected: &str) {
    let until = Instant::now() + HEARD_WITHIN;
    for attempt in 0.. {
        let came = creation(cluster, user, home, &format!("attempt-{attempt}-{expected}").replace(' ', "-")).await;
        if came == expected {
            return;
        }
        assert!(Instant::now() < until, "creation at the home on node {home}: {came}, and not {expected}");
    }
}

/// Creates a room whose home is on node `home`, and whose name begins with `name`. Returns `created`, or the error.
async fn creation(cluster: &ProcessCluster, user: &mut ClusterClient, home: u32, name: &str) -> String {
    let name = |number: u32| format!("{name}-{number}");
    let room = (0..).map(name).find(|room| cluster.home(&format!("{room}@{SERVICE}")) == home);
    let room = room.unwrap_or_default();
    user.ask_to_enter(&room, "Nick", "").await;
    let answer = user.until("the answer", |stanza| is_presence_of(stanza, &room, "Nick")).await;
    if is_error(&answer) {
        return error_of(&answer);
    }
    user.until("the subject of the room", is_subject).await;
    "created".to_owned()
}
