//! What the server offers and accepts at a login.

use conclave_testkit::within;

use crate::common::{CONCLAVE, DevServer, HEADER, LIMIT, RawClient};
use crate::tls::Secure;

const PHONE: &str = "0b6e1c52-77aa-4d0e-8f19-3c2d9a41e6b7";
const DESK: &str = "f3a9d804-5c61-4b2f-a7de-91b0c6e85d23";

/// Logs in as `user` at one of the server's nodes, by XEP-0388 and XEP-0386. Returns the client and its `<success/>`.
fn log_in(server: &DevServer, node: usize, agent: &str, tag: &str, resume: &str) -> (Secure, String) {
    let mut client = Secure::direct_at(server, server.dev.nodes()[node]["c2s_tls"].as_str().unwrap());
    client.header();
    client.send(&format!(
        "<authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAcGFzc3dvcmQ=</initial-response>\
         <user-agent id='{agent}'/>{resume}<bind xmlns='urn:xmpp:bind:0'><tag>{tag}</tag>\
         <enable xmlns='urn:xmpp:sm:3' resume='true'/></bind></authenticate>"
    ));
    let success = client.until("</success>");
    (client, success)
}

/// The request to resume the session that a `<success/>` has begun.
fn resume(success: &str) -> String {
    let token = success.split_once(" id='").unwrap().1.split_once('\'').unwrap().0;
    format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='0'/>")
}

#[track_caller]
fn still_lives(client: &mut Secure) {
    client.ask("<iq type='get' id='alive' to='localhost'><ping xmlns='urn:xmpp:ping'/></iq>", "id='alive'");
}

/// The account has room for two sessions only, so the earlier one has to go first.
#[test]
fn an_installation_with_another_tag_ends_its_earlier_session_at_any_node() {
    let settings = [("CONCLAVE_RESUME_SECONDS_MAX", "300"), ("CONCLAVE_SESSIONS_PER_ACCOUNT_MAX", "2")];
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &settings);
    let (mut desk, _) = log_in(&server, 0, DESK, "App 1", "");
    let (mut earlier, _) = log_in(&server, 0, PHONE, "App 1", "");
    for (node, tag) in [(1, "App 2"), (1, ""), (2, "App 3")] {
        let (later, success) = log_in(&server, node, PHONE, tag, "");
        assert!(success.contains(&format!(">user@localhost/{tag}")) && !success.contains(PHONE), "{success}");
        let end = earlier.rest();
        assert!(end.contains("<stream:error><conflict "), "{end}");
        earlier = later;
    }
    still_lives(&mut earlier);
    still_lives(&mut desk);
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
