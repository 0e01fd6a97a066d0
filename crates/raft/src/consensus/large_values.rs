//! Tests that a snapshot carries the large values from disk to disk.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tokio::net::TcpListener;

use crate::transport::tests::{authority::TrialCa, settings};
use crate::{Applied, GroupId, Leader, NodeId, OpenError, Pair, RaftNode, Restoring, Step};

const GROUP: GroupId = GroupId(1);
const LARGE: &[u8] = &[7; 50_000];

fn state(large: &'static [u8]) -> [Pair; 2] {
    [("small".into(), "x".into()), ("value/1".into(), Bytes::from_static(large))]
}

/// Runs a state machine that leaves the large value on disk. Returns the next state that the group gives it.
async fn next_state(applied: &mut Applied) -> Vec<Pair> {
    loop {
        match applied.next().await.unwrap() {
            Step::State { pairs, .. } => return pairs,
            Step::Entry { .. } => {}
            Step::Changes(answer) => answer.give(Vec::new()),
            Step::Freeze(answer) => answer.give(Box::new(state(b"").into_iter())),
        }
    }
}

#[tokio::test]
async fn a_new_replica_gets_the_large_values_on_its_disk_only() {
    let (root, authority) = (tempfile::tempdir().unwrap(), TrialCa::new());
    // A restored group has no log, so a new replica needs a snapshot.
    let mut restoring = Restoring::begin(&root.path().join("data"), "1").unwrap();
    restoring.put::<OpenError>(GROUP, 9, state(LARGE).into_iter().map(Ok)).unwrap();
    restoring.finish("trial", NodeId(1)).unwrap();
    let (mut nodes, mut addresses) = (Vec::new(), BTreeMap::new());
    for id in [1, 2].map(NodeId) {
        let (dir, listener) = (root.path().join(format!("data/{}", id.0)), TcpListener::bind("127.0.0.1:0").await.unwrap());
        addresses.insert(id, listener.local_addr().unwrap().to_string());
        nodes.push(RaftNode::open(settings(&dir, authority.identity("trial", id)), listener, Default::default()).await.unwrap());
    }
    nodes.iter().for_each(|node| node.set_peers(addresses.clone(), None));
    let ((old, mut of_old), (new, mut of_new)) = (nodes[0].start(GROUP).await.unwrap(), nodes[1].start(GROUP).await.unwrap());
    assert_eq!(next_state(&mut of_old).await, state(LARGE)[..1]);
    assert_eq!(next_state(&mut of_new).await, []);
    let installed = async {
        let mut leader = old.leader();
        while !matches!(leader.changed().await.unwrap(), Leader::Us(_)) {}
        old.read_barrier().await.unwrap();
        old.add_learner(NodeId(2)).await.unwrap();
        next_state(&mut of_new).await
    };
    tokio::select! {
        pairs = tokio::time::timeout(Duration::from_secs(30), installed) => assert_eq!(pairs.unwrap(), state(LARGE)[..1]),
        _ = next_state(&mut of_old) => panic!("the leader got a snapshot"),
    }
    assert_eq!(new.read(b"value/1").unwrap(), LARGE);

    let progress = async {
        // This connection is not the one that brought the snapshot, and may come up later.
        while crate::recovery::written_by(&nodes[1].0.transport, GROUP, NodeId(1)).await < 2 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), progress).await.expect("the leader reports the pairs that it has written");

    drop((of_old, of_new));
    for node in nodes {
        node.shutdown().await;
    }
}
