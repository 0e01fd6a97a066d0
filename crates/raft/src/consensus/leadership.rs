//! The watch of who leads. It names this node only while that is sure.

use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::time::Instant;

use super::replica::Replica;
use super::types::{ServerMetrics, instant};
use crate::{Leader, Leadership, NodeId};

/// Who leads a group, now and whenever that changes.
pub struct LeaderWatch {
    replica: Arc<Replica>,
    changes: ServerMetrics,
    last: Option<Leader>,
}

/// What a replica knows of the leader.
enum View {
    Known(Leader),
    /// This replica leads, and no majority has confirmed that lately.
    Unconfirmed,
}

impl LeaderWatch {
    pub(crate) fn new(replica: Arc<Replica>) -> Self {
        let changes = replica.raft.server_metrics();
        Self { replica, changes, last: None }
    }

    /// Who leads at this moment. Never `Us` when another can have been elected: see [`Leader::Us`].
    pub fn now(&self) -> Leader {
        view(&self.replica).leader()
    }

    /// The same, and [`LeaderWatch::changed`] waits for another answer than this one.
    pub fn seen(&mut self) -> Leader {
        *self.last.insert(self.now())
    }

    /// Waits until it is not who it was at the last call; the first call answers at once. `None` when the group was stopped. That this
    /// node has lost its majority is said with the next pulse.
    pub async fn changed(&mut self) -> Option<Leader> {
        loop {
            // Taken before looking, so that no change falls between.
            let leading = self.replica.leading_changed.notified();
            let view = view(&self.replica);
            if self.last != Some(view.leader()) {
                self.last = Some(view.leader());
                return self.last;
            }
            tokio::select! {
                changed = self.changes.changed() => changed.ok()?,
                () = leading => {}
                () = confirmed(&self.replica), if matches!(view, View::Unconfirmed) => {}
                () = self.replica.stop.cancelled() => return None,
            }
        }
    }
}

impl std::fmt::Debug for LeaderWatch {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("LeaderWatch").field("group", &self.replica.group).field("last", &self.last).finish()
    }
}

impl View {
    fn leader(&self) -> Leader {
        match self {
            View::Known(leader) => *leader,
            View::Unconfirmed => Leader::Nobody,
        }
    }
}

/// Waits for the acknowledgement that confirms a leader. A promise that does so is noticed a moment later.
async fn confirmed(replica: &Replica) {
    let mut metrics = replica.raft.metrics();
    while matches!(view(replica), View::Unconfirmed) {
        if let Ok(Err(_)) = tokio::time::timeout(replica.timing.pulse(), metrics.changed()).await {
            return;
        }
    }
}

/// Wakes the watches of a leader that has lost its majority.
pub(super) fn tell_if_unconfirmed(replica: &Replica) {
    if matches!(view(replica), View::Unconfirmed) {
        replica.leading_changed.notify_waiters();
    }
}

/// This node counts as leader for as long as the followers that confirmed it will vote for nobody else, less a margin for clocks that differ.
///
/// They keep still for the longest election timeout after they heard of it; the time of the confirmation is that of the question.
fn view(replica: &Replica) -> View {
    let us = replica.node;
    let (vote, is_alone) = {
        let server = replica.server.borrow_watched();
        let leads = server.state == ServerState::Leader && server.vote.is_committed() && server.vote.leader_id().node_id == us.0;
        if !leads {
            let other = server.current_leader.map(NodeId).filter(|leader| *leader != us);
            return View::Known(other.map_or(Leader::Nobody, Leader::Other));
        }
        (server.vote, server.membership_config.voter_ids().all(|voter| voter == us.0))
    };
    let acknowledged = {
        let metrics = replica.metrics.borrow_watched();
        if replica.is_leaving() || metrics.running_state.is_err() {
            return View::Known(Leader::Nobody);
        }
        // These are published a moment after those: what is said there of an earlier time in office does not count.
        if metrics.vote != vote {
            return View::Unconfirmed;
        }
        metrics.last_quorum_acked.map(instant)
    };
    let is_confirmed = || {
        let (promises, now) = (replica.promises(), Instant::now());
        promises.is_supported(vote, now)
            || promises.confirmed(vote, acknowledged).is_some_and(|at| now < at + replica.timing.lease())
    };
    // Alone, nobody else can be elected.
    if is_alone || is_confirmed() {
        View::Known(Leader::Us(Leadership { term: vote.leader_id().term, node: us }))
    } else {
        View::Unconfirmed
    }
}
