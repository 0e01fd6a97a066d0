//! WebSocket (RFC 7395) at the real program, with tungstenite as the other side.

use std::net::TcpStream;

use conclave_testkit::within;
use tungstenite::{ClientRequestBuilder, Message, WebSocket};

use crate::common::{DevServer, LIMIT};

const OPEN: &str = "<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='localhost' version='1.0'/>";
const PLAIN: &str = "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>AHVzZXIAcGFzc3dvcmQ=</auth>";

struct Page(WebSocket<TcpStream>);

impl Page {
    fn open(server: &DevServer, origin: &str) -> Result<Page, String> {
        Page::with_header(server, "Origin", origin)
    }

    fn forwarded_for(server: &DevServer, addresses: &str) -> Page {
        Page::with_header(server, "X-Forwarded-For", addresses).unwrap()
    }

    fn with_header(server: &DevServer, name: &str, value: &str) -> Result<Page, String> {
        let uri: tungstenite::http::Uri = server.websocket.parse().unwrap();
        let tcp = TcpStream::connect(uri.authority().unwrap().as_str()).unwrap();
        tcp.set_read_timeout(Some(LIMIT)).unwrap();
        let request = ClientRequestBuilder::new(uri).with_sub_protocol("xmpp").with_header(name, value);
        tungstenite::client(request, tcp).map(|(socket, _)| Page(socket)).map_err(|error| error.to_string())
    }

    fn logged_in(server: &DevServer) -> Page {
        let mut page = Page::open(server, "https://chat.example.org").unwrap();
        for (said, answer) in [(OPEN, "PLAIN"), (PLAIN, "<success"), (OPEN, "<bind")] {
            page.ask(said, answer);
        }
        page
    }

    fn ask(&mut self, said: &str, answer: &str) -> String {
        self.0.send(Message::text(said)).unwrap();
        self.until(answer)
    }

    /// The next message that has this text in it.
    fn until(&mut self, text: &str) -> String {
        std::iter::repeat_with(|| self.0.read().unwrap().to_string()).find(|message| message.contains(text)).unwrap()
    }
}

#[test]
fn a_page_talks_and_its_session_goes_on_over_the_other_transport() {
    let server = DevServer::start_with(&[("CONCLAVE_RESUME_SECONDS_MAX", "300")]);
    let mut desk = server.bind("user2", "desk");
    desk.create_room("web", "Desk");
    let mut page = Page::logged_in(&server);
    page.ask("<iq xmlns='jabber:client' type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>page</resource></bind></iq>", "</jid>");
    page.ask("<presence to='web@conference.localhost/Page'><x xmlns='http://jabber.org/protocol/muc'/></presence>", "<subject");
    let enabled = page.ask("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled");
    let token = enabled.split_once(" id='").unwrap().1.split_once('\'').unwrap().0;
    let resume = |has| format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='{has}'/>");

    let long = "ä".repeat(40_000);
    let from_room = page.ask("<message type='groupchat' to='web@conference.localhost'><body>hello</body></message>", "hello");
    desk.send(&format!("<message to='user@localhost/page'><body>{long}</body></message>"));
    for message in [from_room, page.until(&long)] {
        assert!(message.starts_with("<message xmlns='jabber:client' ") && message.ends_with("</message>"), "{message}");
        assert_eq!(message.matches("jabber:client").count(), 1);
    }

    // A browser closes like this when it loads the page again.
    page.0.close(None).unwrap();
    while page.0.read().is_ok() {}
    desk.say("web", "meanwhile");
    let mut plain = server.log_in("user");
    plain.ask(&resume(2), "meanwhile");
    let mut page = Page::logged_in(&server);
    page.ask(&resume(2), "meanwhile");
    page.ask("<close xmlns='urn:ietf:params:xml:ns:xmpp-framing'/>", "<close");
    assert!(page.0.read().unwrap().is_close());
    desk.until("type='unavailable'");
}

#[test]
fn a_page_from_elsewhere_and_half_a_stanza_are_refused() {
    let server = DevServer::start_with(&[("CONCLAVE_WEBSOCKET_ORIGINS", "https://chat.example.org/")]);
    assert!(Page::open(&server, "https://elsewhere.example").is_err_and(|error| error.contains("403")));
    Page::logged_in(&server).ask("<iq type='set'", "a message must contain exactly one complete element");
}

#[test]
fn a_web_server_is_not_counted_as_one_client_when_a_balancer_serves_the_other_ports() {
    let server = DevServer::start_with(&[
        ("CONCLAVE_WEBSOCKET_BEHIND_PROXY", "true"),
        ("CONCLAVE_PROXY_PROTOCOL_FROM", "192.0.2.1"),
        ("CONCLAVE_CONNECTIONS_PER_ADDRESS_MAX", "1"),
        ("CONCLAVE_LOG", "info"),
    ]);
    let _pages = [(); 3].map(|()| Page::logged_in(&server));

    // Nor is fail2ban told to ban it.
    let mut page = Page::open(&server, "https://chat.example.org").unwrap();
    page.ask(OPEN, "PLAIN");
    page.ask(&PLAIN.replace("cGFzc3dvcmQ=", "d3Jvbmc="), "<not-authorized/>");
    let said = server.dev.said();
    assert!(said.contains("login failed proxy=127.0.0.1 account="), "{said}");
}

/// A server that takes one guest a minute, and two connections, from each address.
fn server_behind(proxy: &str) -> DevServer {
    DevServer::start_with(&[
        ("CONCLAVE_WEBSOCKET_FORWARDED_FROM", proxy),
        ("CONCLAVE_GUESTS", "true"),
        ("CONCLAVE_GUEST_LOGINS_PER_MINUTE", "1"),
        ("CONCLAVE_CONNECTIONS_PER_ADDRESS_MAX", "2"),
        ("CONCLAVE_LOG", "info"),
    ])
}

fn guest(server: &DevServer, addresses: &str, expected: &str) -> Page {
    let mut page = Page::forwarded_for(server, addresses);
    page.ask(OPEN, "ANONYMOUS");
    page.ask("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='ANONYMOUS'>=</auth>", "<success");
    page.ask(OPEN, "<bind");

    let answer =
        page.ask("<iq xmlns='jabber:client' type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "</iq>");
    assert!(answer.contains(expected), "{addresses}: {answer}");
    page
}

#[test]
fn limits_and_logs_use_the_address_that_a_listed_proxy_forwards() {
    let server = server_behind("127.0.0.1");
    let _open = [
        guest(&server, "192.0.2.1", "</jid>"),
        guest(&server, "192.0.2.2", "</jid>"),
        guest(&server, "192.0.2.9, 192.0.2.1", "guest_logins_per_minute"),
    ];
    Page::forwarded_for(&server, "192.0.2.1").until("too many connections from your address (`connections_per_address_max`)");

    let mut guesser = Page::forwarded_for(&server, "192.0.2.3");
    guesser.ask(OPEN, "PLAIN");
    guesser.ask(&PLAIN.replace("cGFz", "cGFy"), "<not-authorized");

    for (event, address) in [("connection rejected", "address=192.0.2.1"), ("login failed", "address=192.0.2.3")] {
        let line = within(LIMIT, event, || server.dev.said().lines().find(|line| line.contains(event)).map(str::to_owned));
        assert!(line.contains(address), "{line}");
    }
}

#[test]
fn an_unlisted_peer_forwards_no_address() {
    let server = server_behind("10.0.0.10");
    guest(&server, "192.0.2.1", "</jid>");
    guest(&server, "192.0.2.2", "guest_logins_per_minute");
}
