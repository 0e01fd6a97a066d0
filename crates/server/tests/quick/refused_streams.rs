//! The log says why the node has refused a client.

use std::time::Duration;

use conclave_testkit::poll;

use crate::common::{DevServer, HEADER, LIMIT, RawClient};

/// The default of a node. `conclave dev` logs less.
const INFO: &[(&str, &str)] = &[("CONCLAVE_LOG", "info")];

/// Returns the whole log once it has these words.
fn await_logged(server: &DevServer, words: &str) -> String {
    poll(LIMIT, Duration::from_millis(20), || {
        let said = server.dev.said();
        if said.contains(words) { Ok(said) } else { Err(format!("the log lacks {words}: {said}")) }
    })
}

#[test]
fn a_refusal_at_any_step_is_logged_with_its_reason() {
    let server = DevServer::start_with(INFO);
    let await_line = |condition: &str, reason: &str| {
        await_logged(&server, &format!("stream refused address=127.0.0.1 condition=\"{condition}\" reason=\"{reason}"));
    };

    let mut without_tls = RawClient::connect(server.c2s_tls);
    without_tls.send(&HEADER);
    await_line("tls", "the handshake failed");

    tungstenite::connect(&server.websocket).unwrap_err();
    await_line("websocket", "Sec-WebSocket-Protocol must include xmpp");

    server.connect().ask(&HEADER.replace("localhost", "example.org"), "</stream:stream>");
    await_line("host-unknown", "to: unknown host example.org");

    server.open().ask("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='DIGEST-MD5'/>", "</failure>");
    await_line("invalid-mechanism", "the mechanism is not offered");

    server.bind("user", "desk").ask("<a xmlns='one&#10;line'/>", "</stream:stream>");
    await_line("unsupported-stanza-type", r"<a xmlns='one\nline'/>");
}

#[test]
fn a_flood_of_refusals_does_not_flood_the_log() {
    let server = DevServer::start_with(INFO);
    for _ in 0..100 {
        server.connect().ask("hello", "</stream:stream>");
    }

    let said = await_logged(&server, "stream_refusals_suppressed");
    assert!(said.matches("stream_refused").count() < 50, "{said}");
}
