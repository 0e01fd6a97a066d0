//! A node's questions to a backend that answers, fails, or is not set.

use std::net::Shutdown;
use std::time::Duration;

use conclave_testkit::mock_backend::{MockBackend, SECRET};
use conclave_testkit::{Execute, WITHOUT_TLS, send_signal, within};
use rustix::process::Signal;
use serde_json::json;
use tempfile::NamedTempFile;

use crate::common::{CONCLAVE, DevServer, LIMIT, RawClient, join};

const YES: &str = r#"{"allow": true}"#;
const MESSAGE: &str = "<message type='groupchat' id='m' to='live@conference.localhost'><body>hello</body></message>";

#[track_caller]
fn assert_must_wait(client: &mut RawClient) {
    let received = client.until("</error>");
    assert!(received.contains("type='wait'") && !received.contains("stanza-id"), "{received}");
}

fn guarded_server(backend: &MockBackend, secret: &NamedTempFile, if_unreachable: &str) -> DevServer {
    std::fs::write(secret, SECRET).unwrap();
    let server = DevServer::start_with(&[
        ("CONCLAVE_GUARDED_JOINS", "live"),
        ("CONCLAVE_GUARDED_MESSAGES", "live"),
        ("CONCLAVE_BACKEND_URL", &backend.url),
        ("CONCLAVE_BACKEND_SECRET_FILE", secret.path().to_str().unwrap()),
        ("CONCLAVE_BACKEND_UNREACHABLE", if_unreachable),
    ]);
    server.dev.on(1, &["room", "create", "live"]);
    server
}

#[test]
fn a_server_error_is_the_only_answer_that_is_waived() {
    let backend = MockBackend::start();
    let secret = NamedTempFile::new().unwrap();
    let server = guarded_server(&backend, &secret, "allow");

    let mut user = server.bind("user", "a");
    user.send(&join("live", "Ann"));
    backend.receive().answer(200, YES);
    user.until("<subject");

    let long_no = json!({"allow": false, "reason": "n".repeat(5000)}).to_string();
    for (status, body) in [(200, long_no.as_str()), (200, "<html>"), (401, ""), (413, "")] {
        user.send(MESSAGE);
        backend.receive().answer(status, body);
        assert_must_wait(&mut user);
    }

    user.send(MESSAGE);
    backend.receive().answer(502, "");
    user.until("stanza-id");
}

#[test]
fn a_node_that_pauses_waives_no_verdict() {
    let backend = MockBackend::start();
    let secret = NamedTempFile::new().unwrap();
    let server = guarded_server(&backend, &secret, "allow");
    let node = server.dev.process_of(0);

    let mut user = server.bind("user", "a");
    user.send(&join("live", "Ann"));
    backend.receive().answer(200, YES);
    user.until("<subject");

    // An answer would race with the node's timer. Without one, the timer always wins.
    user.send(MESSAGE);
    let _unanswered = backend.receive();
    send_signal(node, Signal::STOP);
    std::thread::sleep(Duration::from_millis(2300));
    send_signal(node, Signal::CONT);

    let received = user.until("id='m'") + &user.until("</message>");
    assert!(received.contains("could not get approval"), "{received}");
}

