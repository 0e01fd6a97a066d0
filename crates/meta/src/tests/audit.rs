use conclave_xmpp::Timestamp;

use super::{ask, cluster_of};
use crate::audit::ROWS_MAX;
use crate::{ActorKind, AuditOutcome, AuditRow, InvitationId, Meta, MetaChange, MetaRequest};

fn row(nonce: u64, kind: ActorKind) -> AuditRow {
    AuditRow {
        nonce,
        time: Timestamp(1_000_000 - nonce),
        node: 1,
        kind,
        actor: "ann@example.org".to_owned(),
        action: "invite_user".to_owned(),
        arguments: "name=\"bob\"".to_owned(),
        outcome: AuditOutcome::Unknown,
    }
}

fn add(meta: &mut Meta, rows: &[&AuditRow]) {
    ask(meta, MetaRequest::AddAuditRows(rows.iter().copied().cloned().collect())).unwrap();
}

#[test]
fn an_outcome_completes_its_row_and_no_duplicate_undoes_that() {
    let mut meta = cluster_of(1);
    let begun = row(7, ActorKind::Admin);
    let done = AuditRow { outcome: AuditOutcome::Done { link: Some(InvitationId(9)) }, ..begun.clone() };
    let other = AuditRow { outcome: AuditOutcome::Refused, ..row(3, ActorKind::Command) };

    add(&mut meta, &[&begun, &other, &begun]);
    add(&mut meta, &[&done]);
    add(&mut meta, &[&begun, &other]);

    assert_eq!(Vec::from_iter(meta.audit_trail().newest_first(None)), [(2, &other), (1, &done)]);
    assert_eq!(Vec::from_iter(meta.audit_trail().newest_first(Some(2))), [(1, &done)]);
    assert_eq!(meta.audit_trail().newest_first(Some(0)).count(), 0);
}

#[test]
fn a_script_evicts_only_the_oldest_rows_of_its_own_kind() {
    let mut meta = cluster_of(1);
    add(&mut meta, &[&row(1, ActorKind::Admin), &row(2, ActorKind::Command)]);
    let last = 2 + ROWS_MAX as u64;
    for number in 3..=last {
        meta.apply(&MetaChange::AuditRow(number, Some(row(number, ActorKind::Token))));
    }

    add(&mut meta, &[&row(last + 1, ActorKind::Token), &row(last + 2, ActorKind::Token)]);

    let kept = meta.audit_trail().newest_first(None).map(|(number, _)| number);
    assert!(kept.eq((5..=last + 2).rev().chain([2, 1])));
}

#[test]
fn long_texts_are_cut_visibly_between_characters() {
    let short = row(1, ActorKind::Admin);
    assert_eq!(short.clone().truncated(), short);

    for action in ["a", "ab", &"ö".repeat(300)] {
        let cut = AuditRow { action: action.to_owned(), arguments: "ö".repeat(300), ..short.clone() }.truncated();
        assert!((511..=512).contains(&(cut.action.len() + cut.arguments.len())), "{cut:?}");
        assert!(cut.action == action || cut.action.ends_with('…'), "{cut:?}");
        assert!(cut.arguments.ends_with('…'), "{cut:?}");
    }
}
