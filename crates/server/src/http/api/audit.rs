//! Which calls the audit trail records, and with which outcome.

use conclave_cluster::meta::{Actor, AuditOutcome};

use super::calls::Call;
use super::problem::Problem;
use super::reply::Reply;

/// An application calls rooms all day, which would evict all other rows of tokens.
pub fn is_audited(call: &Call, actor: &Actor) -> bool {
    let is_routine = matches!(actor, Actor::Token(_)) && call.path.starts_with("/rooms");
    call.is_logged && !is_routine
}

pub fn outcome(result: &Result<Reply, Problem>) -> AuditOutcome {
    match result {
        Ok(reply) => AuditOutcome::Done { link: reply.link },
        Err(problem) if problem.status.is_server_error() => AuditOutcome::Unknown,
        Err(_) => AuditOutcome::Refused,
    }
}
