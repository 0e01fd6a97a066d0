//! A login with many rooms, under a rate limit.

use crate::common::{DevServer, join};

/// As talk, these stanzas would take over two minutes, and the client would time out.
#[test]
fn the_first_line_does_not_wait_behind_the_login() {
    let server = DevServer::start_with(&[
        ("CONCLAVE_SESSION_STANZAS_PER_SECOND", "1"),
        ("CONCLAVE_SESSION_STANZAS_BURST", "10"),
        ("CONCLAVE_ROOM_LOCK_SECONDS_MAX", "0"),
    ]);
    let mut client = server.bind("user", "desk");

    for number in 0..50 {
        let room = format!("room{number}");
        let to = format!("to='{room}@conference.localhost'");
        client.send(&join(&room, "Romeo"));
        client.send(&format!("<iq type='get' id='i' {to}><query xmlns='http://jabber.org/protocol/disco#info'/></iq>"));
        client.send(&format!("<iq type='set' id='a' {to}><query xmlns='urn:xmpp:mam:2'/></iq>"));
    }

    // The limit pauses between reads, so the line must not share one with the login.
    client.until("room49@conference.localhost/Romeo");
    client.say("room0", "good morning");
}
