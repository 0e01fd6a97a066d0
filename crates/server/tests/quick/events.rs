//! `conclave events` and the forwarder. The tests play both the node and the receiver.

use std::fs::{self, File};
use std::io::Write;
use std::process::Command;
use std::time::{Duration, Instant, UNIX_EPOCH};

use conclave_testkit::mock_backend::{MockBackend, SECRET};
use conclave_testkit::{Execute, KillOnDrop, net, within};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::monitor::Monitor;
use crate::common::{CONCLAVE, LIMIT, between};

struct Mocks {
    dir: TempDir,
    node: MockBackend,
    receiver: MockBackend,
}

impl Mocks {
    fn start() -> Mocks {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("secret"), SECRET).unwrap();
        Mocks { dir, node: MockBackend::start(), receiver: MockBackend::start() }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = CONCLAVE.command(&["events"]);
        command.args(words).args(["--api", &self.node.url, "--token-file=secret"]).current_dir(&self.dir);
        command
    }

    fn forwarder(&self) -> Command {
        let mut command = self.command(&["forward", &self.receiver.url, "--after=0", "--http=127.0.0.1:0"]);
        command.args(["--secret-file=secret", "--cursor-file=cursor"]);
        command
    }

    fn forward(&self, flags: &[&str]) -> KillOnDrop {
        let log = File::create(self.dir.path().join("log")).unwrap();
        KillOnDrop(self.forwarder().args(flags).stderr(log).spawn().unwrap())
    }

    fn file(&self, name: &str) -> String {
        fs::read_to_string(self.dir.path().join(name)).unwrap_or_default()
    }

    fn await_log(&self, part: &str) -> String {
        within(LIMIT, part, || Some(self.file("log")).filter(|log| log.contains(part)))
    }

    fn monitor(&self) -> Monitor {
        Monitor(between(&self.await_log("/metrics"), "metrics on http://", "/").parse().unwrap())
    }

    /// Answers one read of `feed`. A cursor is the number of events before it.
    fn serve(&self, feed: &[Value]) {
        let read = self.node.receive();
        let [after, limit] = ["after=", "limit="].map(|name| between(&read.head, name, "&").parse::<usize>().unwrap());
        let end = feed.len().min(after + limit);
        read.answer(200, &page(&feed[after..end], end, &[]));
    }

    /// Answers one webhook, and returns its events.
    fn answer(&self, status: u16) -> Vec<Value> {
        self.receiver.receive().answer(status, "").json()["events"].as_array().unwrap().clone()
    }
}

