//! Uploaded files with large sizes, bad disks, moving replicas and backups.

use std::fs;
use std::path::Path;
use std::process::Command;

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_daemon::admin::operations::cluster::RemoveNode;
use conclave_preload::{Disk, LimitedVolume, Orders};
use conclave_testkit::{Cluster, Execute, STEP_LIMIT, Serving, assert_fails_with, within};
use rustix::process::Signal;

use crate::common::files::{Response, WITH_UPLOADS, bytes, on_disk, serve, uploader, web};
use crate::common::monitor::{Monitor, WITH_METRICS};
use crate::common::{Bystanders, CONCLAVE, DevServer, plant};
use crate::huge_pages::NO_HUGE_PAGES;

const MIB: usize = 1024 * 1024;

fn cluster(nodes: u16) -> DevServer {
    DevServer::start_in(tempfile::tempdir().unwrap(), nodes, &[("CONCLAVE_SHARDS", "1"), NO_HUGE_PAGES])
}

fn without_replica(server: &DevServer) -> usize {
    let voters = server.dev.status(1).unwrap()["groups"][1]["voters"].as_array().unwrap().clone();
    (1..=4).find(|node| !voters.contains(&(*node).into())).unwrap()
}

/// Puts a file where a node wants its directory of temporary files, so that the node can store nothing.
fn block_drafts(node: &Path) {
    fs::create_dir_all(node.join("files")).and_then(|()| fs::write(node.join("files/drafts"), "")).unwrap();
}

fn unblock_drafts(node: &Path) {
    fs::remove_file(node.join("files/drafts")).unwrap();
}

fn serve_on_faulty_disk(root: &Path, settings: &str, orders: &Orders) -> (Serving, Disk) {
    fs::create_dir(root.join("data")).unwrap();
    let (disk, mut command) = (Disk::new(&root.join("data"), &root.join("journal")).unwrap(), Command::new("conclave"));
    disk.preload(&mut command, orders).unwrap();
    let variables = Vec::from_iter(command.get_envs().filter_map(|(name, value)| name.to_str().zip(value?.to_str())));
    (serve(root, settings, &variables), disk)
}

/// Uploads 100 MiB at a node, downloads them there, and checks the peak memory of all nodes.
pub fn pass_100_mib(server: &DevServer, node: usize) {
    let nodes = server.dev.nodes().as_array().unwrap().len();
    let peak_kib = |index| {
        let status = fs::read_to_string(format!("/proc/{}/status", server.dev.process_of(index))).unwrap();
        status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap().parse::<i64>().unwrap()
    };
    let (mut client, web, film) = (server.bind("user", "film"), server.web(node), bytes(100 * MIB));
    let before: Vec<i64> = (0..nodes).map(peak_kib).collect();
    let slot = client.upload(web, &film);
    slot.get(web).has(&film);
    let growth: Vec<i64> = (0..nodes).map(|index| peak_kib(index) - before[index]).collect();
    println!("the peak memory of the nodes grew by {growth:?} KiB");
    assert!(growth.iter().all(|kib| *kib < 24 * 1024), "{growth:?}");
}

#[test]
fn a_large_file_passes_a_node_without_a_replica_in_constant_memory() {
    let server = cluster(4);
    let mut bystanders = Bystanders::of(&server);
    let outsider = without_replica(&server);
    let expected = [1, 2, 3, 4].map(|node| usize::from(node != outsider));
    pass_100_mib(&server, outsider);
    bystanders.still_chat();
    let copies = || [1, 2, 3, 4].map(|node| on_disk(&server.dev.node_dir(node)).len());
    within(STEP_LIMIT, "copies on the voters only", || (copies() == expected).then_some(()));
}

#[test]
fn a_node_without_a_replica_keeps_a_file_until_the_voters_have_it() {
    let server = cluster(4);
    let outsider = without_replica(&server);
    let voters = Vec::from_iter((1..=4).filter(|node| *node != outsider).map(|node| server.dev.node_dir(node)));
    voters.iter().for_each(|node| block_drafts(node));
    server.bind("user", "files").slot(4, "").unwrap().put(server.web(outsider), b"only").is(503, "");
    voters[..2].iter().for_each(|node| unblock_drafts(node));
    within(STEP_LIMIT, "the handover", || on_disk(&server.dev.node_dir(outsider)).is_empty().then_some(()));
    assert_eq!(Vec::from_iter(voters.iter().map(|node| on_disk(node).len())), [1, 1, 0]);
}

