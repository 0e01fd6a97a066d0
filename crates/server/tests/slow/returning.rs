//! A node returns after it has missed thousands of messages.

use std::process::Command;

use conclave_preload::{Disk, LimitedVolume, Orders};
use conclave_testkit::{Execute, STEP_LIMIT, Serving, within};
use rustix::process::Signal;

use crate::account_data::has_text;
use crate::common::{CONCLAVE, Reach};
use crate::full_disk::variables;
use crate::rolling::Machines;

const SNAPSHOT: &str = "replacing the state with a snapshot";

fn start(machines: &Machines, machine: usize, limits: &str) -> Serving {
    let unlimited = "session_stanzas_per_second = 0\nroom_messages_per_second = 0\naccount_bytes_per_minute = 0";
    machines.start_with(machine, 3, &format!("shards = 1\n[limits]\n{unlimited}\n{limits}\n"))
}

/// Kills the third node, sends enough for two checkpoints, and restarts the other two nodes. Returns those.
fn leave_behind(machines: &Machines, limits: &str) -> [Serving; 2] {
    let [first, second, mut third] = [0, 1, 2].map(|machine| start(machines, machine, limits)).map(Serving::listening);
    machines.command(0, &["wait"]).execute().success();
    CONCLAVE.at(&first.dir, &["user", "add", "user"]).env("CONCLAVE_PASSWORD", "password").execute().success();
    third.end(Signal::KILL);

    let mut client = first.bind("user", "desk");
    client.create_room("hall", "Ada");
    let message = format!("<message type='groupchat' to='hall@conference.localhost'><body>{:1100}.</body></message>", "");
    for round in 0..100 {
        client.send(&message.repeat(25));
        client.say("hall", &format!("round {round}"));
    }

    for mut node in [first, second] {
        node.end(Signal::KILL);
    }
    [0, 1].map(|machine| start(machines, machine, limits)).map(Serving::listening)
}

#[test]
fn a_node_catches_up_from_the_log_even_if_its_peers_have_restarted() {
    let machines = Machines::new(3);
    let _peers = leave_behind(&machines, "");

    let third = start(&machines, 2, "").listening();
    within(3 * STEP_LIMIT, "the last message", || has_text(&third.dir.join("archive"), "round 99").then_some(()));
    assert!(!third.said().contains(SNAPSHOT), "{}", third.said());
}

#[test]
fn a_snapshot_that_does_not_fit_raises_an_alarm_and_is_installed_when_it_fits() {
    let machines = Machines::new(3);
    let peers = leave_behind(&machines, "log_entries_kept = 1000");
    let snapshot_files = |node: &Serving| std::fs::read_dir(node.dir.join("raft/snapshots")).into_iter().flatten().count();
    assert_eq!(peers.each_ref().map(snapshot_files), [0, 0], "an absent node needs no file");

    // Less than the reserve of 100 MiB is free.
    let volume = LimitedVolume { size: 1000 << 20, taken: 900 << 20 };
    let disk = Disk::new(&machines.data(2), &machines.data(2).with_file_name("journal")).unwrap();
    let mut preloaded = Command::new("conclave");
    disk.preload(&mut preloaded, &Orders { volume: Some(volume), ..Orders::default() }).unwrap();

    let third = machines.start_in(2, 3, "", &variables(&preloaded));
    let alarm = third.await_said("1 of its replicas cannot catch up");
    assert!(alarm.contains("enlarge the volume") && alarm.contains("snapshot_refused"), "{alarm}");
    within(STEP_LIMIT, "the deletion of the refused file", || (peers.each_ref().map(snapshot_files) == [0, 0]).then_some(()));

    disk.order(&Orders::default()).unwrap();
    third.await_said(SNAPSHOT);
    third.await_said("the alarm `snapshot_refused` is cleared");
    machines.command(0, &["wait"]).execute().success();
    within(STEP_LIMIT, "the deletion of the file", || (peers.each_ref().map(snapshot_files) == [0, 0]).then_some(()));
}
