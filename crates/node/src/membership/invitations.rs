//! Invitations expire: the leader of meta withdraws an invitation that it has seen open for an hour.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::meta::{MetaRequest, OpenInvitations};
use conclave_raft::Leader;
use tracing::{debug, info};

use super::Inner;
use super::decisions::{Outcome, decide};
use crate::ticks;

/// How often the leader looks for expired invitations.
const LOOK: Duration = Duration::from_secs(1);

/// Withdraws invitations, while this node leads meta.
pub(super) async fn withdraw(inner: Arc<Inner>) {
    let mut seen = OpenInvitations::default();
    let mut ticks = ticks::every(LOOK);
    loop {
        ticks.tick().await;
        let Leader::Us(leadership) = inner.meta_group.leader().now() else { continue };
        let (open, max) = (inner.meta().open_invitations(), inner.settings.timing.invitation_max);
        for node in seen.look(leadership.term(), inner.now(), &open, max) {
            match decide(&inner, &MetaRequest::Withdraw { node }).await {
                // The node may have registered while the request was queued.
                Outcome::Judged { .. } if inner.meta().nodes().contains_key(&node) => {}
                Outcome::Judged { .. } => {
                    info!(node, "an invitation expired before the node joined; invite the node again")
                }
                // If this node still leads, it retries at the next tick. A new leader restarts the invitation's expiry timer.
                other => debug!(node, ?other, "could not withdraw an expired invitation"),
            }
        }
    }
}