pub fn forwarder_metrics() -> String {
    let mocks = Mocks::start();
    let _forwarder = mocks.forward(&[]);
    let response = net::get(mocks.monitor().0, "/metrics", Some(LIMIT));
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

fn event(number: usize) -> Value {
    let data = json!({"id": "m", "body": "private", "json": -93.31137037688033});
    json!({"id": format!("0-{number}-5"), "type": "message.sent", "timestamp": "2001-01-01T00:00:00Z", "room": "r@c", "data": data})
}

fn page(events: &[Value], next: usize, unavailable: &[u16]) -> String {
    json!({"events": events, "next": next.to_string(), "unavailable": unavailable}).to_string()
}

#[test]
fn a_gateway_timeout_halves_the_page_and_its_retry_after_counts() {
    let mocks = Mocks::start();
    let feed = [1, 2, 3, 4].map(event);
    let _forwarder = mocks.forward(&[]);

    mocks.serve(&feed);
    let mut post = mocks.receiver.receive();
    let refused = Instant::now();
    post.stream.write_all(b"HTTP/1.1 504 Timeout\r\nRetry-After: 3\r\nContent-Length: 0\r\n\r\n").unwrap();

    mocks.serve(&feed);
    assert_eq!(mocks.answer(204), feed[..2]);
    assert!(refused.elapsed() >= Duration::from_secs(3));
}

#[test]
fn an_event_that_is_too_large_arrives_without_its_large_fields() {
    let mocks = Mocks::start();
    let mut feed = [1, 2].map(event);
    feed[0]["data"]["xml"] = "x".repeat(5000).into();
    let _forwarder = mocks.forward(&[]);

    for length in [2, 1] {
        mocks.serve(&feed);
        assert_eq!(mocks.answer(413), feed[..length]);
    }
    let mut truncated = event(1);
    truncated["omitted"] = json!(["xml"]);
    assert_eq!(mocks.answer(204), [truncated]);
    mocks.await_log("event_truncated");
    mocks.monitor().await_value("conclave_forwarder_truncated_total", 1);

    mocks.serve(&feed);
    assert_eq!(mocks.answer(413), feed[1..]);
    mocks.await_log("cannot deliver the event 0-2-5");
    assert_eq!(mocks.file("cursor"), "1\n");
}

#[test]
fn a_receiver_that_keeps_closing_the_connection_gets_the_event_truncated() {
    let mocks = Mocks::start();
    let mut feed = [event(1)];
    feed[0]["data"]["xml"] = "x".repeat(5000).into();
    let _forwarder = mocks.forward(&[]);

    for _attempt in 0..3 {
        mocks.serve(&feed);
        for _connection in 0..2 {
            let post = mocks.receiver.receive();
            post.stream.shutdown(std::net::Shutdown::Both).unwrap();
        }
    }

    assert_eq!(mocks.answer(204)[0]["omitted"], json!(["xml"]));
}

#[test]
fn an_event_is_set_aside_only_with_a_record() {
    let mocks = Mocks::start();
    assert!(mocks.forwarder().arg("--set-aside=m").execute().failure().contains("the id of an event"));

    let obstacle = mocks.dir.path().join("cursor.set-aside");
    fs::create_dir(&obstacle).unwrap();
    let _forwarder = mocks.forward(&["--set-aside=0-2-5"]);
    mocks.serve(&[1, 2, 3].map(event));
    assert_eq!(mocks.answer(204), [1, 3].map(event));
    mocks.await_log("cannot set the event 0-2-5 aside");
    assert_eq!(mocks.file("cursor"), "");

    fs::remove_dir(&obstacle).unwrap();
    assert!(mocks.node.receive().head.contains("after=3&"));
    let record: Value = serde_json::from_str(&mocks.file("cursor.set-aside")).unwrap();
    assert_eq!(record, json!({"time": record["time"], "id": "0-2-5", "type": "message.sent", "room": "r@c", "after": "0"}));
    assert!(!mocks.await_log("event_set_aside").contains("private"));
    mocks.monitor().await_value("conclave_forwarder_set_aside_total", 1);
    mocks.monitor().await_value("conclave_forwarder_delivered_total", 2);
}

#[test]
fn neither_a_restart_nor_an_outage_nor_a_refusal_counts_as_progress() {
    let mocks = Mocks::start();
    let mut cursor = File::create(mocks.dir.path().join("cursor")).unwrap();
    cursor.write_all(b"0\n").unwrap();
    cursor.set_modified(UNIX_EPOCH + Duration::from_secs(7)).unwrap();
    let _forwarder = mocks.forward(&[]);
    let seconds = |name: &str| mocks.monitor().value(&format!("conclave_forwarder_{name}_seconds "));

    mocks.node.receive().answer(200, &page(&[], 0, &[3]));
    mocks.serve(&[event(1)]);
    mocks.answer(500);
    mocks.serve(&[event(1)]);
    assert_eq!(seconds("progress_timestamp"), 7);

    mocks.answer(204);
    let next_read = mocks.node.receive();
    assert!(seconds("progress_timestamp") > 7 && seconds("lag") > 3600);

    next_read.answer(200, &page(&[], 1, &[]));
    mocks.monitor().await_value("conclave_forwarder_lag_seconds", 0);
}

#[test]
fn an_export_waits_for_a_shard_whose_home_moves() {
    let mocks = Mocks::start();
    let mut command = mocks.command(&["--after=now", "--no-follow", "--json"]);
    let export = std::thread::spawn(move || command.execute());

    mocks.node.receive().answer(503, r#"{"detail": "shard 3 is unavailable"}"#);
    for answer in [page(&[event(1)], 1, &[]), page(&[], 1, &[3]), page(&[event(2)], 2, &[]), page(&[], 2, &[])] {
        mocks.node.receive().answer(200, &answer);
    }
    assert_eq!(export.join().unwrap().success(), format!("{}\n{}\n", event(1), event(2)));
}
