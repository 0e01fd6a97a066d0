//! A cluster grows from one node to three and shrinks again, with the commands of the manual, while a client chats.

use std::time::Duration;

use cluster_tests::traffic::client::{SERVICE, error_of, is_error, is_groupchat};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_daemon::admin::cluster::{ClusterHealth, ClusterStatus, NodeStands};
use conclave_xmpp::{Element, ns};
use tokio::sync::watch;

use super::PROGRAM;

const ROOM: &str = "growing";

/// Between two messages, as from a person who types fast.
const BETWEEN: Duration = Duration::from_millis(50);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chat_goes_on_while_nodes_come_and_go() {
    // New nodes get a snapshot of the state, and not the log.
    let cluster = ProcessCluster::start(PROGRAM, 1, &[("CONCLAVE_LOG_ENTRIES_KEPT", "0")]);
    let mut owner = cluster.client(1, "user", "growth").await;
    owner.create(ROOM, "Owner", &[]).await;
    let (stop, stopped) = watch::channel(false);
    let chatting = tokio::spawn(chat(owner, stopped));

    cluster.grow(1, 2);
    cluster.await_status(1, "a learner of everything", |status| {
        stands(status, 2) == Some(NodeStands::Serving)
            && status.groups.iter().all(|group| group.voters == [1] && group.learners == [2])
    });
    // The command works at every node.
    cluster.grow(2, 3);
    cluster.await_status(3, "three replicas of everything", |status| serve_all(status, &[1, 2, 3]));
    let mut other = cluster.client(3, "user2", "growth").await;
    other.enter(ROOM, "Other").await;

    cluster.drain(1, 2);
    let drained = cluster.await_status(1, "a node that hands over", |status| {
        stands(status, 2) == Some(NodeStands::Drained)
            && status.groups.iter().all(|group| ![None, Some(2)].contains(&group.leader))
    });
    assert!(drained.health < ClusterHealth::Unavailable, "{drained:#?}");
    cluster.remove(1, 2);
    cluster.await_status(3, "two nodes without the second", |status| serve_all(status, &[1, 3]));
    cluster.await_end(2);

    stop.send_replace(true);
    let (mut owner, said) = chatting.await.unwrap();
    assert!(said > 0, "nothing was said meanwhile");
    owner.say_and_hear(ROOM, "at last").await;
    other.hear("at last").await;
    other.say(ROOM, "the same to you").await;
    owner.hear("the same to you").await;
    let shown = cluster.home(&format!("{ROOM}@{SERVICE}"));
    assert!([1, 3].contains(&shown), "the home is node {shown}");
}

/// The frozen node wakes up among nodes that do not let it in, because it was removed. Another voter of meta is dead, so the node
/// cannot count a majority of votes. The word of one remaining node is enough.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_slept_while_it_was_removed_ends() {
    let cluster = ProcessCluster::start(PROGRAM, 4, &[]);
    let voters =
        |status: &ClusterStatus| status.groups.iter().find(|group| group.shard.is_none()).map(|meta| meta.voters.clone());
    let status =
        cluster.await_status(1, "three that vote in meta", |status| voters(status).is_some_and(|voters| voters.len() == 3));
    let [by, sleeper, away] = voters(&status).unwrap()[..] else { unreachable!() };
    cluster.freeze(sleeper);
    cluster.await_status(by, "one that counts as dead", |status| stands(status, sleeper) == Some(NodeStands::Down));
    cluster.remove(by, sleeper);
    cluster.await_status(by, "three nodes without it", |status| status.nodes.len() == 3 && stands(status, sleeper).is_none());
    cluster.kill(away);
    cluster.thaw(sleeper);
    cluster.await_end(sleeper);
}

/// Whether the cluster has exactly these nodes, each with a replica of everything.
fn serve_all(status: &ClusterStatus, nodes: &[u32]) -> bool {
    let listed = status.nodes.iter().map(|line| line.node).eq(nodes.iter().copied());
    let serving = status.nodes.iter().all(|line| line.stands == NodeStands::Serving);
    let voters = status.groups.iter().all(|group| {
        let mut voters = group.voters.clone();
        voters.sort_unstable();
        voters == nodes && group.learners.is_empty()
    });
    // Two nodes are less safe than one, and the status says so.
    let health = if nodes.len() == 2 { ClusterHealth::Degraded } else { ClusterHealth::Healthy };
    listed && serving && voters && status.health == health
}

fn stands(status: &ClusterStatus, node: u32) -> Option<NodeStands> {
    status.nodes.iter().find(|line| line.node == node).map(|line| line.stands)
}

/// Sends one message after the other, and returns how many. Each comes back once and in its place, and none is refused.
async fn chat(mut client: ClusterClient, stopped: watch::Receiver<bool>) -> (ClusterClient, usize) {
    let mut said = 0;
    while !*stopped.borrow() {
        let id = format!("chat-{said}");
        client.say(ROOM, &id).await;
        let answer = client.until(&format!("the answer to {id}"), |stanza| stanza.is("message", ns::CLIENT)).await;
        let heard = is_groupchat(&answer) && answer.attribute("id") == Some(&id);
        assert!(heard, "instead of {id} came {} {answer}", why(&answer));
        said += 1;
        tokio::time::sleep(BETWEEN).await;
    }
    (client, said)
}

fn why(answer: &Element) -> String {
    if is_error(answer) { error_of(answer) } else { "another message:".to_owned() }
}
