//! Drains a node: the node transfers its leaderships and tells its clients to connect elsewhere. It keeps its replicas until it
//! is stopped.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_meta::{EndReason, MetaRequest};
use conclave_node::Node;
use conclave_node::node::HAND_OVER_MAX;
use tokio::time::sleep;
use tracing::{info, warn};

/// The delay before this node retries reporting that it is drained.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Waits until meta marks this node as draining, then drains it.
pub async fn follow(node: Arc<Node>) {
    let mut meta = node.cluster.meta();
    let me = node.cluster.me();
    loop {
        let draining = meta.borrow_and_update().topology().nodes().get(&me.borrow().node).is_some_and(|entry| entry.draining);
        if draining {
            break;
        }
        tokio::select! {
            changed = meta.changed() => if changed.is_err() { return },
            () = node.shutdown.cancelled() => return,
        }
    }
    info!(name: "node_draining", "draining this node: moving leadership to other nodes and telling clients to reconnect");
    let linger = Duration::from_secs(node.linger_seconds.load(Ordering::Relaxed).into());
    if node.shutdown.run_until_cancelled(sleep(linger)).await.is_none() {
        return;
    }
    node.cluster.hand_over(HAND_OVER_MAX).await;
    node.end_streams().await;
    // Ask meta to end this node's incarnation. The node's occupants keep their seats if they reconnect through another node
    // within the grace period.
    let incarnation = *me.borrow();
    while let Err(error) = node.cluster.ask(MetaRequest::End { incarnation, why: EndReason::Drained }).await {
        warn!(%error, "cannot report to the cluster that this node is drained; retrying");
        tokio::select! {
            () = sleep(AGAIN_AFTER) => {}
            () = node.ended.cancelled() => return,
        }
    }
}