#[test]
fn an_upload_needs_a_majority_and_missing_or_damaged_copies_are_fetched() {
    let (server, picture) = (cluster(3), bytes(MIB));
    let [first, second, third] = [1, 2, 3].map(|node| server.dev.node_dir(node));
    let slot = server.bind("user", "files").slot(MIB, "image/png").unwrap();
    [&second, &third].into_iter().for_each(|node| block_drafts(node));
    slot.put(server.web(1), &picture).is(503, "storage for files has failed");
    slot.get(server.web(1)).is(404, "");
    unblock_drafts(&second);
    slot.put(server.web(1), &picture).is(201, "");
    server.dev.admin(1).await_status_with("node 3: has yet to fetch 1 of the uploaded files");

    let copy = on_disk(&first).remove(0);
    fs::write(&copy, vec![0; MIB]).unwrap();
    slot.request(server.web(1), "GET", "Range: bytes=500000-\r\n").is(206, "").has(&picture[500_000..]);
    slot.get(server.web(3)).has(&picture);
    unblock_drafts(&third);
    server.dev.admin(1).await_status_with("\"healthy\"");
    assert!([copy, on_disk(&third).remove(0)].iter().all(|copy| fs::read(copy).unwrap() == picture));
}

#[test]
fn a_node_leaves_only_when_the_others_have_its_files() {
    let [old_dir, new_dir] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    // The Raft log arrives long before these bytes.
    let (mut old, film) = (serve(old_dir.path(), "", &[]), bytes(20 * MIB));
    let slot = uploader(&old).upload(web(&old), &film);
    old.admin().invite(&new_dir.path().join("data"));
    let new = serve(new_dir.path(), "", &[]);
    CONCLAVE.run(&new.dir, &["cluster", "remove", "1"]).success();
    old.await_said("removed from");
    old.wait();
    slot.get(web(&new)).has(&film);
}

#[test]
fn an_upload_during_a_move_needs_a_majority_of_the_future_voters() {
    let server = cluster(4);
    let (new, dir) = (without_replica(&server), |node| server.dev.node_dir(node));
    let [leaving, staying, failing] = Vec::from_iter((1..=4).filter(|node| *node != new))[..] else { unreachable!() };
    [failing, new].into_iter().for_each(|node| block_drafts(&dir(node)));
    let (mut client, web) = (server.bind("user", "files"), server.web(staying));
    // The move cannot end while only one future voter has this file.
    client.upload(web, b"before");
    let slot = client.slot(6, "").unwrap();
    AdminClient::connect(&dir(staying)).unwrap().obtain(&RemoveNode::unconfirmed(leaving as u32)).unwrap();
    server.dev.admin(staying).await_status(&format!("a move from {leaving} to {new}"), |status: &ClusterStatus| {
        // The new replica is a learner only for a moment.
        let shard = &status.groups[1];
        shard.learners.iter().chain(&shard.voters).any(|node| *node as usize == new)
    });
    slot.put(web, b"during").is(503, "");
    unblock_drafts(&dir(new));
    slot.put(web, b"during").is(201, "");
    assert!(on_disk(&dir(new)).iter().any(|copy| fs::read(copy).is_ok_and(|bytes| bytes == b"during")));
}

#[test]
fn a_failed_deletion_is_retried() {
    let root = tempfile::tempdir().unwrap();
    let (node, disk) = serve_on_faulty_disk(root.path(), "", &Orders::default());
    let slot = uploader(&node).upload(web(&node), b"picture");

    disk.order(&Orders::fail("unlink@files/0/:1:EIO")).unwrap();
    CONCLAVE.run(&node.dir, &["file", "delete", &slot.url, "--now"]).success();
    within(STEP_LIMIT, "further attempts", || (disk.failed().unwrap() >= 3).then_some(()));

    disk.order(&Orders::default()).unwrap();
    within(STEP_LIMIT, "the deletion", || on_disk(&node.dir).is_empty().then_some(()));
}

