//! Phones that sleep, and a push service (XEP-0357) as a component or at another server.

use std::net::{SocketAddr, TcpStream};

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_testkit::authority::Issued;
use conclave_testkit::net::talk;
use conclave_testkit::{STEP_LIMIT, send_signal, within};
use conclave_xmpp::{FullJid, ns};
use rustix::process::Signal;

use crate::common::account::use_link;
use crate::common::monitor::{Monitor, WITH_METRICS};
use crate::common::peer::{MUC, SECRET, last};
use crate::common::sites::{ALLOWS_LOOPBACK, Site, World};
use crate::common::{CONCLAVE, DevServer, RawClient, Reach, between};

const ROOM: &str = "hall@conference.a.example";
const MUTED: &str = "muted@conference.a.example";
const OWN: &str = "own@conference.a.example";
/// The publish options of Conversations, and of Monal.
const FIELDS: [&str; 2] =
    ["<field var='secret'><value>s3</value></field>", "<field var='pushModule'><value>monalProdiOS</value></field>"];
const SETTINGS: &str = "api = ['127.0.0.1:0']\nlimits.resume_seconds_max = 1\nlimits.parked_bytes_max = 65536";

struct PushService {
    stream: RawClient,
    jid: &'static str,
}

impl PushService {
    fn component(address: SocketAddr) -> PushService {
        let mut stream = RawClient::component(address, "push.example", SECRET);
        stream.until("urn:xmpp:ping");
        PushService { stream, jid: "push.example" }
    }

