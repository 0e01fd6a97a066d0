//! The end of a node, of a session that another one replaces, of an account, and of a connection that is cut. No occupant stays
//! behind in a room.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::path::Path;

use conclave_client::login;
use conclave_testkit::net::talk;
use conclave_testkit::{Execute, Serving};
use conclave_xmpp::FullJid;
use rustix::process::Signal;

use crate::common::{CONCLAVE, DevServer, HEADER, LIMIT, RawClient, Reach, SHUTDOWN, between, join, small};

#[test]
fn a_node_that_ends_says_so_and_keeps_what_was_stored() {
    let dir = tempfile::tempdir().unwrap();
    let node = Alone::start(dir.path());
    node.user("add", "romeo");
    node.user("add", "juliet");
    let mut occupant = node.bound("romeo");
    talk(&mut occupant, &join("hall", "Nick"), "<subject");
    let bound = node.bound("juliet");
    // The node accepts connections in order. When the stranger gets its features, the node has accepted the silent client too.
    let silent = node.connect();
    let mut stranger = node.connect();
    talk(&mut stranger, &HEADER, "</stream:features>");

    node.end();
    // No other node can take the occupant over, so it hears that its room is out of reach (XEP-0045 §11.2).
    let end = rest(occupant);
    let x = "<status code='332'/><item affiliation='none' role='none'/><status code='110'/></x></presence>";
    assert!(end.contains("from='hall@conference.localhost/Nick'") && end.ends_with(&format!("{x}{SHUTDOWN}")), "{end}");
    for (who, client) in [("a session", bound), ("a stranger", stranger), ("a silent one", silent)] {
        let end = rest(client);
        assert!(end.ends_with(SHUTDOWN), "{who}: {end}");
    }

    let node = Alone::start(dir.path());
    node.bound("romeo");
    node.bound("juliet");
    node.end();
}

#[test]
fn a_script_that_hangs_up_after_a_burst_loses_no_line() {
    // They need more than one read, and exceed the burst of the rate limit.
    const LINES: usize = 260;
    let limits = [("CONCLAVE_SESSION_STANZAS_BURST", "100"), ("CONCLAVE_SESSION_STANZAS_PER_SECOND", "500")];
    let server = DevServer::start_with(&limits);
    let mut reader = server.bind("user", "desk");
    reader.create_room("hall", "Reader");

    let say = |line| format!("<message type='groupchat' to='hall@conference.localhost'><body>{line}</body></message>");
    let burst: String = (0..LINES).map(say).collect();
    for (resource, ending) in [("closes", "</stream:stream>"), ("exits", "")] {
        let mut script = server.bind("user2", resource);
        script.enter("hall", resource);
        script.send(&format!("{burst}{ending}"));
        drop(script);

        let heard = reader.until("type='unavailable'");
        let lines: Vec<usize> = heard.split("<body").skip(1).map(|rest| between(rest, ">", "<").parse().unwrap()).collect();
        assert_eq!(lines, Vec::from_iter(0..LINES), "the script {resource}");
    }
}

#[test]
fn a_killed_node_resets_its_connections() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Alone::start(dir.path());
    let mut client = node.connect();
    talk(&mut client, &HEADER, "</stream:features>");

    node.0.end(Signal::KILL);
    assert_eq!(client.read(&mut [0]).map_err(|error| error.kind()), Err(ErrorKind::ConnectionReset));
}

#[test]
fn a_client_that_reads_only_after_an_orderly_stop_misses_nothing() {
    // Together they exceed the client's receive buffer, so some are unsent when the node closes the socket.
    const MESSAGES: usize = 6;
    let dir = tempfile::tempdir().unwrap();
    let node = Alone::start(dir.path());
    node.user("add", "romeo");
    node.user("add", "juliet");
    let (mut sender, mut reader) = (node.bound("romeo"), node.bound("juliet"));
    talk(&mut reader, &join("hall", "Juliet"), "<subject");
    CONCLAVE.run(&node.0.dir, &["room", "set", "hall", "persistentroom=1"]).success();
    talk(&mut sender, &join("hall", "Romeo"), "<subject");

    let say = |body: &str| format!("<message type='groupchat' to='hall@conference.localhost'><body>{body}</body></message>");
    sender.write_all(say(&"a".repeat(40_000)).repeat(MESSAGES).as_bytes()).unwrap();
    talk(&mut sender, &say("the last"), "the last");
    node.end();

    let heard = rest(reader);
    assert_eq!(heard.matches("a</body>").count(), MESSAGES);
    assert!(heard.ends_with(SHUTDOWN));
}

/// RFC 6120 §7.7.2.2: the newer session stays.
#[test]
fn a_resource_that_is_bound_twice_is_the_newer_ones() {
    let server = DevServer::start();
    let mut witness = server.bind("user2", "witness");
    witness.create_room("nest", "Witness");
    let mut older = server.bind("user", "home");
    older.enter("nest", "Bird");
    let came = witness.until("</presence>");
    assert!(came.contains("nest@conference.localhost/Bird"), "{came}");

    let mut newer = server.bind("user", "home");
    let end = older.rest();
    assert!(end.contains("<stream:error><conflict xmlns='urn:ietf:params:xml:ns:xmpp-streams'/>"), "{end}");
    assert!(end.ends_with("</stream:stream>"), "{end}");
    assert_left(&mut witness, "nest", "Bird");

    newer.enter("nest", "Bird");
    let came = witness.until("</presence>");
    assert!(came.contains("nest@conference.localhost/Bird") && !came.contains("type='unavailable'"), "{came}");
    newer.say("nest", "here again");
    witness.until("<body>here again</body>");
    newer.send("<presence type='unavailable' to='nest@conference.localhost/Bird'/>");
    assert_left(&mut witness, "nest", "Bird");
    witness.send("<presence type='unavailable' to='nest@conference.localhost/Witness'/>");
    assert_left(&mut witness, "nest", "Witness");
    assert_gone(&mut newer, "nest");
}

