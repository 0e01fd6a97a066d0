//! The feed of events tells what the room has, whatever happens to the nodes and their disks. Where it cannot, it says so.

mod reader;

use std::fs;
use std::path::Path;
use std::process::Command;

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_preload::Clock;
use conclave_testkit::fixtures::unpack_all;
use conclave_testkit::{CLUSTER_LIMIT, Execute, Serving, WITHOUT_TLS, within};
use rustix::process::Signal;

use self::reader::Reader;
use crate::archive::{log_in, make_room, texts};
use crate::common::{CONCLAVE, RawClient, Reach};
use crate::full_disk::{MIB, Machine, is_full, variables};

const API: &str = "api = ['127.0.0.1:0']\n";

/// The last release without events.
const LEVEL_17: &str = "eca980ed";

const THREE_DAYS_MS: i64 = 3 * 24 * 3_600_000;

fn serve(machine: &Path, environment: &[(&str, &str)]) -> Serving {
    CONCLAVE.spawn_serve(machine, &format!("{WITHOUT_TLS}{API}shards = 1\n"), environment).listening()
}

fn restore(backup: &Path, machine: &Path) {
    CONCLAVE.at(&machine.join("data"), &["backup", "restore"]).arg(backup).execute().success();
}

/// Enters the room in a new session, and sends each word as a message.
fn speak(node: &Serving, nick: &str, words: &str) -> RawClient {
    let mut client = node.bind("user", nick);
    client.enter("annals", nick);
    words.split_whitespace().for_each(|word| client.say("annals", word));
    client
}

fn is_home(status: &ClusterStatus) -> bool {
    status.groups[1].leader == Some(status.told_by)
}

#[test]
fn the_feed_outlives_a_killed_home_and_its_disk() {
    let mut cluster = CONCLAVE.cluster_of_seeds(3, &format!("{API}shards = 1\nlimits.log_entries_kept = 0"));
    let status = cluster.admin(1).await_status("a home", ClusterStatus::are_leaders_heard);
    let home_number = status.groups[1].leader.unwrap();
    let home = cluster.all().find(|machine| cluster.node_number(*machine) == home_number).unwrap();
    let second = home % 3 + 1;
    let third = second % 3 + 1;

    let mut reader = Reader::begin(cluster.node(home));
    let mut absent = reader.clone();
    let mut owner = make_room(cluster.node(second));
    let _guest = speak(cluster.node(home), "Bruno", "night");
    reader.expect(cluster.node(home), "night");

    owner.say("annals", "rain");
    cluster.crash([home]);
    reader.expect(cluster.node(third), "rain");

    // The new replica gets a snapshot. It must fetch the events, and count on from the right number.
    let mut say = |word: &str| {
        owner.say("annals", word);
        reader.expect(cluster.node(third), word);
    };
    say("door");
    cluster.await_log_purged(&[second, third], "door", "wind", say);

    cluster.run(second, &format!("cluster remove {home_number} --yes")).success();
    cluster[home].lose_disk();
    cluster.start_unbalanced([home]);
    cluster.node(home).await_said("the archive is complete again");
    let is_healthy = |status: &ClusterStatus| status.nodes.len() == 3 && status.may_stop.len() == 3;
    cluster.admin(home).await_status("three healthy nodes", is_healthy);
    for survivor in [second, third] {
        cluster.run(survivor, "cluster drain --self").success();
    }
    cluster.admin(home).await_status("the home on the new disk", is_home);

    let _newcomer = speak(cluster.node(home), "Cleo", "dawn");
    reader.expect(cluster.node(home), "dawn");
    absent.expect(cluster.node(home), "night rain door wind dawn");
}

