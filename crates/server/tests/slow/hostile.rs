//! Hostile and clumsy clients over real sockets. Each gets its defined answer, memory stays flat, and other clients notice
//! nothing.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use conclave_testkit::poll;

use crate::common::{Bystanders, DevServer, HEADER, LIMIT, RawClient};
use crate::huge_pages::NO_HUGE_PAGES;

/// How much the node may grow while it is attacked, in KiB. It must keep none of the ten megabytes that it is sent, so this is
/// less.
const GROWTH_MAX: u64 = 8 * 1024;

/// How many messages of 16 KiB are sent between two looks at the memory.
const ROUND: usize = 2000;

/// In a calm round the node grows by less than this, in KiB.
const ROUND_GROWTH_MAX: u64 = 2 * 1024;

/// Far more rounds than the node needs to reach its full size.
const ROUNDS_MAX: usize = 30;

/// After this many calm rounds in a row, the memory counts as flat.
const CALM_ROUNDS: usize = 5;

/// How many messages are sent before the sender reads the first of them.
const TALK_AT_ONCE: usize = 25;

/// After a stream error the server reads for half a second more. If a try took longer than this limit, the server may have closed
/// the connection for good reason.
const HEARING_MIN: Duration = Duration::from_millis(400);

/// Far more tries than a test needs.
const HEARING_TRIES: usize = 10;

const TEN_MEGABYTES: usize = 10 * 1024 * 1024;

fn deep(levels: usize) -> String {
    "<a>".repeat(levels)
}

fn wide(attributes: usize) -> String {
    let attributes: String = (0..attributes).map(|n| format!(" a{n}='1'")).collect();
    format!("<message{attributes}/>")
}

/// What a client may send after its header and before it has logged in, and the stream error that it gets.
#[test]
fn strangers_get_the_right_stream_error() {
    let server = DevServer::start_with(&[NO_HUGE_PAGES]);
    let mut bystanders = Bystanders::of(&server);
    let before = server.resident();
    let endless = format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{}", "A".repeat(TEN_MEGABYTES));
    let rows: Vec<(&str, Vec<u8>, &str)> = vec![
        ("tags that cross", b"<a><b></a></b>".to_vec(), "not-well-formed"),
        ("an attribute twice", b"<a b='1' b='2'/>".to_vec(), "not-well-formed"),
        ("invalid UTF-8", b"<a>\xff\xfe</a>".to_vec(), "unsupported-encoding"),
        ("a comment", b"<!-- psst -->".to_vec(), "restricted-xml"),
        ("a processing instruction", b"<?php echo ?>".to_vec(), "restricted-xml"),
        ("a doctype", b"<!DOCTYPE a [<!ENTITY b 'c'>]>".to_vec(), "restricted-xml"),
        ("an entity", b"<a>&b;</a>".to_vec(), "restricted-xml"),
        ("10 MB without a closing tag", endless.into_bytes(), "policy-violation"),
        ("a depth of 10,000", deep(10_000).into_bytes(), "nested more than"),
        ("100 attributes", wide(100).into_bytes(), "attributes"),
        ("100,000 attributes", wide(100_000).into_bytes(), "policy-violation"),
        ("a stanza before logging in", b"<message to='user2@localhost'/>".to_vec(), "not-authorized"),
        (
            "bind before logging in",
            b"<iq type='set' id='1'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>".to_vec(),
            "not-authorized",
        ),
    ];
    for (name, bytes, condition) in rows {
        let mut client = server.open();
        client.send_bytes(&bytes);
        assert_ended(&mut client, name, condition);
        bystanders.still_chat();
    }
    assert_flat(&server, before);
}

/// If the server closed the connection with unread bytes, the system would reset it. A machine on the way may then drop the
/// server's last words.
#[test]
fn who_is_ended_is_told_why_whatever_it_had_under_way() {
    let server = DevServer::start();
    let heard_out = (0..HEARING_TRIES).find_map(|_| is_heard_out(&server));
    assert_eq!(heard_out, Some(true), "the connection was reset, or the machine was too slow {HEARING_TRIES} times");
}

