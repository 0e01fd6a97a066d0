//! Builds a replica's status from openraft's metrics and our own counters.

use openraft::async_runtime::watch::WatchReceiver as _;

use super::replica::{Replica, sorted};
use super::types::instant;
use crate::NodeId;
use crate::group::ReplicaStatus;

pub(crate) fn status(replica: &Replica) -> ReplicaStatus {
    let checkpoint = replica.store.summary(replica.group.0);
    let leases = replica.leases();
    let metrics = replica.metrics.borrow_watched();
    let membership = metrics.membership_config.membership();
    let matched =
        metrics.replication.iter().flatten().map(|(node, id)| (NodeId(*node), id.as_ref().map(|id| id.index))).collect();
    let heard = metrics.heartbeat.iter().flatten();
    let heard = heard.map(|(node, at)| (NodeId(*node), leases.confirmed_by(NodeId(*node), at.map(instant))));
    let silent_for = heard.filter_map(|(node, at)| Some((node, at?.elapsed()))).collect();
    ReplicaStatus {
        term: metrics.current_term,
        leader: metrics.current_leader.map(NodeId),
        last: metrics.last_log_index,
        committed: metrics.cluster_committed.as_ref().map(|id| id.index),
        applied: replica.progress.applied().checked_sub(1),
        checkpoint,
        purged: metrics.purged.as_ref().map(|id| id.index),
        voters: sorted(membership.voter_ids()),
        learners: membership.learner_ids().map(NodeId).collect(),
        matched,
        silent_for,
        unconfirmed_for: leases.confirmed(metrics.vote, metrics.last_quorum_acked.map(instant)).map(|at| at.elapsed()),
        failure: metrics.running_state.as_ref().err().map(ToString::to_string),
    }
}