    /// Does what an app does after its login. Returns the token for a resumption.
    fn register(&self, phone: &mut RawClient, node: &str) -> String {
        let token = last(&phone.ask("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "/>"), "id").to_owned();
        phone.ask(&format!("<presence/><iq type='get' id='info'><query xmlns='{}'/></iq>", ns::DISCO_INFO), ns::PUSH);
        let form = format!("<x xmlns='jabber:x:data' type='submit'>{}</x>", FIELDS[node.len() % 2]);
        set(phone, "", &format!("<enable xmlns='{}' jid='{}' node='{node}'>{form}</enable>", ns::PUSH, self.jid));
        token
    }

    /// The next push must be for `node`. Answers it with an error that ends the registration, so no later push may be for it.
    #[track_caller]
    fn expect_last(&mut self, node: &str) {
        let push = self.stream.until("</pubsub>");
        assert!(
            last(&push, "node") == node && push.contains(FIELDS[node.len() % 2]) && push.contains("last-message-body"),
            "{node}: {push}"
        );
        assert!(!last(&push, "from").contains('@') && !push.contains("private"), "{push}");
        let route = format!("from='{}' to='{}' id='{}'", self.jid, last(&push, "from"), last(&push, "id"));
        self.stream.send(&format!("<iq {route} type='error'><error type='cancel'><item-not-found xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></iq>"));
    }
}

#[track_caller]
fn set(client: &mut RawClient, to: &str, payload: &str) {
    client.ask(&format!("<iq type='set' id='set' {to}>{payload}</iq>"), "id='set' type='result'");
}

fn bookmark(client: &mut RawClient, room: &str, content: &str) {
    let item = format!("<item id='{room}'><conference xmlns='{}' autojoin='true'>{content}</conference></item>", ns::BOOKMARKS);
    set(client, "", &format!("<pubsub xmlns='{}'><publish node='{}'>{item}</publish></pubsub>", ns::PUBSUB, ns::BOOKMARKS));
}

fn close(mut phone: RawClient) {
    phone.ask("</stream:stream>", "</stream:stream>");
}

/// Returns whether the session was still there.
fn resume(client: &mut RawClient, token: &str) -> bool {
    client.ask(&format!("<resume xmlns='urn:xmpp:sm:3' h='0' previd='{token}'/>"), "xmlns='urn:xmpp:sm:3'").contains("<resumed")
}

fn change_password_by_api(site: &Site, admin: &str) {
    let mut stream = TcpStream::connect(site.node.status().addresses.api[0]).unwrap();
    stream.set_read_timeout(Some(STEP_LIMIT)).unwrap();
    let mut call = |head: &str, body: &str, expected: &str| {
        let fields = format!("Host: localhost\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
        talk(&mut stream, &format!("{head}\r\n{fields}\r\n\r\n{body}"), expected)
    };

    let login = call("POST /v1/login HTTP/1.1", &format!(r#"{{"name": "{admin}", "password": "secret"}}"#), "}");
    let token = between(&login, "\"token\":\"", "\"");
    let head = format!("PUT /v1/login/password HTTP/1.1\r\nAuthorization: Bearer {token}");
    call(&head, r#"{"old": "secret", "new": "another"}"#, " 204 ");
}

/// Each case has an account of its own, whose name is also its node at the service.
fn each_state_of_a_session_gets_its_push(site: &Site, mut service: PushService) {
    let (c2s, mut desk) = (site.node.status().addresses.c2s[0], site.user());
    let log_in = |name: &str, steps| {
        RawClient::logging_in(c2s, steps, &FullJid::parse(&format!("{name}@a.example/phone")).unwrap(), "secret")
    };
    let phone = |service: &PushService, name: &str| {
        CONCLAVE.run(&site.node.dir, &["user", "add", &format!("{name}@a.example")]).success();
        let mut phone = log_in(name, 4);
        (service.register(&mut phone, name), phone)
    };
    let chat = |name: &str, content: &str| format!("<message type='chat' to='{name}@a.example'>{content}</message>");
    let text = "<body>private</body>";

    // This app replaces its own earlier session.
    let _replaced = phone(&service, "parked");
    let token = service.register(&mut log_in("parked", 4), "parked");
    desk.send(&chat("parked", "<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>"));

    close(phone(&service, "revoked").1);
    CONCLAVE.run(&site.node.dir, &["user", "passwd", "revoked@a.example"]).success();
    close(phone(&service, "reset").1);
    let link = CONCLAVE.run(&site.node.dir, &["user", "reset", "reset@a.example"]).success();
    use_link(log_in("reset", 1), &link, "reset", "new secret");
    close(phone(&service, "lost").1);
    CONCLAVE.run(&site.node.dir, &["user", "lockout", "lost@a.example"]).success();
    close(phone(&service, "promoted").1);
    CONCLAVE.run(&site.node.dir, &["user", "admin", "promoted@a.example"]).success();

    close(phone(&service, "console").1);
    CONCLAVE.run(&site.node.dir, &["user", "admin", "console@a.example", "--keep-password"]).success();
    change_password_by_api(site, "console");

    close(phone(&service, "gone").1);
    desk.send(&["revoked", "reset", "lost", "promoted", "console", "gone"].map(|name| chat(name, text)).concat());
    service.expect_last("gone");
    desk.send(&chat("gone", text));

    // The queue exceeds `parked_bytes_max`, which ends the session.
    drop(phone(&service, "ended"));
    desk.send(&chat("ended", &format!("<x xmlns='urn:example'>{}</x>", "x".repeat(40_000))));
    service.expect_last("ended");

    let (_, mut member) = phone(&service, "member");
    bookmark(&mut member, ROOM, "");
    desk.ask(&format!("<presence to='{ROOM}/Desk'>{MUC}</presence>"), "<subject");
    CONCLAVE.run(&site.node.dir, &["room", "set", ROOM, "membersonly=1"]).success();
    set(
        &mut desk,
        &format!("to='{ROOM}'"),
        &format!("<query xmlns='{}'><item affiliation='member' jid='member@a.example'/></query>", ns::MUC_ADMIN),
    );
    close(member);
    desk.send(&format!("<message type='groupchat' to='{ROOM}'>{text}</message>"));
    service.expect_last("member");

    // The next push would be for this phone, if its own words or a muted room woke it.
    let (_, mut muting) = phone(&service, "muting");
    let never = "<extensions><notify xmlns='urn:xmpp:notification-settings:1'><never/></notify></extensions>";
    bookmark(&mut muting, MUTED, never);
    for room in [MUTED, OWN] {
        muting.ask(&format!("<presence to='{room}/Phone'>{MUC}</presence>"), "<subject");
        set(
            &mut muting,
            &format!("to='{room}'"),
            &format!("<query xmlns='{}'><x xmlns='jabber:x:data' type='submit'/></query>", ns::MUC_OWNER),
        );
    }
    desk.ask(
        &format!("<presence to='{MUTED}/Desk'>{MUC}</presence><message type='groupchat' to='{MUTED}'>{text}</message>"),
        "<subject",
    );
    muting.until(text);
    muting.ask(&format!("<message type='groupchat' to='{OWN}'><body>mine</body></message>"), "mine");
    drop(muting);

    let (_, mut connected) = phone(&service, "connected");
    desk.send(&chat("connected", text));
    connected.until(text);
    connected.until("<r ");
    service.expect_last("connected");

    // That took ten times `resume_seconds_max`.
    let mut back = log_in("parked", 3);
    assert!(resume(&mut back, &token));
    drop(back);
    desk.send(&chat("parked", text));
    service.expect_last("parked");
}

#[test]
fn a_service_that_fails_for_two_accounts_raises_an_alarm_until_it_takes_a_push() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("push.example {SECRET}")).unwrap();
    let settings = format!("{WITH_METRICS}component_listen = ['127.0.0.1:0']\ncomponents_file = {:?}", file.path());
    let world = World::new();
    let site = world.site("a.example", Issued::Valid, &settings);
    let addresses = site.node.status().addresses;
    let mut service = PushService::component(addresses.component[0]);
    let mut desk = site.user();

    // Returns the attributes of an answer.
    let mut push_for = |service: &mut PushService, account: &str| {
        CONCLAVE.run(&site.node.dir, &["user", "add", account]).success();
        let mut phone =
            RawClient::logging_in(addresses.c2s[0], 4, &FullJid::parse(&format!("{account}/phone")).unwrap(), "secret");
        service.register(&mut phone, "node");
        close(phone);

        desk.send(&format!("<message type='chat' to='{account}'><body>wake up</body></message>"));
        format!("from='push.example' to='a.example' id='{}'", last(&service.stream.until("</pubsub>"), "id"))
    };

    for account in ["ann@a.example", "bob@a.example"] {
        let route = push_for(&mut service, account);
        let fault = "<error type='cancel'><bad-request xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>";
        service.stream.send(&format!("<iq {route} type='error'>{fault}</iq>"));
    }
    Monitor::of(&site.node).await_outage("push");

    let route = push_for(&mut service, "eve@a.example");
    service.stream.send(&format!("<iq {route} type='result'/>"));
    Monitor::of(&site.node).await_recovery("push");
}

#[test]
fn a_component_gets_the_pushes() {
    let (world, file) = (World::new(), tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&file, format!("push.example {SECRET}")).unwrap();
    let site = world.site(
        "a.example",
        Issued::Valid,
        &format!("{SETTINGS}\ncomponent_listen = ['127.0.0.1:0']\ncomponents_file = {:?}", file.path()),
    );
    each_state_of_a_session_gets_its_push(&site, PushService::component(site.node.status().addresses.component[0]));
}

#[test]
fn another_server_gets_the_pushes() {
    let world = World::new();
    let [own, other] =
        ["a.example", "b.example"].map(|domain| world.site(domain, Issued::Valid, &format!("{SETTINGS}\n{ALLOWS_LOOPBACK}")));
    [&own, &other].iter().for_each(|site| world.publish(site, "xmpp-server"));
    each_state_of_a_session_gets_its_push(&own, PushService { stream: other.user(), jid: "user@b.example/desk" });
}

#[test]
fn a_sleeping_phone_keeps_its_seat_when_its_node_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("components");
    std::fs::write(&file, format!("push.example {SECRET}")).unwrap();
    let settings = [
        ("CONCLAVE_COMPONENT_LISTEN", "127.0.0.1:0"),
        ("CONCLAVE_COMPONENTS_FILE", file.to_str().unwrap()),
        ("CONCLAVE_DETACH_GRACE_MS", "6000"),
    ];
    let dev = &DevServer::start_in(dir, 3, &settings).dev;
    let gateway = within(STEP_LIMIT, "a gateway", || {
        dev.status(1)?["nodes"].as_array()?.iter().position(|node| node["figures"]["gateway"]["is_taking_over"] == false)
    });
    let status = AdminClient::connect(&dev.node_dir(gateway + 1)).unwrap().obtain(&GetStatus {}).unwrap();
    let (mut service, killed) = (PushService::component(status.addresses.component[0]), (gateway + 1) % 3);
    let mut desk = RawClient::after(dev.address(gateway, "c2s"), 4, "admin", "desk");
    desk.create_room("hall", "Desk");
    let [mut phone, mut laptop] =
        ["phone", "laptop"].map(|resource| RawClient::after(dev.address(killed, "c2s"), 4, "user", resource));
    phone.ask(&crate::common::join("hall", "Phone"), "</message>");
    let token = service.register(&mut phone, "phone");
    laptop.enter("hall", "Laptop");
    drop(phone);

    send_signal(dev.process_of(killed), Signal::KILL);
    assert_eq!(last(&desk.until("type='unavailable'"), "from"), "hall@conference.localhost/Laptop", "the grace period is over");
    desk.say("hall", "private");
    let mut phone = RawClient::after(dev.address(gateway, "c2s"), 3, "user", "phone");
    service.expect_last("phone");
    assert!(resume(&mut phone, &token));
    phone.ask(" ", "private</body>");
    phone.say("hall", "awake");
}
