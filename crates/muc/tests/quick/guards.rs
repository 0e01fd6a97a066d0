//! Guarded rooms: what the backend is asked, what its verdict does, and which text passes unasked.

mod joins;
mod messages;
mod nicks;

use conclave_muc::consent::{Purpose, Requested, Verdict};

use crate::stage::Stage;

/// The questions since the last call.
fn asked(stage: &mut Stage) -> Vec<String> {
    let line = |requested| match requested {
        Requested::Join { jid, nick, affiliation, .. } => format!("{jid} as {nick}, {}", affiliation.as_str()),
        Requested::Message { kind: Purpose::Groupchat, .. } => "groupchat".to_owned(),
        Requested::Message { kind: Purpose::Subject(text), .. } => format!("subject {text}"),
        Requested::Message { kind: Purpose::Private(to), .. } => format!("private to {to}"),
    };
    stage.questions.drain(..).map(line).collect()
}

#[track_caller]
fn has(said: &str, part: &str) {
    assert!(said.contains(part), "no {part} in: {said}");
}

/// Checks that nothing was sent but the error to `who`.
#[track_caller]
fn assert_denied(said: &str, who: &str) {
    assert!(said.lines().count() == 1 && said.starts_with(&format!("{who} <")) && said.contains("<forbidden/>"), "{said}");
}

#[test]
fn an_invalid_role_is_no_verdict() {
    for role in ["", "none", "owner", "Visitor"] {
        has(&Verdict::allow(None, Some(role)).unwrap_err(), "`role`");
    }
}

#[test]
fn a_reason_is_cut_and_fits_into_xml() {
    assert_eq!(Verdict::deny(Some(&"ä".repeat(1001))), Verdict::Deny(Some("ä".repeat(1000))));
    assert_eq!(Verdict::deny(Some("n\u{0}o\u{ffff}")), Verdict::Deny(Some("no".to_owned())));
    assert_eq!(Verdict::deny(Some("")), Verdict::Deny(None));
}
