//! A node that is short of file descriptors. Only Linux can change the limit of another process.

#![cfg(target_os = "linux")]

use std::net::{SocketAddr, TcpStream};

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::accounts::UserAdd;
use conclave_testkit::{WITHOUT_TLS, net};
use rustix::process::{Pid, Resource, Rlimit, prlimit};

use crate::common::{CONCLAVE, LIMIT, RawClient, Reach};

const SETTINGS: &str = r#"
http = ["127.0.0.1:0"]
api = ["127.0.0.1:0"]
websocket = ["127.0.0.1:0"]
[limits]
connections_per_address_max = 0
unauthenticated_seconds_max = 300
session_stanzas_per_second = 0
"#;

fn idle(address: SocketAddr, number: usize) -> Vec<TcpStream> {
    (0..number).map(|_| TcpStream::connect(address).unwrap()).collect()
}

#[test]
fn idle_connections_leave_descriptors_for_archives_commands_and_monitoring() {
    let dir = tempfile::tempdir().unwrap();
    let node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}{SETTINGS}"));
    let add = |name: &str| {
        AdminClient::connect(&node.dir)
            .unwrap()
            .obtain(&UserAdd { name: name.into(), password: "password".into(), local: false })
            .unwrap();
    };
    let (status, api) = (node.status(), node.await_said("HTTP API on http://"));
    let (c2s, api) = (status.addresses.c2s[0], api.split('/').next().unwrap().parse().unwrap());
    add("early");
    let mut early = RawClient::after(c2s, 4, "early", "desk");
    let pid = Pid::from_raw(status.pid.try_into().unwrap());
    prlimit(pid, Resource::Nofile, Rlimit { current: Some(256), maximum: Some(256) }).unwrap();

    let flood = [idle(c2s, 300), idle(status.addresses.websocket[0], 100), idle(api, 100)];
    // The first message of each shard needs a new file.
    for room in (0..32).map(|number| format!("room{number}")) {
        early.create_room(&room, "Early");
        early.say(&room, "still here");
        assert_eq!(early.archive(&room).len(), 1);
    }
    add("late");
    node.await_said("the open file limit of 256 allows only 104 connections");
    let metrics = net::get(status.addresses.http[0], "/metrics", Some(LIMIT));
    assert!(metrics.contains("conclave_alarm{alarm=\"open_files\"} 1\n"), "{metrics}");
    assert!(!metrics.contains("conclave_turned_away_total{why=\"open_files\"} 0\n"), "{metrics}");

    drop(flood);
    node.await_said("the alarm `open_files` is cleared");
    RawClient::after(c2s, 4, "late", "desk");
    assert!(!node.said().contains("Too many open files"), "{}", node.said());
}
