//! `conclave dev` and `conclave user` as people start them: processes, signals, files.

use std::net::TcpListener;

use conclave_testkit::{STEP_LIMIT, is_gone, send_signal, within};
use rustix::process::Signal;

use crate::common::{CONCLAVE, small};

#[test]
fn accounts_are_managed_beside_it_and_it_ends_with_its_node() {
    let dev = CONCLAVE.dev(&["--user", "romeo:montague"]);
    let node = &dev.nodes()[0];
    assert!(node["node"].is_number(), "{node}");
    for field in ["c2s", "c2s_tls", "http", "api", "websocket", "peer"] {
        assert!(node[field].is_string(), "{field} in {node}");
    }
    assert!(dev.watched(0, "/readyz").starts_with("HTTP/1.1 200 OK\r\n"));
    assert!(dev.watched(0, "/metrics").contains("\nconclave_sessions 0\n"));
    assert_eq!(dev.user(&["list"]), "admin@localhost\nromeo@localhost\nuser2@localhost\nuser3@localhost\nuser@localhost\n");
    assert_eq!(dev.user(&["add", "juliet"]), "juliet@localhost added\n");
    assert_eq!(dev.user(&["del", "user2", "--now"]), "user2@localhost deleted\n");

    let dev = dev.end(Signal::TERM);
    assert!(dev.status.success(), "{:?}", dev.status);
    assert!(is_gone(dev.node));
    assert!(!dev.dir.path().join("nodes.json").exists());
    assert!(CONCLAVE.run(&dev.dir.path().join("node1"), &["user", "list"]).failure().contains("no node is running here"));

    // The next start finds the authority and the accounts. It makes again what is missing, such as the deleted account `user2`.
    let authority = std::fs::read(dev.dir.path().join("ca.pem")).unwrap();
    let dev = CONCLAVE.dev_in(dev.dir, &[], &[]);
    assert_eq!(std::fs::read(dev.dir.path().join("ca.pem")).unwrap(), authority);
    let names = ["admin", "juliet", "romeo", "user2", "user3", "user"].map(|name| format!("{name}@localhost\n"));
    assert_eq!(dev.user(&["list"]), names.concat());
    assert!(dev.end(Signal::INT).status.success());
}

#[test]
fn its_node_does_not_outlive_it() {
    let ended = small::dev(&[]).end(Signal::KILL);
    assert!(!ended.status.success());
    within(STEP_LIMIT, "the end of the node", || is_gone(ended.node).then_some(()));
}

#[test]
fn the_end_of_its_node_is_its_own() {
    let dev = small::dev(&[]);
    send_signal(dev.node(), Signal::KILL);
    let (status, said) = dev.wait();
    assert_eq!(status.code(), Some(1));
    assert!(said.contains("conclave: node 1 was killed (signal: 9 (SIGKILL))"), "{said}");
}

#[test]
fn two_do_not_share_a_directory() {
    let dev = small::dev(&[]);
    assert!(CONCLAVE.run(dev.dir.path(), &["dev", "--port", "0"]).failure().contains("in use by another `conclave dev`"));
    assert_eq!(dev.nodes()[0]["node"], 1);
    assert!(dev.end(Signal::TERM).status.success());
}

/// The program checks all ports before it starts anything, and names all that are taken.
#[test]
fn ports_that_are_taken_are_named_together() {
    // These ports are below those that the system gives out by itself, so the ports after them are free.
    let take = |port: u16| TcpListener::bind(("127.0.0.1", port)).ok();
    let both = |port: u16| Some((port, take(port)?, take(port + 201)?));
    let (port, _first, _other) = (21_000..31_000).step_by(7).find_map(both).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let said = CONCLAVE.run(dir.path(), &["dev", "--nodes", "2", "--port", &port.to_string()]).failure();
    for words in [
        format!("\n  127.0.0.1:{port}, node 1 for clients, STARTTLS: Address already in use"),
        format!("\n  127.0.0.1:{}, node 2 for metrics and health: Address already in use", port + 201),
        "or choose other ports: --port 6222".to_owned(),
    ] {
        assert!(said.contains(&words), "{words}: {said}");
    }
    assert!(!dir.path().join("node1/conclave.toml").exists());
}

#[test]
fn a_newcomer_is_told_where_to_log_in_and_no_more() {
    let dev = small::dev(&[]);
    let lines = dev.said();
    assert!(!lines.contains("INFO"), "{lines}");
    assert!(dev.end(Signal::TERM).status.success());
    let dev = small::dev(&["--log", "info"]);
    assert!(dev.said().contains("listening for clients on "), "{}", dev.said());
}

#[test]
fn a_cluster_with_accounts_cannot_move_behind_a_host() {
    let ended = small::dev(&[]).end(Signal::TERM);
    let said = CONCLAVE.run(ended.dir.path(), &["dev", "--port", "0", "--behind", "prosody"]).failure();
    assert!(said.contains("holds a cluster that runs without --behind; choose another directory"), "{said}");
}
