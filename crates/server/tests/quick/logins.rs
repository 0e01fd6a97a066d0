//! What the server offers and accepts at a login.

use conclave_testkit::within;

use crate::common::sasl2::{PHONE, log_in, still_lives};
use crate::common::{CONCLAVE, DevServer, HEADER, LIMIT, RawClient};

/// The request to resume the session that a `<success/>` has begun.
fn resume(success: &str) -> String {
    let token = success.split_once(" id='").unwrap().1.split_once('\'').unwrap().0;
    format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='0'/>")
}

#[test]
fn a_session_without_a_connection_is_resumed_under_any_tag_and_ended_by_a_new_one() {
    let server = DevServer::start_with(&[("CONCLAVE_RESUME_SECONDS_MAX", "300")]);
    let (_, first) = log_in(&server, 0, PHONE, "App 1", "");
    let (mut resumed, success) = log_in(&server, 0, PHONE, "App 2", &resume(&first));
    assert!(success.contains("<resumed ") && success.contains("/App 1/"), "{success}");
    still_lives(&mut resumed);
    drop(resumed);

    let _second = log_in(&server, 0, PHONE, "App 2", "");
    let mut late = server.log_in("user");
    late.ask(&resume(&first).replace("h='0'", "h='1'"), "<failed ");
}

#[test]
fn the_features_announce_the_limits_of_the_settings() {
    let server = DevServer::start_with(&[("CONCLAVE_STANZA_BYTES_MAX", "100000"), ("CONCLAVE_PING_AFTER_SECONDS", "77")]);
    let mut stranger = server.connect();
    stranger.ask(&HEADER, &format!("<max-bytes>{}</max-bytes></limits>", 8192 - HEADER.len()));

    let mut client = RawClient::after(server.c2s, 2, "user", "unbound");
    client.send(&HEADER);
    client
        .until("<limits xmlns='urn:xmpp:stream-limits:0'><max-bytes>100000</max-bytes><idle-seconds>77</idle-seconds></limits>");
    client.ask(&format!("<message><body>{}", "x".repeat(100_000)), "<stanza-too-big xmlns='urn:xmpp:errors'/></stream:error>");
}

#[test]
fn the_operator_chooses_the_mechanisms_while_the_node_runs() {
    let server = DevServer::start();
    let set = |value| CONCLAVE.run(&server.dev.node_dir(1), &["settings", "set", "sasl_mechanisms", value]);
    for (value, complaint) in [("", "nobody could log in"), ("DIGEST-MD5", "is unknown")] {
        let said = set(value).stderr;
        assert!(said.contains(complaint), "{said}");
    }
    set("SCRAM-SHA-1").success();
    within(LIMIT, "one mechanism", || {
        server
            .connect()
            .ask(&HEADER, "</mechanisms>")
            .ends_with("sasl'><mechanism>SCRAM-SHA-1</mechanism></mechanisms>")
            .then_some(())
    });
}

/// RFC 3921 §3. Old libraries give up the login if this request fails.
#[test]
fn a_session_request_succeeds_at_the_account_and_at_the_domain() {
    let server = DevServer::start_with(&[("CONCLAVE_GUESTS", "true")]);

    let mut guest = server.open();
    guest.ask("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='ANONYMOUS'/>", "<success");
    guest.ask(&HEADER, "</stream:features>");
    guest.ask("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "</iq>");

    for mut client in [server.bind("user", "old"), guest] {
        for to in ["", "to='localhost'"] {
            let request = format!("<iq type='set' id='s' {to}><session xmlns='urn:ietf:params:xml:ns:xmpp-session'/></iq>");
            let answer = client.ask(&request, "/>");
            assert!(answer.contains("type='result'"), "{to}: {answer}");
        }
    }
}
