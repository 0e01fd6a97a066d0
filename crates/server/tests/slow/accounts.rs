//! What the real program keeps and limits for accounts and their sessions: vCards, the number of rooms, and silence.

use conclave_testkit::{Execute, WITHOUT_TLS};
use rustix::process::Signal;

use crate::common::{CONCLAVE, DevServer, RawClient, Reach};

fn set_vcard(client: &mut RawClient, note: &str) {
    client.send(&format!("<iq type='set' id='s'><vCard xmlns='vcard-temp'><NOTE>{note}</NOTE></vCard></iq>"));
}

fn vcard_at(client: &mut RawClient, address: &str) -> String {
    client.ask(&format!("<iq type='get' id='g' to='{address}'><vCard xmlns='vcard-temp'/></iq>"), "</iq>")
}

fn knock(room: &str) -> String {
    format!("<presence to='{room}@conference.localhost/Ada'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
}

#[test]
fn the_largest_vcard_survives_a_backup_and_a_restart() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);
    let note = "x".repeat(128 * 1024 - "<vCard xmlns='vcard-temp'><NOTE></NOTE></vCard>".len());
    let mut owner = server.bind("user", "desk");
    set_vcard(&mut owner, &note);
    owner.until("type='result'/>");
    set_vcard(&mut owner, &format!("y{note}"));
    owner.until("the vCard has 131073 bytes; the maximum is 131072");

    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("backup");
    CONCLAVE.at(&server.dir().join("node1"), &["backup", "create", backup.to_str().unwrap()]).execute().success();
    drop(server);
    CONCLAVE.at(&dir.path().join("data"), &["backup", "restore", backup.to_str().unwrap()]).execute().success();
    for kept in [&note, "after the restore"] {
        let mut node = CONCLAVE.serve(dir.path(), WITHOUT_TLS);
        let mut owner = node.bind("user", "desk");
        assert!(vcard_at(&mut owner, "user@localhost").contains(&format!("<NOTE>{kept}</NOTE>")));
        set_vcard(&mut owner, "after the restore");
        owner.until("type='result'/>");
        node.end(Signal::KILL);
    }
}

#[test]
fn no_answer_through_a_room_names_the_account() {
    let server = DevServer::start();
    let (mut hidden, mut curious) = (server.bind("user3", "r"), server.bind("user2", "r"));
    hidden.create_room("ball", "Mask");
    curious.enter("ball", "Nose");
    let without = vcard_at(&mut curious, "ball@conference.localhost/Mask");
    assert!(without.contains("<service-unavailable ") && !without.contains("user3"), "{without}");
    hidden
        .send("<iq type='set' id='s'><vCard xmlns='vcard-temp'><FN>guess</FN><JABBERID>user3@localhost</JABBERID></vCard></iq>");
    hidden.until("type='result'/>");
    // More than a session may leave unanswered.
    curious.send(&"<iq type='get' id='g' to='ball@conference.localhost/Mask'><vCard xmlns='vcard-temp'/></iq>".repeat(200));
    for _ in 0..200 {
        let with = curious.until("</iq>");
        assert!(with.contains("guess") && !with.contains("user3"), "{with}");
    }
}

#[test]
fn a_session_sits_in_no_more_rooms_than_it_may() {
    let server = DevServer::start_with(&[("CONCLAVE_ROOMS_PER_SESSION_MAX", "3")]);
    let (mut ada, mut other) = (server.bind("user", "one"), server.bind("user2", "two"));
    other.enter("locked", "Bruno");
    // All are under way at once, and the room that refuses her does not count.
    let heard = ada.ask(&["a", "locked", "b", "c", "d"].map(knock).concat(), "a session may be in at most 3 rooms");
    assert_eq!(heard.matches("code='110'").count(), 3, "{heard}");
    let refusal = heard.rsplit("<presence").next().unwrap();
    assert!(refusal.contains("from='d@conference.localhost/Ada'") && refusal.contains("<resource-constraint "), "{refusal}");

    ada.enter("a", "Ada");
    ada.ask("<presence to='a@conference.localhost/Adele'/>", "code='303'");
    ada.ask(&knock("d"), "at most 3 rooms");
    ada.ask(&format!("<presence type='unavailable' to='b@conference.localhost/Ada'/>{}", knock("d")), "<subject");
    CONCLAVE.at(&server.dir().join("node1"), &["room", "destroy", "c"]).execute().success();
    ada.until("<destroy");
    ada.enter("e", "Ada");
    server.bind("user", "another").enter("f", "Ada");
}

#[test]
fn a_client_that_answers_no_ping_leaves_its_rooms() {
    let server = DevServer::start_with(&[("CONCLAVE_PING_AFTER_SECONDS", "1"), ("CONCLAVE_PING_ANSWER_SECONDS_MAX", "4")]);
    let mut alive = server.bind("user", "alive");
    alive.create_room("attic", "Alive");
    let mut ghost = server.bind("user2", "hung");
    ghost.enter("attic", "Ghost");
    let has_left = (0..20).any(|_| {
        let heard = alive.until("<ping xmlns='urn:xmpp:ping'/></iq>");
        alive.send("<iq type='result' id='any' to='localhost'/>");
        heard.contains("type='unavailable'")
    });
    assert!(has_left);
    let end = ghost.rest();
    assert!(end.matches("<ping ").count() == 1 && end.contains("<stream:error><connection-timeout "), "{end}");
    alive.say("attic", "still here");
}

#[test]
fn a_client_that_the_server_does_not_read_is_not_silent() {
    let limits = ["PING_AFTER_SECONDS", "SESSION_STANZAS_PER_SECOND", "SESSION_STANZAS_BURST"];
    let limits = limits.map(|name| format!("CONCLAVE_{name}"));
    let server = DevServer::start_with(&limits.each_ref().map(|name| (name.as_str(), "1")));
    let mut hasty = server.bind("user", "hasty");
    let ask = |id| format!("<iq type='get' id='{id}' to='localhost'><time xmlns='urn:xmpp:time'/></iq>");
    // The server reads these at once, and then nothing for five seconds.
    hasty.ask(&(1..=6).map(ask).collect::<String>(), "id='6'");
    let heard = hasty.ask(&ask(7), "id='7'");
    assert!(!heard.contains("<ping "), "{heard}");
}
