//! Guests (XEP-0175). The tests of `muc` have the rules of rooms.

use conclave_testkit::{send_signal, within};
use rustix::process::Signal;

use crate::common::{DevServer, HEADER, LIMIT, RawClient, between};

const ANONYMOUS: &str = "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='ANONYMOUS'/>";
const BIND: &str = "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>";

fn start(nodes: u16) -> DevServer {
    let settings = [
        ("CONCLAVE_GUESTS", "true"),
        ("CONCLAVE_ROOM_DEFAULTS", "guests=participants"),
        ("CONCLAVE_GUEST_LOGINS_PER_MINUTE", "1"),
    ];
    DevServer::start_in(tempfile::tempdir().unwrap(), nodes, &settings)
}

fn log_in(server: &DevServer, node: usize) -> RawClient {
    let mut guest = RawClient::connect(server.dev.address(node, "c2s"));
    guest.ask(&format!("{}{ANONYMOUS}", *HEADER), "<success");
    guest.ask(&HEADER, "</stream:features>");
    guest
}

/// Returns the bare JID.
fn bind(guest: &mut RawClient) -> String {
    between(&guest.ask(BIND, "</iq>"), "<jid>", "/")
}

/// Returns the request to resume the session.
fn enable(client: &mut RawClient) -> String {
    let token = between(&client.ask("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", " max="), " id='", "'");
    format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='0'/>")
}

#[test]
fn a_guest_uses_only_rooms_and_discovery_while_the_operator_allows_it() {
    let server = start(1);
    let (mut guest, mut user) = (log_in(&server, 0), server.bind("user", "desk"));
    let jid = bind(&mut guest);
    guest.ask("<presence/>", "<presence");
    let info = "<query xmlns='http://jabber.org/protocol/disco#info'/>";
    for (attributes, payload, expected) in [
        ("type='get'", info, "type='anonymous'"),
        ("type='get' to='localhost'", info, "Conclave"),
        ("type='get' to='conference.localhost'", info, "category='conference'"),
        ("type='get'", "<query xmlns='jabber:iq:roster'/>", "type='result'"),
        ("type='get'", "<conversations xmlns='urn:conclave:unread:1'/>", "service-unavailable"),
        ("type='set'", "<vCard xmlns='vcard-temp'/>", "not-allowed"),
        ("type='set'", "<enable xmlns='urn:xmpp:push:0' jid='push.localhost' node='n'/>", "not-allowed"),
        ("type='get' to='user@localhost'", "<vCard xmlns='vcard-temp'/>", "not-allowed"),
        ("type='get' to='user@localhost/desk'", info, "not-allowed"),
        ("type='get' to='localhost'", "<services xmlns='urn:xmpp:extdisco:2'/>", "not-allowed"),
        (
            "type='set' to='localhost'",
            "<command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:invite#invite'/>",
            "not-allowed",
        ),
        ("type='get' to='upload.localhost'", "<request xmlns='urn:xmpp:http:upload:0' filename='a' size='1'/>", "not-allowed"),
    ] {
        let said = guest.ask(&format!("<iq id='i' {attributes}>{payload}</iq>"), "</iq>");
        assert!(said.contains(expected), "{attributes} {payload}: {said}");
    }
    guest.ask("<message to='user@localhost'><body>hi</body></message>", "not-allowed");
    guest.ask("<presence to='user@localhost' type='subscribe'/>", "not-allowed");
    user.ask(&format!("<message to='{jid}' type='chat'><body>hi</body></message>"), "service-unavailable");

    // Each change of meta makes the node look for sessions without an account.
    server.dev.on(1, &["settings", "set", "history_max", "50"]);
    user.create_room("lobby", "Host");
    guest.enter("lobby", "Guest");
    guest.say("lobby", "hello");
    server.dev.on(1, &["settings", "set", "guests", "false"]);
    guest.until("an administrator has ended this session");
    server.open().ask(ANONYMOUS, "invalid-mechanism");
}

#[test]
fn a_guest_resumes_its_own_session_after_a_crash_and_no_other() {
    let server = start(3);
    let (mut guest, mut user) = (log_in(&server, 2), server.bind("user", "desk"));
    let (jid, resume, of_user) = (bind(&mut guest), enable(&mut guest), enable(&mut user));
    user.create_room("lobby", "Host");
    guest.enter("lobby", "Guest");
    guest.ask("<r xmlns='urn:xmpp:sm:3'/>", "h='1'");

    let mut other = log_in(&server, 1);
    let forged = resume.replace(&between(&resume, "previd='", "guest-")[16..], &"0".repeat(32));
    for wrong in [of_user.clone(), of_user.replace("' h=", "user' h="), forged] {
        other.ask(&wrong, "</failed>");
    }
    assert_ne!(bind(&mut other), jid);
    server.log_in("user2").ask(&resume, "</failed>");
    log_in(&server, 1).ask(BIND, "too many guests");

    send_signal(server.dev.process_of(2), Signal::KILL);
    // While the session cannot move, the node closes the connection.
    let mut guest = within(LIMIT, "an answer", || {
        let mut again = log_in(&server, 1);
        again.send(&resume);
        again.tcp.set_read_timeout(Some(LIMIT)).unwrap();
        again.tcp.peek(&mut [0]).is_ok_and(|bytes| bytes > 0).then_some(again)
    });
    guest.until("<resumed ");
    guest.say("lobby", "back");
    let heard = user.until("<body>back</body>");
    assert!(heard.contains(&jid) && !heard.contains("unavailable"), "{heard}");
}