#[test]
fn a_restore_resets_only_later_cursors_and_expiry_is_reported() {
    let [old, new] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let backup = old.path().join("backup");
    let node = serve(old.path(), &[]);
    let mut early = Reader::begin(&node);
    let mut owner = make_room(&node);
    owner.say("annals", "night");
    early.expect(&node, "night");

    owner.say("annals", "rain");
    CONCLAVE.at(&node.dir, &["backup", "create"]).arg(&backup).execute().success();
    owner.say("annals", "unsaved");
    let mut late = early.clone();
    late.expect(&node, "rain unsaved");
    drop(node);

    // A restored node trusts its clock, so the events of the backup are three days old.
    let clock = Clock::new(&new.path().join("clock")).unwrap();
    let mut command = Command::new("conclave");
    clock.preload(&mut command);
    clock.set(THREE_DAYS_MS, 0).unwrap();
    restore(&backup, new.path());
    let node = serve(new.path(), &variables(&command));

    // The cursor is ahead of the shard's counter at first, and then names the number of another event.
    let mut prompt = late.clone();
    prompt.expect(&node, "events.reset");
    let mut guest = speak(&node, "Bruno", "door dawn");
    prompt.expect(&node, "door dawn");
    late.expect(&node, "events.reset door dawn");
    early.clone().expect(&node, "rain door dawn");

    node.admin().run("settings set archive_days 1 --now").success();
    node.await_said("archive files older than");
    guest.say("annals", "noon");
    early.expect(&node, "events.lost door dawn noon");
    assert_eq!(late.read(&node), "noon");
}

#[test]
fn an_accepted_loss_resets_the_feed() {
    // A checkpoint between the message and the kill saves the message. Then the test begins again.
    within(CLUSTER_LIMIT, "the loss of a message", || {
        let machine = tempfile::tempdir().unwrap();
        let mut node = serve(machine.path(), &[]);
        let mut early = Reader::begin(&node);
        let _owner = make_room(&node);
        let _guest = speak(&node, "Bruno", "night damaged rain");
        let mut late = early.clone();
        late.expect(&node, "night damaged rain");
        node.end(Signal::KILL);

        let segment = node.dir.join("raft/log/0000000000000001.segment");
        let mut bytes = fs::read(&segment).unwrap();
        let position = bytes.windows(7).position(|part| part == b"damaged").unwrap();
        bytes[position] ^= 1;
        fs::write(&segment, bytes).unwrap();
        node.admin().succeeds("cluster accept-loss", "Discarded:");

        let node = serve(machine.path(), &[]);
        if texts(&mut log_in(&node)) != "night" {
            return None;
        }
        let _newcomer = speak(&node, "Cleo", "door dawn");
        late.expect(&node, "events.reset door dawn");
        early.expect(&node, "night door dawn");
        Some(())
    });
}

#[test]
fn the_feed_reports_the_joins_that_a_full_disk_did_not_store() {
    let machine = Machine::new(1024 * MIB);
    let node = machine.start(0);
    let mut reader = Reader::begin(&node);
    let mut absent = reader.clone();
    let mut owner = make_room(&node);
    owner.say("annals", "night");

    machine.leave_free(&node, 16 * MIB);
    within(CLUSTER_LIMIT, "the alarm", || is_full(&node).then_some(()));
    let _guest = speak(&node, "Bruno", "");
    reader.expect(&node, "night events.lost");

    machine.leave_free(&node, 900 * MIB);
    within(CLUSTER_LIMIT, "the end of the alarm", || (!is_full(&node)).then_some(()));
    owner.say("annals", "rain");
    reader.expect(&node, "rain");
    absent.expect(&node, "night events.lost rain");
}

#[test]
fn a_cluster_from_before_the_feed_gets_events() {
    let mut releases = unpack_all(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released"));
    let release = releases.find(|release| release.commit == LEVEL_17).unwrap();
    let machine = tempfile::tempdir().unwrap();
    restore(&release.path().join("nodes1.backup"), machine.path());
    let node = CONCLAVE.serve(machine.path(), &format!("{WITHOUT_TLS}{API}"));

    node.admin().run("cluster upgrade").success();
    let mut reader = Reader::begin(&node);
    let mut owner = log_in(&node);
    owner.create_room("annals", "Ada");
    owner.say("annals", "night");
    reader.expect(&node, "night");
}
