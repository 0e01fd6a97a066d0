//! Sessions of the real program that outlive their connections (XEP-0198), and clients that sleep (XEP-0352).

use conclave_node::ticks::wall_clock;
use conclave_xmpp::Timestamp;

use crate::common::resumption::{attribute, enable, resume, resumed};
use crate::common::{DevServer, HEADER, RawClient};

const NOT_RESUMING: (&str, &str) = ("CONCLAVE_RESUME_SECONDS_MAX", "0");
const REQUEST: &str = "<r xmlns='urn:xmpp:sm:3'/>";
const PING: &str = "<iq type='get' id='ping'><ping xmlns='urn:xmpp:ping'/></iq>";

fn bodies(text: &str) -> Vec<&str> {
    text.split("<body>").skip(1).map(|rest| rest.split_once('<').unwrap().0).collect()
}

fn talk(text: impl std::fmt::Display) -> String {
    format!("<message type='groupchat' to='train@conference.localhost'><body>{text}</body></message>")
}

/// A room with a desk and a phone in it, and the phone's token. Both counts of the phone are 0.
fn train(server: &DevServer) -> (RawClient, RawClient, String) {
    let (mut desk, mut phone) = (server.bind("user2", "desk"), server.bind("user", "phone"));
    desk.create_room("train", "Desk");
    phone.enter("train", "Phone");
    desk.until("/Phone'");
    let token = enable(&mut phone);
    (desk, phone, token)
}

#[test]
fn a_hundred_breaks_with_stanzas_under_way_lose_nothing_and_double_nothing() {
    let server = DevServer::start();
    let (mut desk, mut phone, token) = train(&server);
    let (mut handled, mut heard) = (0, String::new());
    for round in 1..=100 {
        // The phone sends three messages, reads one, and breaks off within a stanza.
        phone.send(&(handled..3 * round).map(talk).collect::<String>());
        phone.send("<message><bo");
        heard += &phone.until("</message>");
        // In every other round, the server has not noticed the break.
        let unnoticed = (round % 2 == 0).then_some(phone);
        phone = resume(&server, "user", &token, round);
        handled = resumed(&mut phone);
        drop(unnoticed);
    }
    phone.send(&(handled..=300).map(talk).collect::<String>());
    let expected: Vec<String> = (0..=300).map(|number| number.to_string()).collect();
    for heard in [heard + &phone.until(">300</body>"), desk.until(">300</body>")] {
        assert_eq!(bodies(&heard), expected);
        assert!(!heard.contains("<presence"), "{heard}");
    }
}

#[test]
fn messages_and_presences_that_have_waited_say_once_when_they_were_sent() {
    let server = DevServer::start();
    let (mut desk, mut phone, token) = train(&server);
    let before = wall_clock();
    desk.send("<presence to='train@conference.localhost/Desk'><status>away</status></presence>");
    desk.say("train", "to all");
    desk.send("<message type='chat' to='user@localhost/phone'><body>to you</body></message>");
    assert!(!(phone.until("to you") + &phone.until("</message>")).contains("<delay"));
    let after = wall_clock();
    let [first, second] = [(); 2].map(|()| {
        phone = resume(&server, "user", &token, 0);
        let heard = phone.until("to you") + &phone.until("</message>");
        let delays = heard.split("<delay xmlns='urn:xmpp:delay' from='localhost'").skip(1);
        delays.map(|delay| Timestamp::parse(&attribute(delay, "stamp")).unwrap()).collect::<Vec<_>>()
    });
    assert!(first.len() == 3 && first.iter().all(|stamp| (before..=after).contains(stamp)), "{first:?}");
    assert_eq!(first, second);
    desk.say("train", "live");
    assert!(!phone.until("</message>").contains("<delay"));
}

#[test]
fn an_acknowledgement_comes_after_the_answers_and_faulty_stanzas_count_both_ways() {
    let server = DevServer::start();
    let (_desk, mut phone, token) = train(&server);
    let before = phone.ask(&format!("<iq type='get' id='empty'/>{}{REQUEST}", talk("sure")), " h='2'/>");
    assert!(before.contains("<bad-request") && before.contains("sure"), "{before}");
    phone.send("<a xmlns='urn:xmpp:sm:3' h='2'/><a xmlns='urn:xmpp:sm:3' h='1'/><enable xmlns='urn:xmpp:sm:3'/>");
    phone.until("<unexpected-request");
    phone.ask("<a xmlns='urn:xmpp:sm:3' h='3'/>", "<handled-count-too-high xmlns='urn:xmpp:sm:3' h='3' send-count='2'/>");
    resume(&server, "user", &token, 2).until(" h='2'><item-not-found");
}