/// Returns nothing if everything took so long that the server may have closed by then.
fn is_heard_out(server: &DevServer) -> Option<bool> {
    let mut client = server.open();
    client.tcp.set_read_timeout(Some(LIMIT)).unwrap();
    let start = Instant::now();
    client.send_bytes(format!("<!-- psst -->{}", " ".repeat(200_000)).as_bytes());
    let mut end = String::new();
    let closed = client.tcp.read_to_string(&mut end);
    // After a reset, the second of these writes fails at the latest.
    let blank = |_| {
        std::thread::sleep(Duration::from_millis(2));
        client.tcp.write_all(b" ").is_ok()
    };
    let is_well = closed.is_ok() && (0..20).all(blank);
    if !is_well && start.elapsed() >= HEARING_MIN {
        return None;
    }
    assert!(!is_well || end.contains("restricted-xml") && end.ends_with("</stream:stream>"), "{end}");
    Some(is_well)
}

#[track_caller]
fn assert_ended(client: &mut RawClient, name: &str, condition: &str) {
    let end = client.rest();
    // The expectation is a condition, or words of the text if several limits have the same condition.
    let is_text = condition.contains(' ') || condition == "attributes";
    let expected =
        if is_text { condition.to_owned() } else { format!("<{condition} xmlns='urn:ietf:params:xml:ns:xmpp-streams'") };
    assert!(end.contains("<stream:error>") && end.contains(&expected), "{name}: {end}");
    assert!(end.ends_with("</stream:stream>"), "{name}: {end}");
}

#[track_caller]
fn assert_flat(server: &DevServer, before: u64) {
    let after = server.resident();
    assert!(after < before + GROWTH_MAX, "the node grew from {before} to {after} KiB");
}

