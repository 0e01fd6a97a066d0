//! An acknowledged change of meta holds at every sound node.

use conclave_meta::{MetaRequest, UnixSeconds};
use futures_util::FutureExt;

use super::LoopbackCluster;
use crate::locks::Locked;
use crate::membership::propagation::wait_until_applied;

#[tokio::test(flavor = "multi_thread")]
async fn a_late_peer_is_skipped_until_it_has_caught_up() {
    let mut cluster = LoopbackCluster::pair().await;
    let node = cluster.node(1).clone();
    let ahead = 20;
    let wanted = *node.0.applied.borrow() + ahead;

    cluster.within("the wait ends", wait_until_applied(&node.0, wanted)).await;
    assert!(wait_until_applied(&node.0, wanted).now_or_never().is_some());

    for seconds in 1..=ahead {
        node.ask(MetaRequest::BackedUp { seconds: UnixSeconds(seconds) }).await.unwrap();
    }
    cluster.until("the peer counts again", || node.0.lagging.locked().is_empty()).await;
    cluster.end_all().await;
}
