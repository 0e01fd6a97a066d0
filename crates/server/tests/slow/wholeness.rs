//! The status and the commands count a replica as behind while it lacks an archive that another one has.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use conclave_archive::{Archive, Record, Remains};
use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_testkit::{CLUSTER_LIMIT, Cluster, Execute, assert_fails_with, within};
use serde_json::Value;

use crate::archive::{files, log_in, make_room, texts};
use crate::common::files::{WITH_UPLOADS, on_disk, web};
use crate::common::{CONCLAVE, CONCLAVE_UNDER_TEST, plant};

/// Nodes with one shard, whose archive has messages from before the newest checkpoint.
fn with_archive(nodes: usize) -> Cluster {
    with_archive_and(nodes, "")
}

fn with_archive_and(nodes: usize, settings: &str) -> Cluster {
    let cluster = CONCLAVE.cluster(nodes, &format!("{WITH_UPLOADS}{settings}limits.log_entries_kept = 0"));

    let mut owner = make_room(cluster.node(1));
    ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
    for voter in 1..=3 {
        cluster.await_checkpoint(voter, "door");
    }
    cluster
}

/// Stops nodes, and deletes their archives. Their state then names messages that they lack, as after a snapshot.
fn lose_archives(cluster: &mut Cluster, nodes: &[usize]) {
    for &node in nodes {
        cluster.stop([node]);
        fs::remove_dir_all(cluster[node].data.join("archive/0")).unwrap();
    }
}

/// Kills node 3, and lets a repair give its replica to node 4.
fn replace_third_node(cluster: &mut Cluster) {
    cluster.run(1, "settings set repair_after_seconds 1").success();
    cluster.crash([3]);
    cluster.admin(2).await_status_with("node 3 is down, and other nodes have replaced its replicas");
    cluster.run(1, "cluster wait --timeout 90").success();

    cluster.run(1, "settings set repair_after_seconds 0").success();
}

/// Makes each fetch of a node fail, until the returned directory is removed.
fn block_fetches(cluster: &Cluster, node: usize) -> PathBuf {
    let obstacle = cluster[node].data.join("archive/0.fetched");
    fs::create_dir(&obstacle).unwrap();
    obstacle
}

#[test]
fn no_command_releases_a_node_while_another_lacks_the_archive() {
    let mut cluster = with_archive(3);
    lose_archives(&mut cluster, &[3]);
    let obstacle = block_fetches(&cluster, 3);
    cluster.start_unbalanced([3]);

    let lack = "node 3: has yet to fetch archives of shard 0 (1 kB left; the last attempt failed at copying from node";
    cluster.admin(2).await_status_with(lack);
    for words in ["can-stop 1", "wait --timeout 0", "wait 3 --timeout 0", "roll --run true --timeout 0"] {
        cluster.admin(1).fails(&format!("cluster {words}"), lack);
    }

    let mut hook = cluster.admin(1).command("cluster drain --self --when-safe --wait").stdout(Stdio::null()).spawn().unwrap();
    cluster.admin(2).await_status_with("node 1: the stop of node 1 waits");
    assert!(cluster.node(1).await_said("the stop of node 1 waits").contains(lack));

    fs::remove_dir(obstacle).unwrap();
    assert!(hook.wait().unwrap().success());
    assert_eq!(files(&cluster[3].data), files(&cluster[1].data));
    assert!(!cluster.run(2, "cluster status --json").success().contains("stop_waits"));
}

#[test]
fn a_home_returns_to_its_node_only_with_the_archive() {
    let mut cluster = with_archive(3);
    let status = cluster.admin(2).await_status("a preferred home", |status: &ClusterStatus| status.groups[1].preferred.is_some());
    let node = status.groups[1].preferred.unwrap() as usize;
    lose_archives(&mut cluster, &[node]);
    let obstacle = block_fetches(&cluster, node);
    cluster.start_unbalanced([node]);

    assert!(!cluster.run(node, "cluster wait --timeout 5").outcome().0);
    assert_eq!(texts(&mut log_in(cluster.node(node))), "night rain door");

    fs::remove_dir(obstacle).unwrap();
    cluster.node(node).await_said("this node is becoming the shard's home");
}