#[test]
fn a_power_loss_takes_no_acknowledged_file() {
    let root = tempfile::tempdir().unwrap();
    let (mut node, disk) = serve_on_faulty_disk(root.path(), "", &Orders::default());
    let slot = uploader(&node).upload(web(&node), b"picture");
    node.end(Signal::KILL);
    disk.lose_power(None).unwrap();
    slot.get(web(&serve(root.path(), "", &[]))).has(b"picture");
}

#[test]
fn files_stop_long_before_talk_does_and_a_failed_write_ends_no_process() {
    let root = tempfile::tempdir().unwrap();

    let orders = |taken: u64| Orders { volume: Some(LimitedVolume { size: 200 << 20, taken: taken << 20 }), ..Orders::default() };
    let (node, disk) = serve_on_faulty_disk(root.path(), "[limits]\ndisk_reserve_bytes = 30000000", &orders(0));
    let (mut client, web, picture) = (uploader(&node), web(&node), bytes(MIB));
    let [half, slot] = [100 * MIB, MIB].map(|size| client.slot(size, "").unwrap());
    let under_way = half.begin_put(web, 100 * MIB);
    slot.put(web, &picture).is(507, "no space");

    // Less than twice the reserve is free, but more than the reserve.
    disk.order(&orders(145)).unwrap();
    Response::after(under_way, &picture).is(507, "no space");
    let refusal = within(STEP_LIMIT, "a refused slot", || client.slot(1, "").err());
    assert!(refusal.contains("type='wait'") && refusal.contains("no space for this file"), "{refusal}");
    client.create_room("talk", "Ada");
    client.say("talk", "still here");

    for (fault, status) in [("write@drafts:1:ENOSPC", 507), ("sync@drafts:1:EIO", 503)] {
        disk.order(&Orders { fail: Some(fault.to_owned()), ..orders(0) }).unwrap();
        slot.put(web, &picture).is(status, "");
        assert_eq!(on_disk(&node.dir).len(), 0);
    }

    // An upload does without an allocation ahead.
    disk.order(&Orders { fail: Some("fallocate@drafts:1:ENOSPC".to_owned()), ..orders(0) }).unwrap();
    slot.put(web, &picture).is(201, "");
    assert!(fs::read(on_disk(&node.dir).remove(0)).unwrap() == picture);
}

#[test]
fn a_backup_has_the_records_and_by_default_the_bytes() {
    let [dir, whole_dir, bare_dir] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let (node, picture) = (serve(dir.path(), "", &[]), bytes(MIB + 1));
    let mut client = uploader(&node);
    let damaged = client.upload(web(&node), &picture);
    fs::write(on_disk(&node.dir).remove(0), vec![0; picture.len()]).unwrap();
    let slot = client.upload(web(&node), &picture);
    let restored = |dir: &Path, flags: &[&str], expected: &str| {
        let backup = dir.join("backup").display().to_string();
        let (is_made, said) = CONCLAVE.run(&node.dir, &[&["backup", "create", &backup], flags].concat()).outcome();
        assert!(is_made && said.contains(expected), "{said}");
        CONCLAVE.run(&dir.join("data"), &["backup", "restore", &backup]).success();
        serve(dir, "", &[])
    };

    let earlier = dir.path().join("earlier");
    node.admin().run(&format!("backup create {} --no-files", earlier.display())).success();
    let earlier_bytes = fs::read(&earlier).unwrap();
    node.admin().fails(&format!("backup create {}", earlier.display()), "earlier.incomplete");
    assert!(fs::read(&earlier).unwrap() == earlier_bytes);
    CONCLAVE.command(&["backup", "check"]).arg(dir.path().join("earlier.incomplete")).execute().failure();

    let whole = restored(whole_dir.path(), &["--accept-loss"], "the backup lacks 1 of 2 files");
    let bare = restored(bare_dir.path(), &["--no-files"], "lacks 2 of 2 files: to add them, back up with `--files`");
    whole.admin().await_status_with("no replica has 1 of the uploaded files");
    slot.get(web(&whole)).has(&picture);
    damaged.get(web(&whole)).is(404, "");
    slot.get(web(&bare)).is(404, "");
    bare.admin().await_status_with("\"healthy\"");
    slot.put(web(&bare), &picture).is(201, "");
    slot.get(web(&bare)).has(&picture);
}

