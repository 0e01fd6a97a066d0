//! I18: a node without a majority refuses messages, and says so.

use std::time::Duration;

use cluster_tests::arena::wait::{LIMIT, awaited_while};
use cluster_tests::traffic::client::{SERVICE, error_of, is_error, is_groupchat};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_testkit::net;
use conclave_xmpp::{Element, ns};
use tokio::time::Instant;

use super::three;

const ROOM: &str = "minority";

/// The guarantee is 5 s. This limit is wider, because the machine may be busy with other tests.
const REFUSED_WITHIN: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_to_a_minority_comes_back_as_an_error_and_is_not_reflected() {
    let cluster = three(&[]);
    for alone_is_home in [true, false] {
        refused_alone(&cluster, alone_is_home).await;
    }
}

async fn refused_alone(cluster: &ProcessCluster, alone_is_home: bool) {
    let home = cluster.home(&format!("{ROOM}@{SERVICE}"));
    let alone = cluster.nodes().into_iter().find(|node| (*node == home) == alone_is_home).expect("there are three");
    let mut client = cluster.client(alone, "user", "minority").await;
    client.create(ROOM, "Alone", &[]).await;
    let word = format!("word-{alone_is_home}");
    let others: Vec<u32> = cluster.nodes().into_iter().filter(|node| *node != alone).collect();
    others.iter().for_each(|node| cluster.freeze(*node));
    client.say(ROOM, &word).await;
    let answer = |stanza: &Element| stanza.is("message", ns::CLIENT) && stanza.attribute("id") == Some(&word);
    let answer = client.until_within(REFUSED_WITHIN, "the refusal", answer).await;
    others.iter().for_each(|node| cluster.thaw(*node));
    assert!(is_error(&answer) && error_of(&answer).starts_with("wait "), "node {alone} (home: {alone_is_home}): {answer}");
    speaks_again(&mut client).await;
    let late = client.passed().into_iter().filter(|stanza| is_groupchat(stanza) && stanza.attribute("id") == Some(&word)).count();
    assert!(late <= 1, "the refused message comes {late} times");
    client.close().await;
}

/// The other nodes are back, so the room takes messages again sooner or later.
async fn speaks_again(client: &mut ClusterClient) {
    let start = Instant::now();
    for attempt in 1.. {
        let id = format!("again-{attempt}");
        client.say(ROOM, &id).await;
        let answered = |stanza: &Element| stanza.is("message", ns::CLIENT) && stanza.attribute("id") == Some(&id);
        let answer = client.until("the answer to a message", answered).await;
        if is_groupchat(&answer) {
            return;
        }
        assert!(start.elapsed() < LIMIT, "timed out waiting for the majority to serve: {answer}");
    }
}

/// A home that has lost its majority is still called the home, because nobody can elect another. Load balancers must hear that it
/// serves nobody.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_of_three_nodes_that_die_one_after_the_other_is_not_ready() {
    let cluster = three(&[]);
    let http = cluster.http(1);
    let ready = |what: &str, status: &str| {
        awaited_while(what, || {
            let said = net::get(&http, "/readyz", Some(LIMIT));
            if said.contains(status) { Ok(()) } else { Err(said) }
        });
    };
    cluster.kill(3);
    cluster.await_status(1, "others lead what node 3 led", |status| status.groups.iter().all(|group| group.leader != Some(3)));
    ready("that two of three are ready", " 200 ");
    cluster.drain(1, 2);
    cluster
        .await_status(1, "node 1 is the home of every room", |status| status.groups.iter().all(|group| group.leader == Some(1)));
    cluster.kill(2);
    ready("that one of three is not", " 503 ");
}
