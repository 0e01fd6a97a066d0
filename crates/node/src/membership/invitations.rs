//! Expires unused invitations to join the cluster. The leader of meta withdraws an invitation after waiting an hour for the
//! invited node.

use std::sync::Arc;
use std::time::Duration;

use conclave_meta::{MetaRequest, OpenInvitations};
use conclave_raft::Leader;
use tracing::{debug, info};

use super::Inner;
use super::decisions::{Outcome, decide};
use crate::ticks;

/// How often the leader of meta looks for expired node invitations.
const LOOK: Duration = Duration::from_secs(1);

/// Withdraws the expired invitations of nodes that never joined the cluster. Acts only while this node leads meta.
pub(super) async fn withdraw(inner: Arc<Inner>) {
    let mut seen = OpenInvitations::default();
    let mut ticks = ticks::every(LOOK);
    loop {
        ticks.tick().await;
        let Leader::Us(leadership) = inner.meta_group.leader().now() else { continue };
        let (open, max) = (inner.meta().topology().open_invitations(), inner.settings.timing.invitation_max);
        for node in seen.look(leadership.term(), inner.now(), &open, max) {
            match decide(&inner, &MetaRequest::Withdraw { node }).await {
                // Nothing was withdrawn: the invited node may have registered while the `Withdraw` request was queued.
                Outcome::Judged { .. } if inner.meta().topology().nodes().contains_key(&node) => {}
                Outcome::Judged { .. } => {
                    info!(node, "an invitation expired before the node joined; invite the node again")
                }
                // This node retries at the next tick if it still leads meta. Otherwise the new leader restarts the expiry timer.
                other => debug!(node, ?other, "could not withdraw an expired invitation"),
            }
        }
    }
}
