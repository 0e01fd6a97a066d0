//! The feed of events: by the HTTP API, by `conclave events`, and as webhooks.

use std::io::Write;
use std::net::TcpStream;

use conclave_testkit::mock_backend::{MockBackend, Post, SECRET};
use conclave_testkit::{Execute, KillOnDrop, net, send_signal, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::common::{CONCLAVE, DevServer, LIMIT};

/// A connection to the API of the first node.
struct Connection {
    stream: TcpStream,
    token: String,
}

impl Connection {
    fn open(server: &DevServer, token: &str) -> Connection {
        let stream = TcpStream::connect(server.dev.address(0, "api")).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        Connection { stream, token: token.trim().to_owned() }
    }

    fn send(&self, path: &str) -> &Connection {
        let head = format!("GET /v1/{path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}\r\n\r\n", self.token);
        (&self.stream).write_all(head.as_bytes()).unwrap();
        self
    }

    fn receive(&self) -> Value {
        serde_json::from_str(net::read_message(&self.stream).unwrap().split_once("\r\n\r\n").unwrap().1).unwrap()
    }

    fn now(&self) -> String {
        within(LIMIT, "all shards", || self.send("events?after=now").receive()["next"].as_str().map(str::to_owned))
    }
}

fn start(nodes: u16, events: &str) -> DevServer {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), nodes, &[]);
    server.dev.on(1, &["settings", "set", "events", events]);
    server.dev.on(1, &["room", "create", "garden"]);
    server
}

fn token(server: &DevServer, may: &str) -> String {
    server.dev.on(1, &["token", "add", may, "--may", may])
}

fn bodies(post: &Post) -> Vec<Value> {
    post.json()["events"].as_array().unwrap().iter().map(|event| event["data"]["body"].clone()).collect()
}

#[test]
fn waiting_readers_lock_nobody_out_and_bad_calls_are_refused() {
    let server = start(1, "message.sent");
    let [events, rooms] = ["events", "rooms"].map(|may| token(&server, may));
    let now = Connection::open(&server, &events).now();

    // More than one address may have, and than the API has permits.
    let wait = |_| {
        let reader = Connection::open(&server, &events);
        assert_eq!(reader.send("events?wait=1&limit=1").receive()["events"][0]["type"], "events.changed");
        reader.send(&format!("events?wait=25&after={now}"));
        reader
    };
    let readers: Vec<Connection> = (0..100).map(wait).collect();
    assert!(Connection::open(&server, &rooms).send("rooms").receive()["rooms"].is_array());

    server.dev.on(1, &["room", "say", "garden", "hello"]);
    for reader in &readers {
        assert_eq!(reader.receive()["events"][0]["data"]["body"], "hello");
    }

    assert_eq!(Connection::open(&server, &rooms).send("events").receive()["status"], 403);
    assert_eq!(readers[0].send(&format!("events?after={}", &now[1..])).receive()["status"], 422);
    assert!(readers[0].send("events?after=oldest&limit=1").receive()["events"].is_array());
    assert_eq!(readers[0].send("events?wait=26").receive()["status"], 400);

    readers[0].send(&format!("events?wait=25&after={}", readers[0].now()));
    server.dev.on(1, &["token", "del", "events"]);
    server.dev.on(1, &["room", "say", "garden", "private"]);
    assert_eq!(readers[0].receive()["status"], 401);
}

#[test]
fn the_command_prints_events_without_passwords_or_retracted_text() {
    let server = start(1, "*");
    let mut user = server.bind("user", "a");
    user.create_room("den", "Ann");
    user.say("den", "regret");
    let (id, _) = user.archive("den").remove(0);
    user.retract("den", &id);
    server.dev.on(1, &["room", "set", "den", "passwordprotectedroom=1", "roomsecret=sesame"]);

    let printed = server.dev.on(1, &["events", "--after", "oldest", "--no-follow"]);
    for part in ["occupant.joined  den@", r#""erased":true"#, r#""by":"user@localhost""#, r#""passwordprotectedroom":["1"]"#] {
        assert!(printed.contains(part), "{part}: {printed}");
    }
    assert!(!printed.contains("regret") && !printed.contains("sesame"), "{printed}");
    assert!(CONCLAVE.run(&server.dev.node_dir(1), &["events", "--after", "nonsense"]).failure().contains("garbled"));

    let has_hint = || {
        let (_, said) = CONCLAVE.run(&server.dev.node_dir(1), &["events", "--after", "now", "--no-follow"]).outcome();
        said.contains("records no events")
    };
    assert!(!has_hint());
    server.dev.on(1, &["settings", "set", "events", ""]);
    within(LIMIT, "the hint", || has_hint().then_some(()));
}

#[test]
fn the_forwarder_outlasts_refusals_its_own_death_and_that_of_its_node() {
    let server = start(3, "message.sent");
    let token = token(&server, "events");
    let now = Connection::open(&server, &token).now();
    std::fs::write(server.dir().join("token"), token).unwrap();
    std::fs::write(server.dir().join("secret"), SECRET).unwrap();
    for text in ["a", "b", "c"] {
        server.dev.on(1, &["room", "say", "garden", text]);
    }

    let backend = MockBackend::start();
    let mut command = CONCLAVE.command(&["events", "forward", &backend.url, "--after", &now]);
    command.args(["--token-file=token", "--secret-file=secret", "--cursor-file=cursor"]).current_dir(server.dir());
    command.args([2, 1].map(|index| format!("--api=http://{}", server.dev.address(index, "api"))));

    let forwarder = KillOnDrop(command.spawn().unwrap());
    assert_eq!(bodies(&backend.receive().answer(413, "")), ["a", "b", "c"]);
    let failed = backend.receive().answer(500, "");
    let retried = backend.receive().answer(204, "");
    assert_eq!(bodies(&retried), ["a", "b"]);
    assert_eq!(failed.header("webhook-id"), retried.header("webhook-id"));
    assert_ne!(failed.header("webhook-signature"), retried.header("webhook-signature"));

    assert_eq!(bodies(&backend.receive()), ["c"]);
    assert!(command.execute().failure().contains("another forwarder"));
    drop(forwarder);
    let mut forwarder = KillOnDrop(command.spawn().unwrap());
    assert_eq!(bodies(&backend.receive().answer(200, &"x".repeat(5000))), ["c"]);

    send_signal(server.dev.process_of(2), Signal::KILL);
    let say = || CONCLAVE.run(&server.dev.node_dir(1), &["room", "say", "garden", "d", "--id", "d"]);
    within(LIMIT, "the failover", || say().status.success().then_some(()));
    assert_eq!(bodies(&backend.receive()), ["d"]);

    send_signal(forwarder.0.id(), Signal::TERM);
    assert!(forwarder.0.wait().unwrap().success());
}