/// A client that connects again after a loss enters its rooms at once, perhaps before its older session has left them.
#[test]
fn the_newer_one_need_not_wait_for_the_older_ones_seat() {
    let server = DevServer::start();
    for round in 0..20 {
        let room = format!("nest{round}");
        let mut older = server.bind("user", "home");
        older.create_room(&room, "Bird");
        let mut newer = server.bind("user", "home");
        newer.enter(&room, "Bird");
        newer.send(&format!("<message type='groupchat' to='{room}@conference.localhost'><body>mine</body></message>"));
        newer.until("<body>mine</body>");
        assert!(older.rest().contains("<conflict "));
        newer.send(&format!("<presence type='unavailable' to='{room}@conference.localhost/Bird'/>"));
        assert_left(&mut newer, &room, "Bird");
        assert_gone(&mut newer, &room);
    }
}

#[test]
fn an_account_that_is_deleted_takes_its_sessions_along() {
    let server = DevServer::start();
    let mut witness = server.bind("user2", "witness");
    witness.create_room("ward", "Witness");
    let mut occupant = server.bind("user", "one");
    occupant.enter("ward", "Patient");
    witness.until("</presence>");
    let other = server.bind("user", "two");
    let mut unbound = server.log_in("user");

    user(&server.dir().join("node1"), "del", "user");
    for mut client in [occupant, other] {
        let end = client.rest();
        assert!(end.contains("<stream:error><not-authorized "), "{end}");
        assert!(end.ends_with("this account was deleted</text></stream:error></stream:stream>"), "{end}");
    }
    assert_left(&mut witness, "ward", "Patient");
    unbound.send("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>");
    let end = unbound.rest();
    assert!(end.contains("<stream:error><not-authorized "), "{end}");
    witness.say("ward", "still here");
}

#[test]
fn a_connection_that_is_cut_leaves_its_rooms() {
    let server = DevServer::start();
    let mut witness = server.bind("user2", "witness");
    witness.create_room("cliff", "Witness");
    for unread in [false, true] {
        let mut lost = server.bind("user", "lost");
        lost.enter("cliff", "Lost");
        witness.until("</presence>");
        if unread {
            // The system resets a connection that is dropped with unread bytes, instead of closing it.
            witness.say("cliff", "can you hear me");
            lost.tcp.set_read_timeout(Some(LIMIT)).unwrap();
            assert_eq!(lost.tcp.peek(&mut [0]).unwrap(), 1);
        }
        drop(lost);
        assert_left(&mut witness, "cliff", "Lost");
    }
    let mut again = server.bind("user", "lost");
    again.enter("cliff", "Lost");
}

#[track_caller]
fn assert_left(witness: &mut RawClient, room: &str, nick: &str) {
    let heard = witness.until("</presence>");
    let stanza = &heard[heard.rfind("<presence").unwrap()..];
    assert!(stanza.contains(&format!("from='{room}@conference.localhost/{nick}'")), "{heard}");
    assert!(stanza.contains("type='unavailable'"), "{heard}");
}

#[track_caller]
fn assert_gone(client: &mut RawClient, room: &str) {
    client.send(&format!(
        "<iq type='get' id='gone' to='{room}@conference.localhost'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>"
    ));
    let answer = client.until("</iq>");
    assert!(answer.contains("<item-not-found "), "{answer}");
}

/// A single node.
struct Alone(Serving);

impl Alone {
    fn start(dir: &Path) -> Alone {
        Alone(small::serve(dir, ""))
    }

    fn user(&self, what: &str, name: &str) {
        user(&self.0.dir, what, name);
    }

    fn connect(&self) -> TcpStream {
        let tcp = TcpStream::connect(self.0.status().addresses.c2s[0]).unwrap();
        tcp.set_read_timeout(Some(LIMIT)).unwrap();
        tcp
    }

    /// A client that has bound the resource "r".
    fn bound(&self, name: &str) -> TcpStream {
        let mut tcp = self.connect();
        let jid = FullJid::parse(&format!("{name}@localhost/r")).unwrap();
        for step in login::steps(&jid, "password") {
            talk(&mut tcp, &step.say, step.mark);
        }
        tcp
    }

    /// Ends the node with SIGTERM. It must succeed.
    fn end(mut self) {
        assert_eq!(self.0.end(Signal::TERM).code(), Some(0));
    }
}

/// Runs `conclave user`.
fn user(dir: &Path, what: &str, name: &str) {
    CONCLAVE.at(dir, &["user", what, name]).env("CONCLAVE_PASSWORD", "password").execute().success();
}

/// Reads until the connection is closed.
fn rest(mut tcp: TcpStream) -> String {
    let mut heard = String::new();
    tcp.read_to_string(&mut heard).unwrap();
    heard
}
