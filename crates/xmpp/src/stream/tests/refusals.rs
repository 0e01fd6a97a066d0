//! What a stream leaves for the log.

use super::*;

const DIGEST: &str = "C: {header}<auth xmlns='…sasl' mechanism='DIGEST-MD5'/>";

fn after(before: &str, script: &str) -> Stream {
    let mut stream = open(Way::Direct);
    for line in before.lines().chain(script.lines()) {
        step(&mut stream, line, usize::MAX, &mut Vec::new());
    }
    stream
}

#[test]
fn a_refusal_stays_unless_the_client_gets_past_it() {
    for (before, script, condition) in [
        ("", "C: GET /", Some("not-well-formed")),
        (OPEN, "", None),
        (OPEN, "X: fail", None),
        (OPEN, "C: {starttls}", Some("tls")),
        (DIGEST, "C: </stream:stream>\nX: close", Some("invalid-mechanism")),
        (DIGEST, "C: {plain}\nL: known", None),
        (DIGEST, "C: {plain}\nL: unknown", None),
        (RESTARTED, "C: {bind}\nB: taken", Some("conflict")),
        (RESTARTED, "C: {bind}\nB: taken\nC: {bind}\nB: phone", None),
        (RESTARTED, "C: <presence/><resume xmlns='urn:xmpp:sm:3' previd='t' h='0'/>\nR: phone", None),
        (BOUND, "C: <!-- -->", Some("restricted-xml")),
    ] {
        let refusal = after(before, script).take_refusal();
        assert_eq!(refusal.map(|refusal| refusal.condition), condition, "{before}\n{script}");
    }
}

#[test]
fn only_a_timeout_of_the_login_is_a_refusal_and_it_hides_no_other() {
    for (script, condition) in [(OPEN, Some("connection-timeout")), (DIGEST, Some("invalid-mechanism")), (BOUND, None)] {
        let mut stream = after("", script);
        stream.fail(StreamError::new(StreamCondition::ConnectionTimeout), &mut Vec::new());

        assert_eq!(stream.take_refusal().map(|refusal| refusal.condition), condition, "{script}");
    }
}

#[test]
fn a_client_cannot_make_the_reason_long() {
    let mut stream = after(OPEN, &format!("C: <a xmlns='{}'/>", "é".repeat(2000)));
    assert_eq!(stream.take_refusal().unwrap().reason.chars().count(), 300);
}
