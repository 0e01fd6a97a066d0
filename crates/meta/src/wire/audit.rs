//! The rows of the audit trail.

use conclave_xmpp::Timestamp;

use super::proto;
use crate::wire::Decoded;
use crate::{ActorKind, AuditOutcome, AuditRow, InvitationId, MetaChange, Undecodable};

pub(super) fn encode_row(row: &AuditRow) -> proto::AuditRow {
    let AuditRow { nonce, time, node, kind, actor, action, arguments, outcome } = row.clone();
    let kind = match kind {
        ActorKind::Admin => proto::ActorKind::Admin,
        ActorKind::Command => proto::ActorKind::Command,
        ActorKind::Token => proto::ActorKind::Token,
        ActorKind::Batch => proto::ActorKind::Batch,
    };
    let (done, link) = match outcome {
        AuditOutcome::Unknown => (None, None),
        AuditOutcome::Done { link } => (Some(true), link.map(|id| id.0)),
        AuditOutcome::Unchanged => (Some(true), None),
        AuditOutcome::Refused => (Some(false), None),
    };
    let unchanged = outcome == AuditOutcome::Unchanged;
    proto::AuditRow {
        number: 0,
        nonce,
        time_ms: time.0,
        node,
        kind: kind.into(),
        actor,
        action,
        arguments,
        done,
        link,
        unchanged,
    }
}

pub(super) fn decode_row(row: proto::AuditRow) -> Decoded<AuditRow> {
    let proto::AuditRow { nonce, time_ms, node, kind, actor, action, arguments, done, link, unchanged, .. } = row;
    let kind = match proto::ActorKind::try_from(kind) {
        Ok(proto::ActorKind::Admin) => ActorKind::Admin,
        Ok(proto::ActorKind::Command) => ActorKind::Command,
        Ok(proto::ActorKind::Token) => ActorKind::Token,
        Ok(proto::ActorKind::Batch) => ActorKind::Batch,
        Ok(proto::ActorKind::Unspecified) | Err(_) => return Err(Undecodable::lacks("a known kind of actor")),
    };
    let outcome = match done {
        None => AuditOutcome::Unknown,
        Some(true) if unchanged => AuditOutcome::Unchanged,
        Some(true) => AuditOutcome::Done { link: link.map(InvitationId) },
        Some(false) => AuditOutcome::Refused,
    };
    Ok(AuditRow { nonce, time: Timestamp(time_ms), node, kind, actor, action, arguments, outcome })
}

pub(super) fn encode_change(number: u64, row: &AuditRow) -> proto::AuditRow {
    proto::AuditRow { number, ..encode_row(row) }
}

pub(super) fn decode_change(row: proto::AuditRow) -> Decoded<MetaChange> {
    Ok(MetaChange::AuditRow(row.number, Some(decode_row(row)?)))
}
