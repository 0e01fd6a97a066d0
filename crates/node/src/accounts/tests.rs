use conclave_meta::Actor;
use conclave_xmpp::BareJid;

use super::AccountStore;
use crate::membership::tests::LoopbackCluster;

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
