//! A stanza above `stanza_bytes_max`, from a client with a session.

use std::time::{Duration, Instant};

use crate::common::DevServer;

#[test]
fn an_oversized_stanza_counts_once_as_handled_and_by_its_size_for_the_rate_limit() {
    let server = DevServer::start_with(&[
        ("CONCLAVE_STANZA_BYTES_MAX", "10000"),
        ("CONCLAVE_SESSION_STANZAS_PER_SECOND", "40"),
        ("CONCLAVE_SESSION_STANZAS_BURST", "1"),
    ]);
    let mut client = server.bind("user", "phone");
    client.ask("<enable xmlns='urn:xmpp:sm:3'/>", "<enabled ");

    let start = Instant::now();
    let vcard = format!("<iq type='set' id='large'><vCard xmlns='vcard-temp'>{}</vCard></iq>", "A".repeat(200_000));
    let refusal = client.ask(&vcard, "</iq>");
    assert!(refusal.contains("id='large'") && refusal.contains("<stanza-too-big "), "{refusal}");

    // The server would end the stream if it had not counted its error as sent.
    client.ask("<a xmlns='urn:xmpp:sm:3' h='1'/><r xmlns='urn:xmpp:sm:3'/>", "<a xmlns='urn:xmpp:sm:3' h='1'/>");
    assert!(start.elapsed() >= Duration::from_millis(500), "20 stanzas above the burst take half a second");
}
