//! Files share the connections between nodes with Raft, and their disks with the log.

use std::time::{Duration, Instant};

use cluster_tests::arena::Ground;
use cluster_tests::arena::side_ports::SidePorts;
use cluster_tests::arena::wait::LIMIT;
use cluster_tests::traffic::phones::http::{FILES_URL, Slot, UPLOAD_SERVICE};
use cluster_tests::{ClusterClient, ProcessCluster};
use futures_util::future::join_all;
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::PROGRAM;

/// Several times the silence after which a follower starts an election.
const LOAD: Duration = Duration::from_secs(4);

/// Many more pieces than may be under way to a peer.
const FILE_BYTES: usize = 8 << 20;

/// Two for each node.
const UPLOADERS: [&str; 6] = ["user", "user2", "user3", "user4", "user5", "user6"];

/// The pause that I20 allows.
const REFLECTED_WITHIN: Duration = Duration::from_secs(3);

#[test]
fn uploads_at_full_speed_cause_no_election() {
    let cluster = ProcessCluster::on(ground());
    Runtime::new().unwrap().block_on(async {
        let mut talker = cluster.client(1, "user7", "talk").await;
        talker.create("beside", "talker", &[]).await;
        let before = leadership(&cluster);
        let nodes = cluster.doors().side_ports().into_iter().cycle();
        let uploads = join_all(nodes.zip(UPLOADERS).map(|(node, account)| upload(&cluster, node, account)));
        let talk = async {
            for number in 0..u32::MAX {
                timeout(REFLECTED_WITHIN, talker.say_and_hear("beside", &format!("m{number}"))).await.expect("talk goes on");
            }
        };
        tokio::select! {
            files = uploads => println!("{} files of {FILE_BYTES} bytes", files.iter().sum::<usize>()),
            () = talk => unreachable!(),
        }
        assert_eq!(leadership(&cluster), before);
    });
}

#[cfg(debug_assertions)]
#[tokio::test]
async fn a_file_survives_its_node_only_by_its_copies() {
    for (ground, survives) in [(ground(), true), (ground().with("CONCLAVE_PLANTED", "file-uncopied"), false)] {
        let cluster = ProcessCluster::on(ground);
        let slot = put(&mut cluster.client(2, "user", "camera").await, cluster.doors().side_ports()[0], b"picture").await;
        cluster.kill(1);
        for node in cluster.doors().side_ports() {
            assert_eq!(slot.get(node.web).await.unwrap().body == b"picture", survives, "at node {}", node.node);
        }
    }
}

fn ground() -> Ground {
    Ground::new(PROGRAM, 3).with_side_ports().with("CONCLAVE_FILES_URL", FILES_URL)
}

/// The leaders of all groups, and how often a home has begun to serve. The count also shows a home that was elected again.
fn leadership(cluster: &ProcessCluster) -> (Vec<Option<u32>>, usize) {
    let groups = cluster.await_status(1, "all leaders", |status| status.are_leaders_heard()).groups;
    let activations = cluster.said().matches("event=home_taken").count();
    assert!(activations >= groups.len() - 1, "the log names each shard's home");
    (groups.iter().map(|group| group.leader).collect(), activations)
}

/// Uploads one file after the other, and returns their number.
async fn upload(cluster: &ProcessCluster, node: SidePorts, account: &str) -> usize {
    let mut client = cluster.client(node.node, account, "camera").await;
    let (content, start, mut files) = (vec![7; FILE_BYTES], Instant::now(), 0);
    while start.elapsed() < LOAD {
        put(&mut client, node, &content).await;
        files += 1;
    }
    files
}

async fn put(client: &mut ClusterClient, node: SidePorts, content: &[u8]) -> Slot {
    let slot = Slot::of(&client.ask(UPLOAD_SERVICE, "get", &Slot::request("photo.png", content.len())).await).unwrap();
    assert_eq!(timeout(LIMIT, slot.put(node.web, content)).await.expect("timed out waiting for a PUT").unwrap().status, 201);
    slot
}
