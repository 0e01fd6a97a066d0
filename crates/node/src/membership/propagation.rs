//! Waits until the other nodes have applied a change of meta. A login reads only its node's replica, so that it needs no quorum.
//! The change of an account therefore waits for the replicas.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;

use super::calls::{MetaClient, wire};
use super::leader_duties::reached;
use super::{Cluster, Inner};
use crate::locks::Locked;
use crate::peer_calls::call;

/// How long a change waits for a peer. A sound one needs a sync and a round trip.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// How long changes skip a late peer, unless it catches up earlier. Otherwise one hung disk would delay each row of an import.
const SKIP_MAX: Duration = Duration::from_secs(60);

impl Cluster {
    /// Returns when each peer has applied as much of meta's log as this node, or is dead, unreachable or late.
    pub async fn wait_for_peers(&self) {
        let applied = *self.0.applied.borrow();
        wait_until_applied(&self.0, applied).await;
    }
}

pub(super) async fn wait_until_applied(inner: &Arc<Inner>, applied: u64) {
    let meta = inner.meta();
    let mut peers = reached(inner);
    peers.remove(&inner.node);
    peers.retain(|node| meta.topology().nodes().get(node).is_some_and(|entry| entry.runs()));
    peers.retain(|node| !inner.lagging.locked().contains(node));

    join_all(peers.into_iter().map(|node| wait_for_peer(inner, node, applied))).await;
}

async fn wait_for_peer(inner: &Arc<Inner>, node: u32, applied: u64) {
    let send = async move |channel| MetaClient::new(channel).nodes(wire::NodesRequest { applied }).await;
    let mut answer = Box::pin(call(&inner.raft, node, WAIT_MAX + SKIP_MAX, send));
    if timeout(WAIT_MAX, &mut answer).await.is_ok() {
        return;
    }

    if inner.lagging.locked().insert(node) {
        let shared = inner.clone();
        inner.spawn(async move {
            let _ = answer.await;
            shared.lagging.locked().remove(&node);
        });
    }
}
