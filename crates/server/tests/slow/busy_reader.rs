//! Clients that ask for much at once and read slowly.

use crate::common::resumption::{attribute, enable, resume, resumed};
use crate::common::{DevServer, RawClient};

/// The messages of the archive. Together they are as long as a page can be.
const MESSAGES: usize = 30;

/// Forty pages of them are more than the queue of a session and the buffers of its socket hold.
const PAGES: usize = 40;

/// The owner of the room `library`, which has these messages, and of the room `cafe`.
fn librarian(server: &DevServer) -> RawClient {
    let mut owner = server.bind("user2", "desk");
    for room in ["library", "cafe"] {
        owner.create_room(room, "Desk");
    }
    (0..MESSAGES).for_each(|number| owner.say("library", &format!("{number} {}", "x".repeat(8000))));
    owner
}

fn query(number: usize, max: usize) -> String {
    format!(
        "<iq type='set' id='q{number}' to='library@conference.localhost'><query xmlns='urn:xmpp:mam:2' queryid='q{number}'>\
         <set xmlns='http://jabber.org/protocol/rsm'><max>{max}</max></set></query></iq>"
    )
}

/// Takes as long as the server needs for all pages of a client that does not read meanwhile.
fn read_alongside(owner: &mut RawClient) {
    (0..PAGES).for_each(|_| assert_eq!(owner.archive("library").len(), MESSAGES));
}

/// Reads the next page, and checks that it is whole. Returns its number, and all that has come.
#[track_caller]
fn page(reader: &mut RawClient, max: usize) -> (usize, String) {
    let text = reader.until("</iq>");
    let (results, end) = text.rsplit_once("<iq ").unwrap();
    let id = attribute(end, "id");
    assert!(end.contains("<fin "), "{end}");
    assert_eq!(results.matches(&format!(" queryid='{id}'")).count(), max, "{end}");
    (id[1..].parse().unwrap(), text)
}

#[track_caller]
fn assert_each_once(mut numbers: Vec<usize>, count: usize) {
    numbers.sort_unstable();
    assert_eq!(numbers, (0..count).collect::<Vec<_>>());
}

#[test]
fn a_client_that_asks_for_all_pages_before_it_reads_gets_them_whole_and_misses_no_talk() {
    let server = DevServer::start();
    let (mut owner, mut reader) = (librarian(&server), server.bind("user", "phone"));
    reader.enter("cafe", "Phone");
    for (pages, max) in [(PAGES, MESSAGES), (10 * PAGES, MESSAGES / 10)] {
        reader.send(&(0..pages).map(|number| query(number, max)).collect::<String>());
        read_alongside(&mut owner);
        owner.send("<message type='chat' to='user@localhost/phone'><body>direct</body></message>");
        owner.say("cafe", "coffee");
        let (numbers, heard): (Vec<usize>, String) = (0..pages).map(|_| page(&mut reader, max)).unzip();
        assert_each_once(numbers, pages);
        assert!(heard.contains(">direct<") && heard.contains(">coffee<"), "talk does not wait for the last page");
        reader.say("cafe", "still here");
    }
}

#[test]
fn pages_that_wait_at_a_break_come_whole_after_the_resumption() {
    let server = DevServer::start();
    let (mut owner, mut reader) = (librarian(&server), server.bind("user", "phone"));
    let token = enable(&mut reader);
    let queries = |from| (from..PAGES).map(|number| query(number, MESSAGES)).collect::<String>();
    reader.send(&queries(0));
    let mut numbers = vec![page(&mut reader, MESSAGES).0];
    read_alongside(&mut owner);
    drop(reader);
    let mut reader = resume(&server, "user", &token, MESSAGES + 1);
    let handled = resumed(&mut reader);
    assert!(handled < PAGES, "the last queries have waited for an acknowledgement");
    reader.send(&format!("{}<r xmlns='urn:xmpp:sm:3'/>", queries(handled)));
    let mut heard = String::new();
    while numbers.len() < PAGES {
        let (number, text) = page(&mut reader, MESSAGES);
        numbers.push(number);
        heard += &text;
        reader.send(&format!("<a xmlns='urn:xmpp:sm:3' h='{}'/>", numbers.len() * (MESSAGES + 1)));
    }
    assert_each_once(numbers, PAGES);
    assert!(heard.contains("<a xmlns='urn:xmpp:sm:3'"), "the request for an acknowledgement does not wait for the last page");
    assert!(!heard.contains("from='localhost'"), "a page has the times of its messages, and no other");
    reader.until(&format!("<a xmlns='urn:xmpp:sm:3' h='{PAGES}'/>"));
}

#[test]
fn an_acknowledgement_is_heard_after_queries_that_wait_and_a_client_that_sends_none_gets_its_pages() {
    let server = DevServer::start();
    let _owner = librarian(&server);
    let queries: String = (0..PAGES).map(|number| query(number, MESSAGES)).collect();
    let [mut miscounting, mut mute] = ["phone", "tablet"].map(|resource| server.bind("user", resource));
    enable(&mut miscounting);
    miscounting.send(&format!("{queries}<a xmlns='urn:xmpp:sm:3' h='1000000'/>"));
    let last = miscounting.rest();
    let handled: usize = attribute(last.rsplit_once("<a ").unwrap().1, "h").parse().unwrap();
    assert!(last.contains("<handled-count-too-high") && handled < PAGES / 2, "{handled}");
    enable(&mut mute);
    mute.send(&queries);
    assert_each_once((0..PAGES).map(|_| page(&mut mute, MESSAGES).0).collect(), PAGES);
}

#[test]
fn a_session_whose_queue_another_user_has_filled_gets_the_answer_to_its_iq() {
    let server = DevServer::start_with(&[("CONCLAVE_OUTBOUND_QUEUE_STANZAS_MAX", "100")]);
    let (mut desk, mut phone) = (server.bind("user2", "desk"), server.bind("user", "phone"));
    let token = enable(&mut phone);
    phone.send("<iq type='get' id='asked' to='user2@localhost/desk'><q xmlns='urn:example'/></iq>");
    desk.until("id='asked'");
    phone.tcp.shutdown(std::net::Shutdown::Write).unwrap();
    phone.rest();
    desk.send(&"<presence to='user@localhost/phone'/>".repeat(200));
    desk.send("<iq type='result' id='asked' to='user@localhost/phone'/>");
    desk.ask("<message type='headline' id='more' to='user@localhost/phone'><body>there?</body></message>", "<error type='wait'");
    resume(&server, "user", &token, 0).until("id='asked' type='result'");
}
