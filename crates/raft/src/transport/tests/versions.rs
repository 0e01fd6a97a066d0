//! Peers with an older program.

use tokio::time::timeout;

use super::{LIMIT, Node, ONE, THREE, TWO, houses};
use crate::{OlderPeers, Versions};

/// Node 1 follows the rule `older_peers`. The program of node 2 serves from `level_min` on.
async fn meet(older_peers: OlderPeers, level_min: u32) -> (Node, Node) {
    let (mut one, mut two) = houses();
    let (first, second) = (one.open().await, two.open().await);

    first.transport.set_versions(Versions { level_min: 21, older_peers });
    second.transport.set_versions(Versions { level_min, ..Versions::default() });

    first.meets(&[(TWO, two.address)]);
    second.meets(&[(ONE, one.address)]);
    (first, second)
}

#[tokio::test]
async fn a_migrating_node_fails_when_it_meets_an_older_peer() {
    let (first, second) = meet(OlderPeers::Fail("this is why".to_owned()), 0).await;

    let reason = timeout(LIMIT, first.transport.refused_as_unfit()).await.unwrap();
    assert_eq!(reason, "node 2 runs an older version, and this is why");

    assert!(second.refused(ONE).await.contains("node 1 runs a newer version than node 2"));
    assert_eq!(*second.transport.local.unfit.borrow(), None, "the older node goes on");
}

#[tokio::test]
async fn an_outdated_peer_is_refused_in_both_directions() {
    let (first, second) = meet(OlderPeers::Refuse([TWO].into()), 0).await;

    for reason in [first.refused(TWO).await, second.refused(ONE).await] {
        assert!(reason.contains("node 2 has missed a raise"), "{reason}");
    }
    assert_eq!(*first.transport.local.unfit.borrow(), None);
}

#[tokio::test]
async fn other_peers_are_accepted() {
    let cases =
        [(OlderPeers::Refuse([THREE].into()), 0), (OlderPeers::Refuse([TWO].into()), 21), (OlderPeers::Fail(String::new()), 21)];
    for (older_peers, level_min) in cases {
        let (first, second) = meet(older_peers, level_min).await;
        first.connected(TWO).await;
        second.connected(ONE).await;
    }
}
