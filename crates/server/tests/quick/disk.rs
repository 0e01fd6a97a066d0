//! What uses the disk.

use std::path::Path;

use conclave_testkit::{Execute, STEP_LIMIT, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::common::{CONCLAVE, DevServer, small};

fn done(words: &[&str], dir: &Path) -> String {
    CONCLAVE.run(dir, words).success()
}

fn await_usage(dir: &Path, what: &str, is: impl Fn(&Value) -> bool) -> Value {
    within(STEP_LIMIT, what, || Some(serde_json::from_str(&done(&["disk", "--json"], dir)).unwrap()).filter(&is))
}

fn archive_bytes(usage: &Value) -> u64 {
    usage["archive_bytes"].as_u64().unwrap()
}

#[test]
fn the_operator_finds_the_largest_room_and_gets_space_back() {
    let server = DevServer::start_with(&[("CONCLAVE_DISK_RESERVE_BYTES", "5000000")]);
    let dir = server.dir().join("node1");
    let mut owner = server.bind("user", "disk");
    for (room, count) in [("diary", 20), ("dump", 40)] {
        owner.create_room(room, "Ada");
        (0..count).for_each(|number| owner.say(room, &format!("{number} {}", "x".repeat(20_000))));
    }
    // The command reads the files one after the other, while the node still writes them.
    let usage =
        await_usage(&dir, "all messages", |usage| usage["rooms"][0]["messages"] == 40 && archive_bytes(usage) > 1_200_000);
    let rooms: Vec<&str> = usage["rooms"].as_array().unwrap().iter().map(|room| room["room"].as_str().unwrap()).collect();
    assert_eq!(rooms, ["dump@conference.localhost", "diary@conference.localhost"]);
    assert_eq!(usage["reserve_bytes"], 5_000_000);
    assert!(done(&["disk"], &dir).contains("0.8 MB         40  dump@conference.localhost\n"));
    let metrics = server.metrics();
    for gauge in ["conclave_archive_disk_bytes 1", "conclave_state_disk_bytes ", "conclave_disk_reserve_bytes 5000000"] {
        assert!(metrics.contains(&format!("\n{gauge}")), "{gauge}: {metrics}");
    }

    done(&["room", "destroy", "dump", "--now"], &dir);
    await_usage(&dir, "the space of the room", |usage| archive_bytes(usage) < 500_000 && usage["rooms"][1].is_null());
    done(&["settings", "set", "archive_bytes_max", "200000", "--now"], &dir);
    await_usage(&dir, "the limit", |usage| archive_bytes(usage) < 250_000);
    let kept: Vec<u32> =
        owner.archive("diary").iter().map(|(_, text)| text.split(' ').next().unwrap().parse().unwrap()).collect();
    assert!((5..10).contains(&kept.len()) && kept.iter().copied().eq(kept[0]..20), "{kept:?}");
}

#[test]
fn the_files_alone_are_enough_and_cannot_write_to_the_terminal() {
    let root = tempfile::tempdir().unwrap();
    assert!(CONCLAVE.run(root.path(), &["disk"]).stderr.contains("cannot read the data of a node in "));
    let shard = root.path().join("archive/0");
    let mut archive = conclave_archive::Archive::open(&shard).unwrap();
    (1..=2).for_each(|index| archive.append(&conclave_archive::Record { index, owner: index, ..Default::default() }).unwrap());
    std::fs::write(shard.join("rooms"), "1 plain@conference.localhost\n2 \u{1b}[2Jwiper@conference.localhost\n").unwrap();
    std::fs::create_dir(root.path().join("raft")).unwrap();
    let shown = done(&["disk"], root.path());
    assert!(shown.ends_with("1  plain@conference.localhost\n") && !shown.contains('\u{1b}'), "{shown}");
}

#[test]
fn only_a_stopped_node_is_compacted_and_its_start_deletes_a_leftover_copy() {
    let root = tempfile::tempdir().unwrap();
    let mut node = small::serve(root.path(), "");
    let dir = node.dir.clone();
    CONCLAVE.at(&dir, &["user", "add", "ada"]).env("CONCLAVE_PASSWORD", "password").execute().success();
    assert!(CONCLAVE.run(&dir, &["disk", "--compact"]).stderr.contains("stop the node first"));

    node.end(Signal::TERM);
    done(&["disk", "--compact"], &dir);
    let leftover = dir.join("raft/state.copy");
    std::fs::create_dir(&leftover).unwrap();

    let _restarted = small::serve(root.path(), "");
    assert_eq!(done(&["user", "list"], &dir), "ada@localhost\n");
    assert!(!leftover.exists());
}