/// Stream headers that the server must refuse.
#[test]
fn wrong_headers_get_the_right_stream_error() {
    let server = DevServer::start();
    let mut bystanders = Bystanders::of(&server);
    let header = |replaced: &str, by: &str| HEADER.replace(replaced, by).into_bytes();
    let utf16: Vec<u8> = HEADER.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for (name, bytes, condition) in [
        (
            "another encoding",
            header("<?xml version='1.0'?>", "<?xml version='1.0' encoding='ISO-8859-1'?>"),
            "unsupported-encoding",
        ),
        ("UTF-16", utf16, "unsupported-encoding"),
        ("another host", header("to='localhost'", "to='example.org'"), "host-unknown"),
        ("another version", header(" version='1.0'>", " version='0.9'>"), "unsupported-version"),
        ("another namespace", header("http://etherx.jabber.org/streams", "urn:example"), "invalid-namespace"),
        ("other content", header("'jabber:client'", "'jabber:server'"), "invalid-namespace"),
        ("no stream at all", b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".to_vec(), "not-well-formed"),
    ] {
        let mut client = server.connect();
        client.send_bytes(&bytes);
        assert_ended(&mut client, name, condition);
        bystanders.still_chat();
    }
}

/// What ends the stream of a client that is bound.
#[test]
fn users_get_the_right_stream_error() {
    let server = DevServer::start_with(&[NO_HUGE_PAGES]);
    let mut bystanders = Bystanders::of(&server);
    let before = server.resident();
    let endless = format!("<message to='user2@localhost'><body>{}", "A".repeat(TEN_MEGABYTES));
    let rows = [
        ("malformed XML", "<message to=user2@localhost/>".to_owned(), "not-well-formed"),
        ("an unknown stanza", "<greeting to='user2@localhost'/>".to_owned(), "unsupported-stanza-type"),
        ("10 MB without a closing tag", endless, "policy-violation"),
        ("a depth of 10,000", format!("<message>{}", deep(10_000)), "nested more than"),
        ("100,000 attributes", wide(100_000), "attributes"),
    ];
    for (name, text, condition) in rows {
        let mut client = server.bind("user", "hostile");
        client.send(&text);
        assert_ended(&mut client, name, condition);
        bystanders.still_chat();
    }
    assert_flat(&server, before);
}

/// RFC 6120 §8.1.2.1: the server replaces the client's `from` by the client's full JID.
#[test]
fn nobody_speaks_as_somebody_else() {
    let server = DevServer::start();
    let mut listener = server.bind("user3", "ear");
    let mut client = server.bind("user", "hostile");
    client.send("<message from='user2@localhost/bystander' to='user3@localhost/ear' type='chat'><body>hello</body></message>");
    let heard = listener.until("</message>");
    assert!(heard.contains("from='user@localhost/hostile'") && !heard.contains("user2@localhost"), "{heard}");
}

#[test]
fn a_stanza_before_binding_ends_the_stream() {
    let server = DevServer::start();
    let mut client = server.log_in("user");
    client.send("<message to='user2@localhost'/>");
    assert_ended(&mut client, "before binding", "not-authorized");
}

/// Faults of a single stanza, and the stanza error that it gets. The stream goes on.
#[test]
fn bad_stanzas_get_the_right_stanza_error() {
    let server = DevServer::start();
    let mut bystanders = Bystanders::of(&server);
    let mut client = server.bind("user", "clumsy");
    client.enter("hut", "Clumsy");
    let form = |fields: &str| {
        format!(
            "<iq type='set' id='1' to='hut@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#owner'>\
             <x xmlns='jabber:x:data' type='submit'>{fields}</x></query></iq>"
        )
    };
    let form_type = |value: &str| format!("<field var='FORM_TYPE'><value>{value}</value></field>");
    let config = form_type("http://jabber.org/protocol/muc#roomconfig");
    let field = |var: &str, value: &str| form(&format!("{config}<field var='{var}'><value>{value}</value></field>"));
    let rows = [
        ("an unknown IQ type", "<iq type='take' id='1'><a xmlns='b'/></iq>".to_owned(), "bad-request"),
        ("an IQ without an id", "<iq type='get'><a xmlns='b'/></iq>".to_owned(), "bad-request"),
        ("an unknown presence type", "<presence type='asleep' to='hut@conference.localhost/Clumsy'/>".to_owned(), "bad-request"),
        ("a foreign domain", "<message to='somebody@example.org' id='1'/>".to_owned(), "remote-server-not-found"),
        ("a JID with two @", "<message to='a@b@localhost' id='1'/>".to_owned(), "jid-malformed"),
        ("a nick that cannot be prepared", "<presence to='hut@conference.localhost/\u{1f600}'/>".to_owned(), "jid-malformed"),
        ("a nick that cannot be seen", "<presence to='hut@conference.localhost/ &#xA0;'/>".to_owned(), "not-allowed"),
        ("another FORM_TYPE", form(&form_type("urn:example")), "bad-request"),
        ("a value that is no boolean", field("muc#roomconfig_publicroom", "perhaps"), "bad-request"),
        ("a choice that there is not", field("muc#roomconfig_whois", "nobody"), "bad-request"),
        ("nobody's account", "<iq type='get' id='1' to='nobody@localhost'><a xmlns='b'/></iq>".to_owned(), "service-unavailable"),
        (
            "a second bind",
            "<iq type='set' id='1'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>".to_owned(),
            "not-allowed",
        ),
    ];
    for (name, stanza, condition) in rows {
        let answer = client.ask(&stanza, "</error>");
        assert!(answer.contains(&format!("<{condition} xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'")), "{name}: {answer}");
    }
    client.open_room("hut");
    client.say("hut", "still here");
    bystanders.still_chat();
}

/// Sends `at_once` messages before it reads them, again and again, until the deaf client is seen leaving.
fn talk_until_gone(talker: &mut RawClient, at_once: usize) {
    // Bytes in the system's buffers are not in the node's queue, so it takes some megabytes until the queue is full.
    let line = "x".repeat(16 * 1024);
    let start = Instant::now();
    for said in (0..).step_by(at_once) {
        for number in said..said + at_once {
            let body = format!("<body>{number} {line}</body>");
            talker.send(&format!("<message type='groupchat' to='hall@conference.localhost'>{body}</message>"));
        }
        let heard: String = (0..at_once).map(|_| talker.until("</message>")).collect();
        if heard.contains("type='unavailable'") && heard.contains("hall@conference.localhost/Deaf") {
            return;
        }
        assert!(start.elapsed() < Duration::from_secs(120), "the deaf one is still there after {said} messages");
    }
}

/// Sends messages and reads them until the node's memory has reached its full size. The node keeps some messages for replicas
/// that are a little late, and for edges that missed something. Returns the most memory that it had, in KiB. Fails if the memory
/// goes on growing. One calm round proves little, because the node shortens its log now and then and gives that memory back.
fn talk_until_memory_is_flat(server: &DevServer, clients: &mut (RawClient, RawClient)) -> u64 {
    let line = "x".repeat(16 * 1024);
    let (mut most, mut calm) = (server.resident(), 0);
    for _ in 0..ROUNDS_MAX {
        for _ in 0..ROUND / TALK_AT_ONCE {
            for _ in 0..TALK_AT_ONCE {
                clients
                    .0
                    .send(&format!("<message type='groupchat' to='hall@conference.localhost'><body>{line}</body></message>"));
            }
            for client in [&mut clients.0, &mut clients.1] {
                (0..TALK_AT_ONCE).for_each(|_| drop(client.until("</message>")));
            }
        }
        let now = server.resident();
        calm = if now < most + ROUND_GROWTH_MAX { calm + 1 } else { 0 };
        most = most.max(now);
        if calm == CALM_ROUNDS {
            return most;
        }
    }
    panic!("after {ROUNDS_MAX} times {ROUND} messages the node still grows, to {} KiB", server.resident());
}

/// A room with a client that will talk, and one that will stop reading.
fn hall(server: &DevServer) -> (RawClient, RawClient) {
    let mut talker = server.bind("user", "talker");
    talker.create_room("hall", "Talker");
    let mut deaf = server.bind("user2", "deaf");
    deaf.enter("hall", "Deaf");
    talker.until("role='participant'");
    (talker, deaf)
}

#[test]
fn a_client_that_never_reads_is_cut_off_and_its_room_goes_on() {
    let server = DevServer::start_with(&[("CONCLAVE_OUTBOUND_QUEUE_BYTES_MAX", "524288"), NO_HUGE_PAGES]);
    let mut both = hall(&server);
    let before = talk_until_memory_is_flat(&server, &mut both);
    let (mut talker, mut deaf) = both;
    talk_until_gone(&mut talker, 1);
    talker.say("hall", "and on it goes");
    assert_flat(&server, before);
    assert!(deaf.rest().contains("<body>0 x"), "the client gets what was sent before");
}

#[test]
fn a_client_that_reads_too_slowly_is_told_why_it_is_cut_off() {
    let server = DevServer::start_with(&[("CONCLAVE_OUTBOUND_QUEUE_BYTES_MAX", "524288")]);
    let (mut talker, mut deaf) = hall(&server);
    let gone = Arc::new(AtomicBool::new(false));
    let noticed = gone.clone();
    let reader = std::thread::spawn(move || {
        let mut heard = 0;
        while !noticed.load(Ordering::Relaxed) {
            heard += deaf.sip(64 * 1024);
            std::thread::sleep(Duration::from_millis(50));
        }
        (heard, deaf.rest())
    });
    // With one message at a time, a slow disk could make the talker as slow as the reader.
    talk_until_gone(&mut talker, TALK_AT_ONCE);
    gone.store(true, Ordering::Relaxed);
    let (heard, end) = reader.join().unwrap();
    assert!(
        heard > 0 && end.contains("<policy-violation ") && end.ends_with("</stream:stream>"),
        "the end: {}",
        &end[end.len() - 300..]
    );
}

#[test]
fn a_client_that_says_nothing_is_sent_away_and_blanks_do_not_help() {
    let server = DevServer::start_with(&[("CONCLAVE_UNAUTHENTICATED_SECONDS_MAX", "5")]);
    let mut bystanders = Bystanders::of(&server);
    let start = Instant::now();
    let mut silent = server.connect();
    let mut blank = server.open();
    while start.elapsed() < Duration::from_secs(4) {
        blank.send(" ");
        std::thread::sleep(Duration::from_millis(100));
    }
    for client in [&mut silent, &mut blank] {
        assert_ended(client, "too late", "connection-timeout");
    }
    assert!(start.elapsed() < Duration::from_secs(15), "it took {:?}", start.elapsed());
    bystanders.still_chat();
}

#[test]
fn a_thousand_connections_leave_nothing_behind() {
    let server = DevServer::start_with(&[NO_HUGE_PAGES]);
    let mut bystanders = Bystanders::of(&server);
    // The node keeps the memory that the first hundred connections need, and the others use it again.
    let open_and_drop = |n: usize| {
        for number in 0..n {
            let mut tcp = TcpStream::connect(server.c2s).unwrap();
            if number % 2 == 0 {
                let _ = std::io::Write::write_all(&mut tcp, HEADER.as_bytes());
            }
        }
    };
    open_and_drop(100);
    bystanders.still_chat();
    let before = server.resident();
    open_and_drop(1000);
    bystanders.still_chat();
    assert_flat(&server, before);
    let descriptors = || std::fs::read_dir(format!("/proc/{}/fd", server.pid)).unwrap().count();
    poll(LIMIT, Duration::from_millis(20), || match descriptors() {
        ..=60 => Ok(()),
        open => Err(format!("{open} descriptors stay open")),
    });
}