#[test]
fn a_voter_leaves_only_when_its_successor_has_the_archive() {
    let cluster = with_archive(4);

    // A log that still had the messages would fill the successor's archive.
    let mut owner = log_in(cluster.node(1));
    owner.enter("annals", "Ada");
    cluster.await_log_purged(&[1, 2, 3], "door", "again", |text| owner.say("annals", text));
    assert_eq!(texts(&mut owner), "night rain door again");

    let obstacle = block_fetches(&cluster, 4);
    cluster.run(2, "cluster remove 3").success();

    cluster.admin(2).await_status_with("the last attempt failed");
    cluster.admin(2).fails("cluster remove 3 --wait --timeout 1", "node 3 still has replicas; node 4: has yet to fetch archives");
    assert!(!files(&cluster[3].data).is_empty());

    fs::remove_dir(obstacle).unwrap();
    cluster.run(2, "cluster wait --timeout 90").success();
    assert_eq!(files(&cluster[4].data), files(&cluster[1].data));
}

#[test]
fn a_gap_that_no_node_can_fill_holds_nothing_up_and_the_rest_is_still_copied() {
    let mut cluster = with_archive(3);
    lose_archives(&mut cluster, &[1, 2, 3]);
    cluster.spawn(cluster.all());
    cluster.run(1, "cluster wait --timeout 90").success();
    cluster.admin(2).await_status_with("nodes 1, 2, 3: no replica has a part of the archive of shard 0");
    cluster.await_balanced();
    cluster.run(1, "cluster can-stop 3").success();

    let mut owner = log_in(cluster.node(1));
    owner.enter("annals", "Ada");
    owner.say("annals", "another door");
    cluster.await_checkpoint(3, "another door");
    lose_archives(&mut cluster, &[3]);
    cluster.start_unbalanced([3]);
    cluster.node(3).await_said("will be fetched");
    cluster.run(1, "cluster wait 3 --timeout 90").success();
    assert_eq!(files(&cluster[3].data), files(&cluster[1].data));

    cluster.stop([3]);
    cluster.run(3, "cluster accept-loss --archives").success();
    cluster.start_unbalanced([3]);
    for node in [1, 2] {
        cluster.node(node).await_said("the archive is complete again");
    }
    assert_eq!(texts(&mut log_in(cluster.node(1))), "another door");
}

#[test]
fn a_replaced_voter_returns_with_the_last_copy_and_deletes_it_only_when_the_others_have_it() {
    let mut cluster = with_archive(4);
    replace_third_node(&mut cluster);
    cluster.await_checkpoint(4, "door");
    let voters = [1, 2, 4];
    lose_archives(&mut cluster, &voters);
    cluster.spawn(cluster.all());

    cluster.node(3).await_said("deleted the archive of a replica that has moved");
    voters.iter().for_each(|node| drop(cluster.node(*node).await_said("the archive is complete again")));
    cluster.run(1, "cluster wait --timeout 90").success();
    assert_eq!(texts(&mut log_in(cluster.node(1))), "night rain door");
    assert!(!cluster[3].data.join("archive/0").exists());
}

/// Node 3 has the only archive, and is down.
fn without_last_copy(settings: &str, bug: Option<&'static str>) -> Cluster {
    let mut cluster = with_archive_and(3, settings);
    cluster.crash([3]);
    lose_archives(&mut cluster, &[1, 2]);

    plant(&mut cluster, bug);
    cluster.start_unbalanced([1, 2]);
    cluster
}

