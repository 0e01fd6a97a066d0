//! The status and the commands count a replica as behind while it lacks an archive that another one has.

use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use conclave_archive::{Archive, Record, Remains};
use conclave_server::admin::cluster::ClusterStatus;
use conclave_testkit::{Finished, Serving, poll, within};
use rustix::process::Signal;

use crate::archive::{files, log_in, make_room, synced_segment, texts};
use crate::common::CONCLAVE;
use crate::common::files::{on_disk, web};
use crate::rolling::{LIMIT, Machines};

/// Nodes with one shard, whose archive has messages from before the newest checkpoint.
struct Site {
    machines: Machines,
    nodes: Vec<Serving>,
}

impl Site {
    fn new(count: usize) -> Site {
        let mut site = Site { machines: Machines::new(count), nodes: Vec::new() };
        for machine in 0..count {
            site.nodes.push(site.start(machine).listening());
        }
        site.run(0, "wait --timeout 90").success();

        let mut owner = make_room(&site.nodes[0]);
        ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
        site.nodes[..3].iter().for_each(|node| drop(synced_segment(node)));
        site
    }

    fn start(&self, machine: usize) -> Serving {
        let uploads = "websocket = [\"127.0.0.1:0\"]\nfiles_url = \"http://localhost/files\"\n";
        self.machines.start_with(machine, 1, &format!("{uploads}shards = 1\ninitial_nodes = 1\n[limits]\nlog_entries_kept = 0\n"))
    }

    fn run(&self, machine: usize, words: &str) -> Finished {
        self.machines.command(machine, &Vec::from_iter(words.split(' '))).output().unwrap().into()
    }

    /// Stops a node, and deletes its archive. Its state then names messages that it lacks, as after a snapshot.
    fn lose_archive(&mut self, machine: usize) {
        self.nodes[machine].end(Signal::TERM);
        fs::remove_dir_all(self.nodes[machine].dir.join("archive/0")).unwrap();
    }

    /// Kills node 3, and lets a repair give its replica to node 4.
    fn replace_third_node(&mut self) {
        CONCLAVE.run(&self.nodes[0].dir, &["settings", "set", "repair_after_seconds", "1"]).success();
        self.nodes[2].end(Signal::KILL);
        self.await_status("node 3 is down, and other nodes have replaced its replicas");
        self.run(0, "wait --timeout 90").success();

        CONCLAVE.run(&self.nodes[0].dir, &["settings", "set", "repair_after_seconds", "0"]).success();
    }

    /// Makes each fetch of a node fail, until the returned directory is removed.
    fn block_fetches(&self, machine: usize) -> PathBuf {
        let obstacle = self.nodes[machine].dir.join("archive/0.fetched");
        fs::create_dir(&obstacle).unwrap();
        obstacle
    }

    #[track_caller]
    fn await_status(&self, part: &str) -> ClusterStatus {
        poll(LIMIT, Duration::from_millis(100), || {
            let status = CONCLAVE.run(&self.nodes[1].dir, &["cluster", "status", "--json"]).stdout;
            if status.contains(part) { Ok(serde_json::from_str(&status).unwrap()) } else { Err(status) }
        })
    }
}

#[test]
fn no_command_releases_a_node_while_another_lacks_the_archive() {
    let mut site = Site::new(3);
    site.lose_archive(2);
    let obstacle = site.block_fetches(2);
    site.nodes[2] = site.start(2).listening();

    let lack = "node 3: has yet to fetch archives of shard 0 (1 kB left; the last attempt failed at copying from node";
    site.await_status(lack);
    for words in ["can-stop 1", "wait --timeout 0", "wait 3 --timeout 0", "roll --run true --timeout 0"] {
        let (agrees, said) = site.run(0, words).outcome();
        assert!(!agrees && said.contains(lack), "{words}: {said}");
    }

    let mut hook = site.machines.command(0, &["drain", "--self", "--when-safe", "--wait"]).stdout(Stdio::null()).spawn().unwrap();
    site.await_status("node 1: the stop of node 1 waits");
    assert!(site.nodes[0].await_said("the stop of node 1 waits").contains(lack));

    fs::remove_dir(obstacle).unwrap();
    assert!(hook.wait().unwrap().success());
    assert_eq!(files(&site.nodes[2].dir), files(&site.nodes[0].dir));
    assert!(!site.run(1, "status --json").success().contains("stop_waits"));
}

