//! The messages of a burst reach a client with rising stamps, wherever they were stored.

use crate::common::DevServer;

const MESSAGES: usize = 20;

#[track_caller]
fn assert_rising(stanzas: &str) {
    let stamp = |rest: &str| format!("{:0<26}", rest.split_once('Z').unwrap().0);
    let stamps: Vec<String> = stanzas.split(" stamp='").skip(1).map(stamp).collect();
    assert!(stamps.len() == MESSAGES && stamps.is_sorted_by(|one, next| one < next), "{stamps:?}");
}

#[test]
fn archived_and_offline_messages_of_a_burst_have_rising_stamps() {
    let server = DevServer::start();
    let mut client = server.bind("user", "desk");
    client.create_room("hall", "Ada");
    let last = format!("<body>{MESSAGES}</body>");

    for (kind, to) in [("groupchat", "hall@conference.localhost"), ("chat", "user@localhost")] {
        let message = |number| format!("<message type='{kind}' to='{to}'><body>{number}</body></message>");
        client.send(&(1..=MESSAGES).map(message).collect::<String>());
        assert_rising(&client.ask(&format!("<iq type='set' id='m' to='{to}'><query xmlns='urn:xmpp:mam:2'/></iq>"), "</fin>"));
    }

    let mut phone = server.bind("user", "phone");
    let offline = phone.ask("<presence/>", &last) + &phone.until("</message>");
    assert_rising(&offline);
}