#[test]
fn a_backup_without_the_messages_of_a_stopped_node_fails_and_replaces_nothing() {
    let cluster = without_last_copy("", None);
    let (data, backup) = (cluster[1].data.clone(), cluster.root().join("backup"));

    let story = |mut command: Command| {
        fs::write(&backup, "conclave backup\nan earlier one").unwrap();
        let (is_made, said) = command.arg(&backup).execute().outcome();

        assert!(fs::read(&backup).unwrap() == b"conclave backup\nan earlier one", "the earlier backup is replaced");
        assert!(!is_made && said.contains("backup.incomplete"), "{said}");
    };

    story(CONCLAVE.admin(&data).command("backup create"));
    CONCLAVE.command(&["backup", "check"]).arg(backup.with_extension("incomplete")).execute().failure();

    assert_fails_with(&["the earlier backup is replaced"], || {
        let mut command = CONCLAVE_UNDER_TEST.admin(&data).command("backup create");
        command.env("CONCLAVE_PLANTED", "incomplete-backup-kept");
        story(command);
    });
}

#[test]
fn pruning_counts_backups_with_an_accepted_loss_only_on_request() {
    let cluster = without_last_copy("", None);
    let folder = tempfile::tempdir().unwrap();
    let path = |day: u32| folder.path().join(format!("chat-2027-01-0{day}.backup"));
    for day in 1..=3 {
        cluster.run(1, &format!("backup create --accept-loss {}", path(day).display())).success();
    }

    for (flags, kept) in [(&["--accept-loss"][..], [false, true, true]), (&[], [false, false, true])] {
        CONCLAVE.command(&["backup", "prune", "--keep", "2"]).args(flags).arg(path(0)).execute().success();
        assert_eq!([1, 2, 3].map(|day| path(day).exists()), kept, "{flags:?}");
    }
}

#[test]
fn a_salvage_that_lacks_a_message_or_a_file_is_incomplete() {
    let mut cluster = CONCLAVE.cluster(1, &format!("{WITH_UPLOADS}limits.log_entries_kept = 0"));
    let mut owner = make_room(cluster.node(1));
    owner.upload(web(cluster.node(1)), b"picture");
    owner.say("annals", "night");

    cluster.await_log_purged(&[1], "night", "rain", |text| owner.say("annals", text));
    let segment = cluster.await_checkpoint(1, "night");
    cluster.stop([1]);

    let backup = cluster.root().join("backup");
    let check_salvage = || {
        CONCLAVE.command(&["backup", "salvage", "--accept-loss"]).arg(&backup).arg(&cluster[1].data).execute().success();
        CONCLAVE.command(&["backup", "check"]).arg(&backup).execute()
    };
    check_salvage().success();

    for (file, text) in [(segment, "night"), (on_disk(&cluster[1].data).remove(0), "picture")] {
        let intact = fs::read(&file).unwrap();
        let mut damaged = intact.clone();
        damaged[intact.windows(text.len()).position(|part| part == text.as_bytes()).unwrap()] ^= 1;

        fs::write(&file, damaged).unwrap();
        assert!(check_salvage().failure().contains("is incomplete"), "{text}");
        fs::write(&file, intact).unwrap();
    }
}

#[test]
fn a_machine_that_starts_without_its_volume_does_not_give_up_the_last_copy() {
    fn story(bug: Option<&'static str>) {
        let mut cluster = without_last_copy("log = 'debug'\n", bug);
        let (data, volume) = (cluster[3].data.clone(), cluster.root().join("volume"));
        fs::rename(&data, &volume).unwrap();

        cluster.spawn([3]);
        let has_said = |words| [1, 2].iter().any(|node| cluster.node(*node).said().contains(words));
        let is_removed = || has_said("removed a stopped node");
        within(CLUSTER_LIMIT, "the succession", || (has_said("a replaced node stays") || is_removed()).then_some(()));
        assert!(!is_removed(), "the node with the last copy is removed");

        cluster.crash([3]);
        fs::remove_dir_all(&data).unwrap();
        fs::rename(&volume, &data).unwrap();
        cluster.start_unbalanced([3]);

        cluster.node(1).await_said("the archive is complete again");
        assert_eq!(files(&cluster[1].data), files(&cluster[3].data));
    }

    story(None);
    assert_fails_with(&["the node with the last copy is removed"], || story(Some("last-copy-given-up")));
}

