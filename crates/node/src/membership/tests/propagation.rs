//! An acknowledged change of an account holds at every sound node.

use conclave_cluster::meta::Actor;
use conclave_cluster::meta::MetaRequest;
use conclave_xmpp::BareJid;
use futures_util::FutureExt;

use super::LoopbackCluster;
use crate::locks::Locked;
use crate::membership::accounts::AccountStore;
use crate::membership::propagation::wait_until_applied;

#[tokio::test(flavor = "multi_thread")]
async fn a_new_password_holds_at_every_node_and_needs_no_dead_one() {
    let mut cluster = LoopbackCluster::running(3).await;
    let stores = [1, 2, 3].map(|node| AccountStore::new(cluster.node(node).clone(), BareJid::from_stored("example.org"), 4096));
    let ann = stores[0].add("ann", "first").await.unwrap();
    assert!(stores.iter().all(|store| store.exists(&ann)));

    for changer in stores.iter().cycle().take(9) {
        changer.set_password("ann", "next", &Actor::Socket).await.unwrap();
        assert!(stores.iter().all(|store| store.credentials(&ann) == changer.credentials(&ann)));
    }

    cluster.kill(3).await;
    stores[0].set_password("ann", "last", &Actor::Socket).await.unwrap();
    assert_eq!(stores[1].check("ann", "last").await, Ok(true));
    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_peer_is_skipped_until_it_has_caught_up() {
    let mut cluster = LoopbackCluster::running(2).await;
    let node = cluster.node(1).clone();
    let ahead = 20;
    let wanted = *node.0.applied.borrow() + ahead;

    cluster.within("the wait ends", wait_until_applied(&node.0, wanted)).await;
    assert!(wait_until_applied(&node.0, wanted).now_or_never().is_some());

    for seconds in 1..=ahead {
        node.ask(MetaRequest::BackedUp { seconds }).await.unwrap();
    }
    cluster.until("the peer counts again", || node.0.lagging.locked().is_empty()).await;
    cluster.end_all().await;
}