#[test]
fn a_home_returns_to_its_node_only_with_the_archive() {
    let mut site = Site::new(3);
    let preferred = within(LIMIT, "a preferred home", || site.await_status("healthy").groups[1].preferred);
    let machine = preferred as usize - 1;
    site.lose_archive(machine);
    let obstacle = site.block_fetches(machine);
    site.nodes[machine] = site.start(machine).listening();

    assert!(!site.run(machine, "wait --timeout 5").outcome().0);
    assert_eq!(texts(&mut log_in(&site.nodes[machine])), "night rain door");

    fs::remove_dir(obstacle).unwrap();
    site.nodes[machine].await_said("this node is becoming the shard's home");
}

#[test]
fn a_voter_leaves_only_when_its_successor_has_the_archive() {
    let site = Site::new(4);

    // A log that still had the messages would fill the successor's archive. Each node purges its log before its next checkpoint.
    let mut owner = log_in(&site.nodes[0]);
    owner.enter("annals", "Ada");
    owner.say("annals", "again");
    assert_eq!(texts(&mut owner), "night rain door again");
    site.nodes[..3].iter().for_each(|node| drop(synced_segment(node)));

    let obstacle = site.block_fetches(3);
    site.run(1, "remove 3").success();

    site.await_status("the last attempt failed");
    let (is_removed, said) = site.run(1, "remove 3 --wait --timeout 1").outcome();
    assert!(!is_removed && said.contains("node 3 still has replicas; node 4: has yet to fetch archives"), "{said}");
    assert!(!files(&site.nodes[2].dir).is_empty());

    fs::remove_dir(obstacle).unwrap();
    site.run(1, "wait --timeout 90").success();
    assert_eq!(files(&site.nodes[3].dir), files(&site.nodes[0].dir));
}

#[test]
fn a_gap_that_no_node_can_fill_holds_nothing_up_and_the_rest_is_still_copied() {
    let mut site = Site::new(3);
    (0..3).for_each(|machine| site.lose_archive(machine));
    site.nodes = (0..3).map(|machine| site.start(machine)).collect();
    site.run(0, "wait --timeout 90").success();
    site.await_status("nodes 1, 2, 3: no replica has a part of the archive of shard 0");
    // It refuses for a moment while the home moves back.
    within(LIMIT, "the consent of can-stop", || site.run(0, "can-stop 3").outcome().0.then_some(()));

    let mut owner = log_in(&site.nodes[0]);
    owner.enter("annals", "Ada");
    owner.say("annals", "another door");
    synced_segment(&site.nodes[2]);
    site.lose_archive(2);
    site.nodes[2] = site.start(2).listening();
    site.nodes[2].await_said("will be fetched");
    site.run(0, "wait 3 --timeout 90").success();
    assert_eq!(files(&site.nodes[2].dir), files(&site.nodes[0].dir));

    site.nodes[2].end(Signal::TERM);
    site.run(2, "accept-loss --archives").success();
    site.nodes[2] = site.start(2).listening();
    site.nodes[..2].iter().for_each(|node| drop(node.await_said("the archive is complete again")));
    assert_eq!(texts(&mut log_in(&site.nodes[0])), "another door");
}

#[test]
fn a_replaced_voter_returns_with_the_last_copy_and_deletes_it_only_when_the_others_have_it() {
    let mut site = Site::new(4);
    site.replace_third_node();
    synced_segment(&site.nodes[3]);
    let voters = [0, 1, 3];
    voters.iter().for_each(|machine| site.lose_archive(*machine));
    site.nodes = (0..4).map(|machine| site.start(machine)).collect();

    site.nodes[2].await_said("deleted the archive of a replica that has moved");
    voters.iter().for_each(|machine| drop(site.nodes[*machine].await_said("the archive is complete again")));
    site.run(0, "wait --timeout 90").success();
    assert_eq!(texts(&mut log_in(&site.nodes[0])), "night rain door");
    assert!(!site.nodes[2].dir.join("archive/0").exists());
}

