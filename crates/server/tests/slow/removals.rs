//! `cluster remove` beside small and hung disks, and with mistakes.

use std::fs;

use conclave_preload::Orders;
use conclave_server::admin::cluster::ClusterStatus;
use conclave_testkit::Serving;

use crate::archive::{log_in, make_room, texts};
use crate::bad_hour::{await_status, expect};
use crate::common::files::web;
use crate::rolling::Machines;
use crate::zones::{nearly_full, start_on_disk};

const SETTINGS: &str = "websocket = [\"127.0.0.1:0\"]\nfiles_url = \"http://localhost/files\"\nshards = 1\ninitial_nodes = 1\n";

fn start(machines: &Machines, count: usize) -> Vec<Serving> {
    (0..count).map(|machine| machines.start_with(machine, 1, SETTINGS).listening()).collect()
}

fn is_moving(status: &ClusterStatus) -> bool {
    status.groups.iter().any(|group| group.shard.is_some() && group.is_moving())
}

#[test]
fn a_removal_needs_space_and_can_be_cancelled_while_the_node_serves() {
    let machines = Machines::new(4);
    let mut nodes = start(&machines, 3);
    let (small, disk) = start_on_disk(&machines, 3, SETTINGS, &nearly_full());
    expect(&small, "cluster wait --timeout 90", true, "");
    let mut owner = make_room(&nodes[2]);
    let slot = owner.upload(web(&nodes[2]), b"picture");

    for words in ["9", "9 --dry-run", "9 --cancel"] {
        expect(&small, &format!("cluster remove {words}"), false, "there is no node 9");
    }
    for words in ["3", "3 --accept-loss", "3 --dry-run"] {
        expect(&small, &format!("cluster remove {words}"), false, "lack the disk space; enlarge their volumes");
    }
    disk.order(&Orders::default()).unwrap();
    expect(&small, "cluster remove 3 --dry-run", true, "shard 0: 1,2,3 -> 1,2,4");
    expect(&small, "cluster remove 3 --cancel", true, "is not being removed");

    // The receiver cannot fetch the upload, and then another program fills its disk.
    let drafts = small.dir.join("files/drafts");
    fs::create_dir_all(small.dir.join("files")).and_then(|()| fs::write(&drafts, "")).unwrap();
    expect(&small, "cluster remove 3", true, "is being removed");
    await_status(&small, "the move", is_moving);
    disk.order(&nearly_full()).unwrap();
    await_status(&small, "the withdrawal of the move", |status| !is_moving(status));

    let said = expect(&small, "cluster remove 3 --wait --timeout 0", false, "1 of the shards to move");
    assert!(said.contains("lack the disk space"), "{said}");
    owner.say("annals", "night");
    expect(&small, "cluster remove 3 --cancel", true, "is a member again");
    expect(&small, "cluster wait 3 --timeout 90", true, "");
    owner.say("annals", "rain");

    fs::remove_file(drafts).unwrap();
    disk.order(&Orders::default()).unwrap();
    expect(&small, "cluster remove 3 --wait --timeout 90", true, "its directory can be deleted");
    nodes[2].await_said("draining this node");
    assert!(nodes[2].wait().success());
    assert_eq!(texts(&mut log_in(&small)), "night rain");
    slot.get(web(&small)).has(b"picture");
}

#[test]
fn a_sound_node_is_not_removed_beside_a_hung_disk() {
    let machines = Machines::new(3);
    let nodes = start(&machines, 2);
    let (third, disk) = start_on_disk(&machines, 2, SETTINGS, &Orders::default());
    expect(&third, "cluster wait --timeout 90", true, "");
    expect(&nodes[0], "cluster remove 2 --dry-run", true, "warning: two nodes remain");

    disk.order(&Orders { slow_sync_ms: Some(u64::MAX), ..Orders::default() }).unwrap();
    let said = expect(&nodes[0], "cluster remove 2", false, "meta and shard 0 would have no quorum with working disks and links");
    assert!(said.contains("disk of node 3 hangs"), "{said}");

    drop(third);
    expect(&nodes[0], "cluster remove 3 --wait --timeout 90", true, "its directory can be deleted");
}