#[test]
fn a_backup_spares_the_nodes_reserve_and_files_that_do_not_fit_raise_an_alarm() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = serve(dir.path(), "", &[]);
    uploader(&node).upload(web(&node), &bytes(MIB));
    let data = node.dir.clone();
    let backup = dir.path().join("backup").display().to_string();
    let back_up = |flags: &[&str]| CONCLAVE.run(&data, &[&["backup", "create", "/dev/null"], flags].concat()).outcome();

    // Twice this reserve is more than the disk has free.
    let reserve = conclave_raft::directory::Volume::of(&data).unwrap().free / 4 * 3;
    let settings = format!("{WITH_METRICS}limits.disk_reserve_bytes = {reserve}");
    node.end(Signal::TERM);
    node = serve(dir.path(), &settings, &[]);
    node.admin().fails(&format!("backup create {backup}"), "the node on this disk needs the last");
    assert!(fs::read_dir(dir.path()).unwrap().flatten().all(|entry| !entry.file_name().to_string_lossy().contains("backup")));

    let (is_made, said) = back_up(&["--free-bytes", "2000000"]);
    assert!(!is_made && said.contains("2 MB of uploaded files did not fit") && said.contains("--no-files"), "{said}");
    Monitor::of(&node).await_alarm("backup_incomplete", true);

    node.end(Signal::TERM);
    node = serve(dir.path(), &settings, &[]);
    Monitor::of(&node).await_alarm("backup_incomplete", true);

    assert!(back_up(&["--files"]).1.contains("with 1 of 1 uploaded"));
    Monitor::of(&node).await_alarm("backup_incomplete", false);
}

#[test]
fn a_backup_whose_files_do_not_fit_expires_no_whole_one() {
    fn story(bug: Option<&'static str>) {
        let mut cluster = Cluster::new(CONCLAVE, 1, WITH_UPLOADS);
        plant(&mut cluster, bug);
        cluster.start([1]);
        uploader(cluster.node(1)).upload(web(cluster.node(1)), &bytes(MIB));

        let path = |day: u32| cluster.root().join(format!("chat-2027-01-0{day}.backup"));
        let back_up = |day, flag| cluster.run(1, &format!("backup create --keep 1 {flag} {}", path(day).display()));
        back_up(1, "--files").success();
        let made = cluster.admin(1).status().unwrap()["last_backup"].clone();

        let (is_made, said) = back_up(2, "--free-bytes=2000000").outcome();
        assert!(path(1).exists(), "the only backup with the files has expired");
        assert!(!is_made && said.contains("02.backup.incomplete"), "{said}");
        assert_eq!(cluster.admin(1).status().unwrap()["last_backup"], made);
        CONCLAVE.command(&["backup", "check"]).arg(path(2).with_extension("backup.incomplete")).execute().failure();

        back_up(3, "--no-files").success();
        assert!(!path(1).exists());
    }

    story(None);
    assert_fails_with(&["the only backup with the files has expired"], || story(Some("unfit-files-uncounted")));
}

#[test]
fn a_backup_at_another_node_ends_the_alarm_of_an_incomplete_one() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 2, &[("CONCLAVE_SHARDS", "1")]);
    server.bind("user", "files").upload(server.web(1), &bytes(MIB));
    let back_up = |node, free_bytes| server.dev.on(node, &["backup", "create", "/dev/null", "--free-bytes", free_bytes]);

    server.dev.admin(1).succeeds("backup create /dev/null --free-bytes 2000000 --accept-loss", "with 0 of 1 uploaded");
    server.dev.admin(2).await_status_with("backup_incomplete");

    // Backups of the same second count as one.
    within(STEP_LIMIT, "the end of the alarm", || {
        assert!(back_up(2, "3000000").contains("with 1 of 1 uploaded"));
        (!server.dev.status(1)?.to_string().contains("backup_incomplete")).then_some(())
    });
}