#[test]
fn a_replaced_voter_brings_back_what_the_others_have_given_up() {
    let mut site = Site::new(4);
    site.replace_third_node();
    synced_segment(&site.nodes[3]);
    let whole = files(&site.nodes[2].dir);

    for machine in [0, 1, 3] {
        let segment = synced_segment(&site.nodes[machine]);
        site.nodes[machine].end(Signal::KILL);
        fs::remove_file(segment).unwrap();
        site.run(machine, "accept-loss --archives").success();
    }
    site.nodes = (0..4).map(|machine| site.start(machine)).collect();

    site.nodes[2].await_said("deleted the archive of a replica that has moved");
    for machine in [0, 1, 3] {
        within(LIMIT, "the messages of the replaced voter", || (files(&site.nodes[machine].dir) == whole).then_some(()));
    }
}

#[test]
fn a_replaced_voter_supplies_its_outdated_copy_while_a_voter_is_down() {
    let mut site = Site::new(4);
    let mut owner = log_in(&site.nodes[0]);
    let slot = owner.upload(web(&site.nodes[2]), b"picture");
    site.replace_third_node();
    let outdated = files(&site.nodes[2].dir);

    owner.enter("annals", "Ada");
    owner.say("annals", "again");
    for node in &site.nodes[..2] {
        within(LIMIT, "the new message in the archive", || (files(&node.dir) != outdated).then_some(()));
        synced_segment(node);
    }

    site.nodes[3].end(Signal::KILL);
    (0..2).for_each(|machine| site.lose_archive(machine));
    for machine in [0, 1, 3] {
        fs::remove_dir_all(site.nodes[machine].dir.join("files")).unwrap();
    }
    (0..3).for_each(|machine| site.nodes[machine] = site.start(machine));

    for node in &site.nodes[..2] {
        within(LIMIT, "the messages of the replaced voter", || (files(&node.dir) == outdated).then_some(()));
    }
    within(LIMIT, "the handover", || on_disk(&site.nodes[2].dir).is_empty().then_some(()));
    assert_eq!(files(&site.nodes[2].dir), outdated);

    let (is_removed, said) = site.run(0, "remove 3 --wait --timeout 0").outcome();
    assert!(!is_removed && said.contains("node 3 may have the only copy"), "{said}");

    site.nodes[3] = site.start(3);
    site.nodes[2].await_said("deleted the archive of a replica that has moved");
    site.run(0, "wait --timeout 90").success();
    assert_eq!(texts(&mut log_in(&site.nodes[0])), "night rain door again");
    slot.get(web(&site.nodes[0])).has(b"picture");
}

#[test]
fn two_histories_raise_an_alarm_until_one_is_moved_away() {
    let mut site = Site::new(3);
    let dirs = [0, 2].map(|machine| site.nodes[machine].dir.join("archive/0"));
    let mut records: Vec<Record> = Remains::of([dirs[0].clone()]).unwrap().map(Result::unwrap).collect();
    records[0].time_ms += 1;

    site.lose_archive(2);
    Archive::open(&dirs[1]).unwrap().append_all(&records).unwrap();
    site.nodes[2] = site.start(2).listening();
    site.nodes[0].end(Signal::TERM);
    Archive::open(&dirs[0]).unwrap().mark_uncompared().unwrap();
    site.nodes[0] = site.start(0).listening();
    site.await_status("the archive of shard 0 has two histories: node 3 contradicts");

    site.lose_archive(2);
    site.nodes[2] = site.start(2).listening();
    site.nodes[2].await_said("the archive is complete again");
    assert_eq!(files(&site.nodes[2].dir), files(&site.nodes[0].dir));
    within(LIMIT, "the end of the alarm", || (!site.run(1, "status --json").stdout.contains("archive_conflict")).then_some(()));
}
