//! When a node loses its disk, it rejoins as a new node at the same address. The leader of meta then removes the old node, which
//! can never return.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::MetaRequest;
use tracing::{debug, info};

use super::Inner;
use super::decisions::{Outcome, decide};
use crate::planted::{self, Bug};
use crate::ticks;

/// How often the leader of meta checks for replaced nodes. A node is replaced when a newer node has the same address.
const LOOK: Duration = Duration::from_secs(1);

/// Removes a node from the cluster when a newer node has the same address. Only the leader of meta does this.
pub(super) async fn follow(inner: Arc<Inner>) {
    let mut ticks = ticks::every(LOOK);
    loop {
        ticks.tick().await;
        if !inner.meta_group.leads() {
            continue;
        }
        let Some(node) = inner.meta().topology().succeeded() else { continue };
        if !planted::is(Bug::LastCopyGivenUp) && may_have_last_copies(&inner, node).await {
            debug!(node, "a replaced node stays, because it may have the only copy of some data");
            continue;
        }

        match decide(&inner, &MetaRequest::Remove { node }).await {
            Outcome::Judged { outcome: Ok(_), .. } => {
                info!(node, "removed a stopped node, because a new node has taken over its address");
            }
            // The next tick retries. The removal can fail, for example, while the new node is drained.
            other => debug!(node, ?other, "cannot remove a replaced node yet"),
        }
    }
}

/// The machine may merely have started without its volume. Once it is removed, that volume is turned away.
async fn may_have_last_copies(inner: &Inner, node: u32) -> bool {
    match inner.guard() {
        Some(guard) => guard.may_have_last_copies(&inner.raft, node).await,
        None => false,
    }
}
