//! I21: a node was away for longer than the others keep their logs. It gets a snapshot of the state instead, and with that it is
//! as good a home as any other node.

use std::time::Duration;

use cluster_tests::arena::runner::CHECKPOINTED;
use cluster_tests::arena::wait::awaited;
use cluster_tests::judge::journal::{FinalReplica, reader};
use cluster_tests::traffic::client::{SERVICE, is_groupchat, is_subject};
use cluster_tests::{ClusterClient, ProcessCluster};

use super::restart::admin;
use super::three;

const ROOM: &str = "carried";

/// How many entries a log keeps before its newest checkpoint. A node writes a checkpoint at least every thousand entries. While a
/// replica is catching up, the log reaches back to the checkpoint before.
const KEPT: &str = "20";
const MISSED: usize = 3500;

/// How many old messages a client is shown when it enters.
const SHOWN: usize = 20;

/// How many times all nodes are killed, at most, until their checkpoints are of the same entry.
const ROUNDS: u32 = 3;

/// A node logs this when it installs a snapshot.
const TAKEN: &str = "replacing the state with a snapshot";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_away_for_long_is_a_home_by_what_it_was_handed() {
    let cluster = three(&[("CONCLAVE_LOG_ENTRIES_KEPT", KEPT)]);
    let room = format!("{ROOM}@{SERVICE}");
    let home = cluster.home(&room);
    let [away, third] = cluster.nodes().into_iter().filter(|node| *node != home).collect::<Vec<_>>()[..] else { panic!() };
    let mut owner = cluster.client(home, "user", "snapshots").await;
    owner.create(ROOM, "Owner", &[("persistentroom", "1")]).await;
    owner.ask(&room, "set", &admin("affiliation='member' jid='user7@localhost'")).await;

    // A node may have needed a snapshot while the cluster was made.
    let before = taken(&cluster);
    cluster.kill(away);
    for number in 0..MISSED {
        owner.say_and_hear(ROOM, &format!("missed-{number}")).await;
    }
    assert_eq!(taken(&cluster), before, "no node needed a snapshot so far");
    cluster.restart(away);
    cluster.await_whole();
    awaited("a snapshot that is taken", || (taken(&cluster) > before).then_some(()));

    let agrees = (1..=ROUNDS).any(|round| agree(&cluster, away, round * CHECKPOINTED));
    assert!(agrees, "nodes that do nothing have no checkpoints of one entry");

    lead(&cluster, &room, away, [home, third]);
    let mut owner = cluster.client(away, "user", "snapshots").await;
    assert_eq!(shown(&mut owner, "Owner").await, newest("missed", MISSED));
    let members = owner.ask(&room, "get", &admin("affiliation='member'")).await;
    assert!(members.to_string().contains("user7@localhost"), "{members}");
    for number in 0..SHOWN {
        owner.say_and_hear(ROOM, &format!("said-{number}")).await;
    }
    cluster.restart(home);
    let mut other = cluster.client(home, "user2", "snapshots").await;
    assert_eq!(shown(&mut other, "Other").await, newest("said", SHOWN));
}

/// Makes `node` the home of the room: one of the others stops, and the other one is drained.
fn lead(cluster: &ProcessCluster, room: &str, node: u32, others: [u32; 2]) {
    cluster.tell_to_end(others[0]);
    cluster.await_end(others[0]);
    cluster.drain(node, others[1]);
    awaited("the room's home", || (cluster.home_as_seen_by(node, room) == Some(node)).then_some(()));
}

/// The ids of the old messages that a client is shown when it enters.
async fn shown(client: &mut ClusterClient, nick: &str) -> Vec<String> {
    client.ask_to_enter(ROOM, nick, "").await;
    client.until("the subject", is_subject).await;
    let history = client.passed().into_iter().filter(is_groupchat);
    history.filter_map(|stanza| Some(stanza.attribute("id")?.to_owned())).collect()
}

fn newest(prefix: &str, of: usize) -> Vec<String> {
    (of - SHOWN..of).map(|number| format!("{prefix}-{number}")).collect()
}

/// How many snapshots the nodes have installed so far.
fn taken(cluster: &ProcessCluster) -> usize {
    cluster.said().matches(TAKEN).count()
}

/// Kills all nodes, compares their states on disk, and starts them again. The nodes are killed because a node that stops in order
/// writes an entry about it. Only checkpoints of the same entry can be compared. Returns whether all were: if nothing happens in
/// the cluster, they are after a moment.
fn agree(cluster: &ProcessCluster, away: u32, moment: Duration) -> bool {
    std::thread::sleep(moment);
    let nodes = cluster.nodes();
    nodes.iter().for_each(|node| cluster.kill(*node));
    let replicas = reader::read(&nodes.iter().map(|node| (*node, cluster.node_dir(*node))).collect()).replicas;
    let begins_late = |replica: &&FinalReplica| replica.shard.is_some() && replica.entries.is_some_and(|(first, _)| first > 100);
    let carried = replicas.iter().find(begins_late).expect("a log that does not go back to the beginning").shard;
    let states: Vec<_> = replicas.iter().filter(|replica| replica.shard == carried).collect();
    assert_eq!(states.len(), nodes.len());
    let of_before = |replica: &FinalReplica| replica.node == away && replica.entries.is_some_and(|(first, _)| first == 0);
    assert!(!states.iter().any(|replica| of_before(replica)), "node {away} still has its old log");
    let comparable = states.iter().all(|state| state.applied == states[0].applied);
    for state in states.iter().filter(|state| state.applied == states[0].applied) {
        assert_eq!(state.hash, states[0].hash, "node {}", state.node);
    }
    cluster.restart_all(&nodes);
    cluster.await_whole();
    comparable
}
