//! The data of an account, on each way that a shard's state can take.

use std::path::Path;

use conclave_testkit::loopback::own_address;
use conclave_testkit::{Execute, Serving, WITHOUT_TLS, within};
use rustix::process::Signal;

use crate::common::account::{ARCHIVE, STORED, furnish, large_text, request};
use crate::common::{CONCLAVE, LIMIT, Reach};

/// Leaves an offline message, and waits until the receiver's archive has it.
fn leave_message(node: &Serving, text: &str) {
    let (mut owner, mut sender) = (node.bind("user", "reader"), node.bind("user2", "sender"));
    sender.send(&format!("<message type='chat' to='user@localhost'><body>{text}</body></message>"));
    within(LIMIT, &format!("the archived message {text}"), || request(&mut owner, "set", ARCHIVE).contains(text).then_some(()));
}

/// Checks all data, and takes the offline message, which is the last of `messages`.
fn check(node: &Serving, messages: &[&str]) {
    let mut owner = node.bind("user", "checker");
    for (_, get, part) in STORED {
        let result = request(&mut owner, "get", get);
        assert!(result.contains(&part.replace("LARGE", &large_text())), "{messages:?}: {get}: {result}");
    }
    let archive = request(&mut owner, "set", ARCHIVE);
    assert_eq!(Vec::from_iter(archive.split("<body>").skip(1).filter_map(|rest| rest.split('<').next())), messages);
    let offline = owner.ask("<presence/>", "</body>");
    assert!(offline.contains(messages.last().unwrap()), "{messages:?}: {offline}");
    owner.send("<presence type='unavailable'/>");
    request(&mut owner, "set", ARCHIVE);
}

pub fn has_text(path: &Path, text: &str) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_text(&entry.path(), text)),
        Err(_) => std::fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)),
    }
}

pub fn restore(backup: &str, machine: &Path) -> Serving {
    CONCLAVE.run(&machine.join("data"), &["backup", "restore", "--peer", &own_address().to_string(), backup]).success();
    CONCLAVE.serve(machine, WITHOUT_TLS)
}

/// Adds a second node, and waits until it has all data.
pub fn add_node(first: &Serving, machine: &Path) -> Serving {
    first.admin().invite(&machine.join("data"));
    let second = CONCLAVE.serve(machine, WITHOUT_TLS);
    second.admin().await_replicas();
    second
}

#[test]
fn the_data_of_an_account_survives_a_restart_a_restore_a_snapshot_and_a_salvage() {
    let dirs = [(); 4].map(|()| tempfile::tempdir().unwrap());
    let [backup, salvaged] = ["backup", "salvaged"].map(|name| dirs[0].path().join(name).display().to_string());
    let messages = ["before the restart", "before the backup", "before the snapshot", "after the salvage"];

    let mut node = CONCLAVE.serve(dirs[0].path(), &format!("{WITHOUT_TLS}shards = 4"));
    let mut owner = furnish(&node);
    leave_message(&node, messages[0]);
    request(&mut owner, "set", "<query xmlns='jabber:iq:private'><a xmlns='urn:example:last'>the last change</a></query>");
    within(LIMIT, "a checkpoint", || has_text(&node.dir.join("raft/state"), "the last change").then_some(()));
    node.end(Signal::TERM);
    node = CONCLAVE.serve(dirs[0].path(), WITHOUT_TLS);
    check(&node, &messages[..1]);

    leave_message(&node, messages[1]);
    CONCLAVE.run(&node.dir, &["backup", "create", &backup]).success();
    node = restore(&backup, dirs[1].path());
    check(&node, &messages[..2]);

    // A restored node has no old log, so the second node gets snapshots. The salvage then shows what that node alone has.
    leave_message(&node, messages[2]);
    let mut second = add_node(&node, dirs[2].path());
    within(LIMIT, "the archives on the second node", || {
        let mut shards = std::fs::read_dir(node.dir.join("archive")).unwrap().flatten();
        let copy = second.dir.join("archive");
        let is_copied = |shard: std::fs::DirEntry| {
            messages.iter().all(|text| has_text(&shard.path(), text) == has_text(&copy.join(shard.file_name()), text))
        };
        shards.all(is_copied).then_some(())
    });
    second.end(Signal::KILL);
    CONCLAVE.command(&["backup", "salvage", "--accept-loss", &salvaged]).arg(&second.dir).execute().success();
    node = restore(&salvaged, dirs[3].path());
    check(&node, &messages[..3]);
    leave_message(&node, messages[3]);
    check(&node, &messages);
}
