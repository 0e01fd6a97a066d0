//! A partition of five nodes, as `recovery.md` describes it: each shard has a majority of its own.

use cluster_tests::arena::passage::Passage;
use cluster_tests::arena::wait::LIMIT;
use cluster_tests::traffic::client::{SERVICE, error_of, is_groupchat};
use cluster_tests::{ClusterClient, ProcessCluster};
use conclave_cluster::ShardMap;
use conclave_daemon::admin::cluster::{NodeStands, RaftGroupRow};
use conclave_xmpp::{BareJid, Element};
use tokio::time::Instant;

use super::PROGRAM;

fn room_in(group: &RaftGroupRow, map: &ShardMap) -> String {
    let shard_of = |room: &str| map.shard_of(&BareJid::parse(&format!("{room}@{SERVICE}")).unwrap());
    (0..).map(|number| format!("split{number}")).find(|room| Some(shard_of(room)) == group.shard).unwrap()
}

async fn answer_to(client: &mut ClusterClient, room: &str, id: &str) -> Element {
    client.say(room, id).await;
    client.until("the answer to a message", |stanza| stanza.attribute("id") == Some(id)).await
}

/// Repeats a message until the room accepts it. A failover may be under way.
async fn await_service(client: &mut ClusterClient, room: &str, phase: &str) {
    let began = Instant::now();
    for attempt in 1.. {
        let answer = answer_to(client, room, &format!("{room}-{phase}-{attempt}")).await;
        if is_groupchat(&answer) {
            return;
        }
        assert!(error_of(&answer).starts_with("wait ") && began.elapsed() < LIMIT, "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_of_five_nodes_serve_only_the_shards_with_two_replicas_among_them() {
    let cluster = ProcessCluster::start(PROGRAM, 5, &[]);
    let status = cluster.await_status(1, "the cluster is healthy", |status| status.reasons.is_empty());
    let (meta, shards) = status.groups.split_first().unwrap();
    let map = ShardMap::new(shards.len().try_into().unwrap());

    // Cut off two replicas of one shard, but at most one voter of meta.
    let stopping = shards.iter().find(|group| group.voters != meta.voters).unwrap();
    let mut far = stopping.voters.clone();
    far.sort_by_key(|node| meta.voters.contains(node));
    far.truncate(2);
    let near = Vec::from_iter(cluster.nodes().into_iter().filter(|node| !far.contains(node)));
    let serving = shards.iter().find(|group| !far.iter().all(|node| group.voters.contains(node))).unwrap();

    let stopping = room_in(stopping, &map);
    let serving = room_in(serving, &map);
    let mut client = cluster.client(near[0], "user", "partition").await;
    client.create(&stopping, "Ann", &[]).await;
    client.create(&serving, "Ann", &[]).await;

    for one in &near {
        for other in &far {
            cluster.cut(*one, *other, Passage::held());
        }
    }
    let refusal = answer_to(&mut client, &stopping, "refused").await;
    assert!(error_of(&refusal).starts_with("wait "), "{refusal}");
    cluster.await_stands(near[0], far[0], NodeStands::Down);
    await_service(&mut client, &serving, "during").await;

    cluster.mend();
    cluster.await_whole();
    await_service(&mut client, &stopping, "after").await;
    await_service(&mut client, &serving, "after").await;
}
