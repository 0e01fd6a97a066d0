//! Tests of replicas on links with high latency or low bandwidth.

use std::time::Duration;

use bytes::Bytes;

use super::trial::Trial;
use crate::Leader;
use crate::transport::tests::line::SlowLine;

const MEGABIT: f64 = 125_000.0;

/// The number of entries in the test. It exceeds the 300 that openraft sends in one append.
const ENTRIES: usize = 350;

impl Trial {
    async fn proposes(&self, leader: u64, count: usize, bytes: usize) -> u64 {
        let group = &self.groups[&leader];
        let Leader::Us(leadership) = group.leader().now() else { panic!("it does not lead any more") };
        let mut proposed = Vec::new();
        for _ in 0..count {
            proposed.push(group.submit(leadership, Bytes::from(vec![7; bytes])).await.unwrap());
        }
        let mut last = 0;
        for proposed in proposed {
            last = self.limited("it is committed", proposed.outcome()).await.unwrap();
        }
        last
    }
}

/// Each link in this test is so slow that the first append takes longer than a heartbeat interval.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_behind_a_slow_line_catches_up() {
    let lines = [
        (SlowLine { bytes_per_second: 100.0 * MEGABIT, delay: Duration::ZERO }, 8 * 1024),
        (SlowLine { bytes_per_second: 10.0 * MEGABIT, delay: Duration::ZERO }, 1024),
        (SlowLine { bytes_per_second: 1000.0 * MEGABIT, delay: Duration::from_millis(80) }, 1),
    ];
    for (line, entry_bytes) in lines {
        let trial = Trial::start_behind(&[(4, line)]).await;
        let leader = trial.leader().await;
        let last = trial.proposes(leader, ENTRIES, entry_bytes).await;
        trial.adds(leader, 4).await;
        let has_all = || (trial.groups[&4].status().applied >= Some(last)).then_some(());
        trial.within(&format!("{line:?}: the replica has all of {ENTRIES} entries"), has_all).await;
        trial.end().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_barrier_passes_between_distant_nodes_but_not_without_a_majority() {
    let line = SlowLine { bytes_per_second: 1000.0 * MEGABIT, delay: Duration::from_millis(100) };
    let trial = Trial::start_behind(&[1, 2, 3, 4].map(|node| (node, line))).await;
    let passing = async {
        // The first leader may still be deposed by a node that became a candidate at the same time.
        loop {
            let leader = trial.leader().await;
            let group = &trial.groups[&leader];
            // Pass three barriers, to make sure that heartbeats are tested. The first barrier may need no heartbeat: replies to
            // the new leader's initial appends can confirm it.
            if group.read_barrier().await.is_ok() && group.read_barrier().await.is_ok() && group.read_barrier().await.is_ok() {
                return leader;
            }
        }
    };
    let leader = trial.limited("three barriers pass in a row", passing).await;
    let group = &trial.groups[&leader];
    for node in (1..=3).filter(|node| *node != leader) {
        trial.nodes[&node].stop(group.id()).await;
    }
    assert!(group.read_barrier().await.is_err(), "an answer that was under way confirmed a later barrier");
    trial.end().await;
}