#[test]
fn the_question_says_that_a_join_creates_the_room() {
    let backend = MockBackend::start();
    let secret = NamedTempFile::new().unwrap();
    let server = guarded_server(&backend, &secret, "refuse");

    let mut user = server.bind("user", "a");
    user.send(&join("live-7", "Ann"));
    let question = backend.receive().answer(200, r#"{"allow": true, "role": "visitor"}"#);
    assert_eq!(question.json()["data"]["creates_room"], true);
    assert!(user.until("</error>").contains("<not-allowed"));
}

#[test]
fn only_a_valid_yes_in_time_lets_a_message_pass() {
    let backend = MockBackend::start();
    let secret = NamedTempFile::new().unwrap();
    let server = guarded_server(&backend, &secret, "refuse");

    let mut user = server.bind("user", "a");
    user.send(&join("live", "Wanted"));
    let first = backend.receive().answer(200, r#"{"allow": true, "nick": "Given"}"#);
    assert_eq!(first.json()["data"], json!({"jid": "user@localhost", "nick": "Wanted", "affiliation": "none"}));
    assert!(user.until("<subject").contains("live@conference.localhost/Given"));

    user.send(MESSAGE);
    let second = backend.receive().answer(200, r#"{"allow": false, "reason": "a < b"}"#);
    assert_eq!(["kind", "body", "nick"].map(|field| second.json()["data"][field].clone()), ["groupchat", "hello", "Given"]);
    assert_eq!(first.stream.peer_addr().unwrap(), second.stream.peer_addr().unwrap(), "the connection stays open");
    assert!(user.until("</error>").contains("a &lt; b"));

    user.send(MESSAGE);
    backend.receive().stream.shutdown(Shutdown::Both).unwrap();
    backend.receive().answer(200, YES);
    user.until("stanza-id");

    for (status, body) in [(500, YES), (201, YES), (200, "<html>"), (200, &format!("{YES:4097}"))] {
        user.send(MESSAGE);
        backend.receive().answer(status, body);
        assert_must_wait(&mut user);
    }

    user.send(MESSAGE);
    let _unanswered = backend.receive();
    assert_must_wait(&mut user);

    drop(backend);
    user.send(MESSAGE);
    assert_must_wait(&mut user);
    user.until("</message>");

    for line in [r#"{why="invalid"} 4"#, r#"{why="timeout"} 1"#, r#"{why="unreachable"} 1"#, r#"{alarm="backend_failing"} 1"#] {
        within(LIMIT, line, || server.metrics().contains(line).then_some(()));
    }

    // The waiver covers a backend that is down, but no question that the node could not sign.
    server.dev.on(1, &["settings", "set", "backend_unreachable", "allow"]);
    within(LIMIT, "the waiver", || user.ask(MESSAGE, "</message>").contains("stanza-id").then_some(()));
    drop(secret);
    user.send(MESSAGE);
    assert_must_wait(&mut user);
}

#[test]
fn guards_without_a_backend_refuse_and_raise_an_alarm() {
    let server = DevServer::start_with(&[("CONCLAVE_GUARDED_JOINS", "*")]);
    let mut user = server.bind("user", "a");
    user.send(&join("live", "Ann"));
    assert_must_wait(&mut user);

    let is_raised = || server.metrics().contains(r#"{alarm="backend_missing"} 1"#);
    within(LIMIT, "the alarm", || is_raised().then_some(()));

    let (is_set, said) = CONCLAVE.run(&server.dev.node_dir(1), &["settings", "set", "guarded_joins", "*"]).outcome();
    assert!(is_set && said.contains("`backend_url` is not set"), "{said}");

    server.dev.on(1, &["settings", "set", "guarded_joins", ""]);
    within(LIMIT, "the end of the alarm", || (!is_raised()).then_some(()));

    let is_ignored = || server.metrics().contains(r#"{alarm="guard_ignored"} 1"#);
    within(LIMIT, "the alarm for the guard in the environment", || is_ignored().then_some(()));
}

#[test]
fn the_check_names_what_is_wrong_with_the_backend() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("conclave.toml");
    std::fs::write(dir.path().join("secret"), SECRET).unwrap();

    let backend = MockBackend::start();
    let url = format!("backend_url = '{}?key=hidden'\n", backend.url);
    let answering = std::thread::spawn(move || [204, 401].map(|status| backend.receive().answer(status, "")));

    for (settings, would_start, expected) in [
        ("guarded_joins = ['*']".to_owned(), true, "`backend_url` is not set"),
        ("backend_url = 'http://backend.invalid'".to_owned(), false, "must use https"),
        (url.clone(), false, "`backend_secret_file` must be set"),
        (format!("{url}backend_secret_file = 'conclave.toml'"), false, "has no secret in line 1"),
        (format!("{url}backend_secret_file = 'secret'"), true, "/hook accepts a signed request"),
        (format!("{url}backend_secret_file = 'secret'"), true, "/hook answers with the status 401"),
    ] {
        std::fs::write(&file, format!("dir = 'data'\n{WITHOUT_TLS}{settings}")).unwrap();
        let (has_passed, said) = CONCLAVE.command(&["serve", "--check", "--config"]).arg(&file).execute().outcome();
        assert!(has_passed == would_start && said.contains(expected), "{settings}: {said}");
    }
    assert_eq!(answering.join().unwrap()[0].json()["type"], "backend.checked");
}