#[test]
fn only_the_account_resumes_and_only_with_a_count_that_fits() {
    let server = DevServer::start();
    let (mut desk, mut phone, token) = train(&server);
    for (user, token) in [("user2", &token), ("user", &format!("{}{:032}", &token[..16], 0)), ("user", &String::new())] {
        let mut stranger = resume(&server, user, token, 0);
        stranger.until("<failed xmlns='urn:xmpp:sm:3'><item-not-found");
        stranger.ask("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "</jid>");
    }
    phone.say("train", "undisturbed");
    let mut twins = [(); 2].map(|()| resume(&server, "user", &token, 1));
    assert_eq!(twins.each_mut().map(resumed), [1, 1]);
    phone.until("<conflict");
    let mut last = resume(&server, "user", &token, 1);
    resumed(&mut last);
    twins.iter_mut().for_each(|twin| drop(twin.until("<conflict")));
    resume(&server, "user", &token, 0).until("<item-not-found");
    last.say("train", "not disturbed by a count that goes back");
    assert!(!desk.until("goes back").contains("type='unavailable'"));

    let mut tablet = server.bind("user", "tablet");
    resume(&server, "user", &enable(&mut tablet), 1).until("<handled-count-too-high");
}

#[test]
fn a_parked_session_ends_with_its_time_and_unread_messages_go_back() {
    let server = DevServer::start_with(&[("CONCLAVE_RESUME_SECONDS_MAX", "1")]);
    let (mut desk, mut phone, token) = train(&server);
    let mut friend = server.bind("user3", "r");
    phone.send("<presence to='user3@localhost/r'/>");
    friend.until("<presence");
    friend.send("<message type='chat' to='user@localhost/phone'><body>archived</body></message>");
    phone.until("archived</body><stanza-id");
    let stanza_id = phone.until("/>");
    friend.send(&unarchived("unread", "user@localhost/phone", "there?"));
    phone.until("there?");
    desk.send("<message type='chat' id='whisper' to='train@conference.localhost/Phone'><body>psst</body></message>");
    phone.until("psst");
    drop(phone);
    // The bounce is not logged, so the entry of the leave may overtake it.
    let bounce = "id='whisper' type='error'";
    if !desk.until("type='unavailable'").contains(bounce) {
        desk.until(bounce);
    }
    assert!(friend.until("<error").contains("id='unread'"));
    resume(&server, "user", &token, 0).until(" h='1'><item-not-found");
    server.bind("user", "next").ask("<presence/>", &format!("archived</body><stanza-id{stanza_id}<delay"));
}

/// Only such a message bounces, and only to a sender that may see the presence. Others become offline messages.
fn unarchived(id: &str, to: &str, text: &str) -> String {
    format!("<message type='chat' id='{id}' to='{to}'><body>{text}</body><no-store xmlns='urn:xmpp:hints'/></message>")
}

#[test]
fn a_message_that_another_session_of_the_account_gets_does_not_go_back() {
    let server = DevServer::start_with(&[("CONCLAVE_RESUME_SECONDS_MAX", "1")]);
    let (mut desk, mut phone, _) = train(&server);
    let mut tablet = server.bind("user", "tablet");
    for client in [&mut phone, &mut tablet] {
        client.ask(&format!("<presence/>{PING}"), "type='result'/>");
    }
    phone.send("<presence id='directed' to='user2@localhost/desk'/>");
    desk.until("directed");
    desk.send(&unarchived("both", "user@localhost", "one"));
    desk.send(&unarchived("phone", "user@localhost/phone", "two"));
    phone.until("two");
    drop(phone);
    let returned = desk.until("<error");
    assert!(returned.contains("id='phone'") && !returned.contains("id='both'"), "{returned}");
}

#[test]
fn a_node_asks_for_the_acknowledgement_of_each_direct_message_and_carbon() {
    let server = DevServer::start();
    let (mut desk, mut phone, _) = train(&server);
    let _tablet = server.bind("user", "tablet");
    phone.ask("<iq type='set' id='carbons'><enable xmlns='urn:xmpp:carbons:2'/></iq>", "<r ");
    for device in ["phone", "tablet"] {
        desk.send(&unarchived(device, &format!("user@localhost/{device}"), "hello"));
        phone.until("hello");
        phone.until("<r ");
    }
}

#[test]
fn a_client_that_closes_its_stream_gets_its_unacknowledged_message_again() {
    let server = DevServer::start();
    let (mut desk, mut phone, _) = train(&server);
    desk.send("<message type='chat' to='user@localhost/phone'><body>hello</body></message>");
    phone.until("hello");
    phone.send("</stream:stream>");
    phone.rest();
    server.bind("user", "next").ask("<presence/>", "hello");
}

#[test]
fn a_parked_session_ends_when_its_queue_runs_over() {
    let server = DevServer::start_with(&[("CONCLAVE_OUTBOUND_QUEUE_STANZAS_MAX", "100")]);
    let (mut desk, phone, token) = train(&server);
    drop(phone);
    let has_left =
        (0..100).any(|_| desk.ask(&(0..50).map(talk).collect::<String>(), ">49</body>").contains("type='unavailable'"));
    assert!(has_left);
    resume(&server, "user", &token, 0).until("<item-not-found");
}

#[test]
fn a_parked_session_keeps_nobody_out_and_a_closed_one_is_not_parked() {
    let server = DevServer::start_with(&[("CONCLAVE_SESSIONS_PER_ACCOUNT_MAX", "1")]);
    let (mut desk, mut phone, _) = train(&server);
    phone.tcp.shutdown(std::net::Shutdown::Write).unwrap();
    phone.rest();
    let mut tablet = server.bind("user", "tablet");
    desk.until("type='unavailable'");
    let token = enable(&mut tablet);
    tablet.send("</stream:stream>");
    tablet.rest();
    resume(&server, "user", &token, 0).until("<item-not-found");
}

#[test]
fn a_phone_that_sleeps_gets_only_the_newest_presence_and_its_counts_hold() {
    let server = DevServer::start();
    let (mut desk, mut phone, token) = train(&server);
    phone.ask(&format!("<inactive xmlns='urn:xmpp:csi:0'/>{PING}"), "type='result'/>");
    let status = |text| format!("<presence to='train@conference.localhost/Desk'><status>{text}</status></presence>");
    desk.send(&["older", "newer"].map(status).concat());
    desk.send("<message type='groupchat' to='train@conference.localhost'><composing xmlns='http://jabber.org/protocol/chatstates'/></message>");
    desk.until("<composing");
    desk.say("train", "wake up");
    let heard = phone.until("wake up");
    assert_eq!(["older", "newer", "composing"].map(|text| heard.contains(text)), [false, true, false], "{heard}");
    desk.ask(&status("held"), "held");
    let again = resume(&server, "user", &token, 2).until("held");
    assert!(bodies(&again) == ["wake up"] && !again.contains("newer"), "{again}");
}

#[test]
fn a_node_that_stops_says_how_much_it_has_handled() {
    let server = DevServer::start_with(&[NOT_RESUMING]);
    let mut phone = server.bind("user", "phone");
    phone.ask(&format!("{REQUEST}<enable xmlns='urn:xmpp:sm:3' resume='true'/>{PING}"), "<enabled xmlns='urn:xmpp:sm:3'/>");
    phone.until("type='result'/>");
    drop(server);
    phone.until("<a xmlns='urn:xmpp:sm:3' h='1'/><stream:error><system-shutdown");
}

#[test]
fn stream_management_is_offered_only_with_resumption() {
    for (settings, is_offered) in [(&[NOT_RESUMING][..], false), (&[], true)] {
        let server = DevServer::start_with(settings);
        let mut client = RawClient::after(server.c2s, 2, "user", "r");
        assert_eq!(client.ask(&HEADER, "</stream:features>").contains("urn:xmpp:sm:3"), is_offered);
    }
}
