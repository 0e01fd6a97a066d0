//! `conclave log` and `conclave reload` on a running node, and the form of its log.

use std::net::TcpStream;

use conclave_testkit::{Execute, Serving};

use crate::common::{CONCLAVE, Reach, SelfSigned, small};

/// Runs a command on the node, and checks its exit status and a part of its output.
#[track_caller]
fn expect(node: &Serving, words: &[&str], succeeds: bool, part: &str) {
    let (done, said) = CONCLAVE.at(&node.dir, words).execute().outcome();
    assert!(done == succeeds && said.contains(part), "success is {done}: {said}");
}

#[test]
fn a_log_shows_more_for_a_while_and_names_its_node() {
    let dir = tempfile::tempdir().unwrap();
    let node = small::serve(dir.path(), "log_format = \"json\"\n");
    let knock = || drop(TcpStream::connect(node.status().addresses.c2s[0]).unwrap());

    expect(&node, &["log", "debug", "--for", "2s"], true, "log level set to debug; it resets to info in 2 s");
    knock();
    node.await_said("\"level\":\"DEBUG\"");
    node.await_said("log level reset to info");

    expect(&node, &["log", "loud"], false, "neither a log level nor TARGET=LEVEL");

    let said = node.said();
    let lines: Vec<serde_json::Value> = said.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let registered = lines.iter().position(|line| line["event"] == "node_registered").unwrap();
    assert!(lines[registered..].iter().all(|line| line["node"] == 1 && line["cluster"].is_string()), "{said}");
    let back = lines.iter().rposition(|line| line["event"] == "log_changed").unwrap();
    assert!(lines[back..].iter().all(|line| line["level"] != "DEBUG"), "{said}");
}

#[test]
fn a_reload_says_what_came_of_it() {
    let dir = tempfile::tempdir().unwrap();
    SelfSigned::of("localhost").store(dir.path());
    let node = small::serve(dir.path(), "certificate = \"cert.pem\"\nkey = \"key.pem\"\nc2s_tls = []\n");
    expect(&node, &["reload"], true, "cert.pem and its key have not changed");

    SelfSigned::of("localhost").store(dir.path());
    expect(&node, &["reload"], true, "cert.pem");
    node.await_said("reloaded the certificate from");

    SelfSigned::of("example.org").store(dir.path());
    expect(&node, &["reload"], false, "cert.pem is not valid for localhost");

    std::fs::write(dir.path().join("key.pem"), "nothing").unwrap();
    expect(&node, &["reload"], false, "key.pem holds no private key");
}

#[test]
fn without_a_certificate_there_is_none_to_reload() {
    let dir = tempfile::tempdir().unwrap();
    let node = small::serve(dir.path(), "");
    expect(&node, &["reload"], false, "this node has no certificate");
}
