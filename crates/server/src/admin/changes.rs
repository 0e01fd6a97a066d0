//! Records the requests of the admin socket in the audit trail.

use conclave_cluster::meta::{Actor, AuditOutcome, InvitationId};
use conclave_node::Node;

use super::{AdminResult, Operation, Reason};

pub(super) fn outcome<O: Operation>(result: &AdminResult<O::Output>) -> AuditOutcome {
    match result {
        Ok(output) => AuditOutcome::Done { link: O::link(output).and_then(InvitationId::parse) },
        Err(error) if error.reason == Reason::Unavailable => AuditOutcome::Unknown,
        Err(_) => AuditOutcome::Refused,
    }
}

/// Adds what a command has done to the audit trail.
pub(super) async fn record(node: &Node, change: &str) {
    node.cluster.audit(&Actor::Socket, change, "").await.finish(AuditOutcome::Done { link: None });
}
