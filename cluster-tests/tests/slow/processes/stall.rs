//! I3, I20: for a moment the home hears from no majority, so the log refuses its proposals. Then it leads on.

use std::time::Duration;

use cluster_tests::traffic::client::SERVICE;
use cluster_tests::{ClusterClient, ProcessCluster};
use tokio::time::{Instant, sleep, timeout};

use super::three;

const ROOM: &str = "stall";

/// The answers of a majority confirm a leader for 630 ms. The other nodes are silent for longer than that, but not long enough to
/// elect another leader when they wake up.
const SILENT: Duration = Duration::from_millis(900);

/// Counted from when the first of the other nodes was frozen until both run again. Within this time no node stands for election.
const ELECTED_AFTER: Duration = Duration::from_millis(1100);

/// Within this time the home proposes again what the log refused, or refuses it to the client.
const ANSWERED_MAX: Duration = Duration::from_secs(4);

/// How many times the home must have led on.
const STALLS: usize = 4;

/// How many times the test tries, at most. A slow machine needs more tries.
const TRIES_MAX: usize = 12;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_said_while_no_majority_answers_is_reflected_when_it_does_again() {
    let cluster = three(&[]);
    let room = format!("{ROOM}@{SERVICE}");
    let mut client = cluster.client(cluster.home(&room), "user", "stall").await;
    client.create(ROOM, "A", &[]).await;
    let mut stalls = 0;
    for attempt in 0..TRIES_MAX {
        let home = cluster.home(&room);
        let word = format!("stalled-{attempt}");
        let silent = stall(&cluster, home, &mut client, &word).await;
        let reflected = timeout(ANSWERED_MAX, client.hear(&word)).await;
        if silent < ELECTED_AFTER && cluster.home(&room) == home {
            assert!(reflected.is_ok(), "{word} is not reflected; the nodes said:\n{}", cluster.said());
            stalls += 1;
        }
        if stalls == STALLS {
            return;
        }
    }
    panic!("the machine is too slow for this test: of {TRIES_MAX} times the home led on {stalls} times");
}

/// The client speaks while all nodes but the home are silent. Returns how long they were silent.
async fn stall(cluster: &ProcessCluster, home: u32, client: &mut ClusterClient, word: &str) -> Duration {
    let others: Vec<u32> = cluster.nodes().into_iter().filter(|node| *node != home).collect();
    let start = Instant::now();
    others.iter().for_each(|node| cluster.freeze(*node));
    // This pause waits for nothing: it is the silence itself.
    sleep(SILENT).await;
    client.say(ROOM, word).await;
    sleep(Duration::from_millis(100)).await;
    others.iter().for_each(|node| cluster.thaw(*node));
    start.elapsed()
}
