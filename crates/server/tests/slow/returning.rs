//! A node returns after it has missed thousands of messages.

use conclave_preload::{LimitedVolume, Orders};
use conclave_testkit::{Cluster, STEP_LIMIT, within};

use crate::account_data::has_text;
use crate::common::{CONCLAVE, Reach};
use crate::faulty_disk;

const SNAPSHOT: &str = "replacing the state with a snapshot";

const UNLIMITED: &str = "session_stanzas_per_second = 0\nroom_messages_per_second = 0\naccount_bytes_per_minute = 0";

/// Kills the third node, sends enough for two checkpoints, and restarts the other two nodes.
fn leave_behind(limits: &str) -> Cluster {
    let mut cluster = CONCLAVE.cluster_of_seeds(3, &format!("shards = 1\n[limits]\n{UNLIMITED}\n{limits}"));
    cluster.run(1, "user add user").success();
    cluster.crash([3]);

    let mut client = cluster.node(1).bind("user", "desk");
    client.create_room("hall", "Ada");
    let message = format!("<message type='groupchat' to='hall@conference.localhost'><body>{:1100}.</body></message>", "");
    for round in 0..100 {
        client.send(&message.repeat(25));
        client.say("hall", &format!("round {round}"));
    }

    cluster.crash([1, 2]);
    cluster.start_unbalanced([1, 2]);
    cluster
}

#[test]
fn a_node_catches_up_from_the_log_even_if_its_peers_have_restarted() {
    let mut cluster = leave_behind("");

    cluster.start_unbalanced([3]);
    let third = cluster.node(3);
    within(3 * STEP_LIMIT, "the last message", || has_text(&third.dir.join("archive"), "round 99").then_some(()));
    assert!(!third.said().contains(SNAPSHOT), "{}", third.said());
}

#[test]
fn a_snapshot_that_does_not_fit_raises_an_alarm_and_is_installed_when_it_fits() {
    let mut cluster = leave_behind("log_entries_kept = 1000");
    let folders = [1, 2].map(|peer| cluster[peer].data.join("raft/snapshots"));
    let snapshot_files = || folders.each_ref().map(|folder| std::fs::read_dir(folder).into_iter().flatten().count());
    assert_eq!(snapshot_files(), [0, 0], "an absent node needs no file");

    // Less than the reserve of 100 MiB is free.
    let volume = LimitedVolume { size: 1000 << 20, taken: 900 << 20 };
    let disk = faulty_disk::attach(&mut cluster[3], Orders { volume: Some(volume), ..Orders::default() });

    cluster.spawn([3]);
    let third = cluster.node(3);
    let alarm = third.await_said("1 of its replicas cannot catch up");
    assert!(alarm.contains("enlarge the volume") && alarm.contains("snapshot_refused"), "{alarm}");
    within(STEP_LIMIT, "the deletion of the refused file", || (snapshot_files() == [0, 0]).then_some(()));

    disk.order(&Orders::default()).unwrap();
    third.await_said(SNAPSHOT);
    third.await_said("the alarm `snapshot_refused` is cleared");
    cluster.run(1, "cluster wait").success();
    within(STEP_LIMIT, "the deletion of the file", || (snapshot_files() == [0, 0]).then_some(()));
}