#[test]
fn a_replaced_voter_brings_back_what_the_others_have_given_up() {
    let mut cluster = with_archive(4);
    replace_third_node(&mut cluster);
    cluster.await_checkpoint(4, "door");
    let whole = files(&cluster[3].data);

    for node in [1, 2, 4] {
        let segment = cluster.await_checkpoint(node, "door");
        cluster.crash([node]);
        fs::remove_file(segment).unwrap();
        cluster.run(node, "cluster accept-loss --archives").success();
    }
    cluster.spawn(cluster.all());

    cluster.node(3).await_said("deleted the archive of a replica that has moved");
    for node in [1, 2, 4] {
        within(CLUSTER_LIMIT, "the messages of the replaced voter", || (files(&cluster[node].data) == whole).then_some(()));
    }
}

#[test]
fn a_replaced_voter_supplies_its_outdated_copy_while_a_voter_is_down() {
    let mut cluster = with_archive(4);
    let mut owner = log_in(cluster.node(1));
    let slot = owner.upload(web(cluster.node(3)), b"picture");
    replace_third_node(&mut cluster);
    let outdated = files(&cluster[3].data);

    owner.enter("annals", "Ada");
    owner.say("annals", "again");
    for node in [1, 2] {
        cluster.await_checkpoint(node, "again");
    }

    cluster.crash([4]);
    lose_archives(&mut cluster, &[1, 2]);
    for node in [1, 2, 4] {
        fs::remove_dir_all(cluster[node].data.join("files")).unwrap();
    }
    cluster.spawn(1..=3);

    for node in [1, 2] {
        within(CLUSTER_LIMIT, "the messages of the replaced voter", || (files(&cluster[node].data) == outdated).then_some(()));
    }
    within(CLUSTER_LIMIT, "the handover", || on_disk(&cluster[3].data).is_empty().then_some(()));
    assert_eq!(files(&cluster[3].data), outdated);

    cluster.admin(1).fails("cluster remove 3 --wait --timeout 0", "node 3 may have the only copy");

    cluster.spawn([4]);
    cluster.node(3).await_said("deleted the archive of a replica that has moved");
    cluster.run(1, "cluster wait --timeout 90").success();
    assert_eq!(texts(&mut log_in(cluster.node(1))), "night rain door again");
    slot.get(web(cluster.node(1))).has(b"picture");
}

#[test]
fn two_histories_raise_an_alarm_until_one_is_moved_away() {
    let mut cluster = with_archive(3);
    let dirs = [1, 3].map(|node| cluster[node].data.join("archive/0"));
    let mut records: Vec<Record> = Remains::of([dirs[0].clone()]).unwrap().map(Result::unwrap).collect();
    records[0].time_ms += 1;

    lose_archives(&mut cluster, &[3]);
    Archive::open(&dirs[1]).unwrap().append_all(&records).unwrap();
    cluster.start_unbalanced([3]);
    cluster.stop([1]);
    Archive::open(&dirs[0]).unwrap().mark_uncompared().unwrap();
    cluster.start_unbalanced([1]);
    cluster.admin(2).await_status_with("the archive of shard 0 has two histories: node 3 contradicts");

    lose_archives(&mut cluster, &[3]);
    cluster.start_unbalanced([3]);
    cluster.node(3).await_said("the archive is complete again");
    assert_eq!(files(&cluster[3].data), files(&cluster[1].data));
    cluster.admin(2).await_status("the end of the alarm", |status: &Value| !status.to_string().contains("archive_conflict"));
}
