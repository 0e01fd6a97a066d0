//! Tracks which node leads a Raft group. This node counts as the leader only while it is certain that no other node has been
//! elected.

use std::sync::Arc;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::time::Instant;

use super::replica::Replica;
use super::types::instant;
use crate::{Leader, Leadership, NodeId};

/// Reports the current leader of a group, and each change of it.
pub struct LeaderWatch {
    replica: Arc<Replica>,
    changes: tokio::sync::watch::Receiver<()>,
    last: Option<Leader>,
}

/// What a replica knows of the leader.
enum View {
    Known(Leader),
    /// This replica is the Raft leader, but no majority has confirmed that recently.
    Unconfirmed,
}

impl LeaderWatch {
    pub(crate) fn new(replica: Arc<Replica>) -> Self {
        let changes = replica.role_changes.clone();
        Self { replica, changes, last: None }
    }

    /// The current leader. Returns [`Leader::Us`] only while it is certain that no other node has been elected.
    pub fn now(&self) -> Leader {
        view(&self.replica).leader()
    }

    /// Returns the current leader and marks it as seen, so that [`LeaderWatch::changed`] waits for a different one.
    pub fn seen(&mut self) -> Leader {
        *self.last.insert(self.now())
    }

    /// Waits for a change of leader, and returns the new leader. Returns `None` if the group was stopped. The first call returns
    /// at once. If this node loses its majority as the leader, the watch notices at the next pulse.
    pub async fn changed(&mut self) -> Option<Leader> {
        loop {
            // Subscribe to notifications before reading the current leader, so that no change is missed.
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

impl View {
    fn leader(&self) -> Leader {
        match self {
            View::Known(leader) => *leader,
            View::Unconfirmed => Leader::Nobody,
        }
    }
}

/// Waits until a majority confirms this node as the leader. Watching openraft's metrics is not enough, because a new lease does
/// not change them. So this function also checks once per pulse.
async fn confirmed(replica: &Replica) {
    let mut metrics = replica.raft.metrics();
    while matches!(view(replica), View::Unconfirmed) {
        if let Ok(Err(_)) = tokio::time::timeout(replica.timing.pulse(), metrics.changed()).await {
            return;
        }
    }
}

/// Whether this replica is the Raft leader, but has lost its majority.
pub(super) fn is_unconfirmed(replica: &Replica) -> bool {
    matches!(view(replica), View::Unconfirmed)
}

/// Returns what this replica knows about the leader. It reports itself as the leader only while no other node can win an
/// election.
///
/// After each request from the leader, a follower refuses other candidates for the longest election timeout. So the leader is
/// safe while a majority is within that period. The leader counts the period from sending the request, minus a margin for clock
/// drift.
fn view(replica: &Replica) -> View {
    let us = replica.node;
    let (vote, is_alone) = {
        let server = replica.server.borrow_watched();
        let leads = server.state == ServerState::Leader && server.vote.is_committed() && server.vote.leader_id().node_id == us.0;
        if !leads {
            let other = server.current_leader.map(NodeId).filter(|leader| *leader != us);
            return View::Known(other.map_or(Leader::Nobody, Leader::Other));
        }
        (server.vote, server.membership_config.membership().get_joint_config().iter().flatten().all(|voter| *voter == us.0))
    };
    let acknowledged = {
        let metrics = replica.metrics.borrow_watched();
        if replica.is_leaving() || metrics.running_state.is_err() {
            return View::Known(Leader::Nobody);
        }
        // `vote` came from `replica.server`, which openraft updates before `replica.metrics`. So `metrics` may still describe an
        // earlier leadership.
        if metrics.vote != vote {
            return View::Unconfirmed;
        }
        metrics.last_quorum_acked.map(instant)
    };
    let is_confirmed = || {
        let (leases, now) = (replica.leases(), Instant::now());
        leases.is_supported(vote, now) || leases.confirmed(vote, acknowledged).is_some_and(|at| now < at + replica.timing.lease())
    };
    // If this node is the only voter, it needs no majority's confirmation, because no other node can be elected.
    if is_alone || is_confirmed() {
        View::Known(Leader::Us(Leadership { term: vote.leader_id().term, node: us }))
    } else {
        View::Unconfirmed
    }
}
