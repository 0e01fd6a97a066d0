//! `cluster remove` beside small and hung disks, and with mistakes.

use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_preload::Orders;
use conclave_testkit::{Cluster, Finished};

use crate::archive::{log_in, make_room, texts};
use crate::common::CONCLAVE;
use crate::common::files::{WITH_UPLOADS, web};
use crate::faulty_disk::{self, nearly_full};

/// A replica may lack entries of this age, and still count as whole.
const APPLY_DELAY: Duration = Duration::from_millis(5500);

fn is_moving(status: &ClusterStatus) -> bool {
    status.groups.iter().any(|group| group.shard.is_some() && group.is_moving())
}

#[test]
fn a_removal_needs_space_and_can_be_cancelled_while_the_node_serves() {
    let mut cluster = Cluster::new(CONCLAVE, 4, WITH_UPLOADS);
    let disk = faulty_disk::attach(&mut cluster[4], nearly_full());
    cluster.grow(cluster.all());

    let small = cluster.admin(4);
    let mut owner = make_room(cluster.node(3));
    let slot = owner.upload(web(cluster.node(3)), b"picture");
    let uploaded = Instant::now();

    for words in ["9", "9 --dry-run", "9 --cancel"] {
        small.fails(&format!("cluster remove {words}"), "there is no node 9");
    }
    for words in ["3", "3 --accept-loss", "3 --dry-run"] {
        small.fails(&format!("cluster remove {words}"), "lack the disk space; enlarge their volumes");
    }
    disk.order(&Orders::default()).unwrap();
    small.succeeds("cluster remove 3 --dry-run", "shard 0: 1,2,3 -> 1,2,4");
    small.succeeds("cluster remove 3 --cancel", "is not being removed");

    // The receiver cannot fetch the upload, and then another program fills its disk.
    std::thread::sleep(APPLY_DELAY.saturating_sub(uploaded.elapsed()));
    let drafts = cluster[4].data.join("files/drafts");
    fs::create_dir_all(cluster[4].data.join("files")).and_then(|()| fs::write(&drafts, "")).unwrap();
    small.succeeds("cluster remove 3", "is being removed");
    small.await_status("the move", is_moving);
    disk.order(&nearly_full()).unwrap();
    small.await_status("the withdrawal of the move", |status| !is_moving(status));

    let said = small.fails("cluster remove 3 --wait --timeout 0", "1 of the shards to move");
    assert!(said.contains("lack the disk space"), "{said}");
    owner.say("annals", "night");
    small.succeeds("cluster remove 3 --cancel", "is a member again");
    small.run("cluster wait 3 --timeout 90").success();
    owner.say("annals", "rain");

    fs::remove_file(drafts).unwrap();
    disk.order(&Orders::default()).unwrap();
    small.succeeds("cluster remove 3 --wait --timeout 90", "its directory can be deleted");
    cluster.node(3).await_said("draining this node");
    assert!(cluster[3].await_exit().success());
    assert_eq!(texts(&mut log_in(cluster.node(4))), "night rain");
    slot.get(web(cluster.node(4))).has(b"picture");
}

#[test]
fn a_sound_node_is_not_removed_beside_a_hung_disk() {
    let mut cluster = Cluster::new(CONCLAVE, 3, WITH_UPLOADS);
    let disk = faulty_disk::attach(&mut cluster[3], Orders::default());
    cluster.grow(cluster.all());
    cluster.admin(1).succeeds("cluster remove 2 --dry-run", "warning: two nodes remain");

    disk.order(&Orders { slow_sync_ms: Some(u64::MAX), ..Orders::default() }).unwrap();
    let said = cluster.admin(1).fails("cluster remove 2", "meta and shard 0 would have no quorum with working disks and links");
    assert!(said.contains("disk of node 3 hangs"), "{said}");

    cluster.crash([3]);
    cluster.admin(1).succeeds("cluster remove 3 --wait --timeout 90", "its directory can be deleted");
}

#[test]
fn a_removal_that_ends_the_fault_tolerance_needs_a_confirmation() {
    let cluster = CONCLAVE.cluster(3, "shards = 1");
    let admin = cluster.admin(1);
    let at_terminal = |answer: &str| {
        let line = format!("'{}' cluster remove 3 --dir '{}'", CONCLAVE.0, cluster[1].data.display());
        let mut script = Command::new("script");
        script.args(["--quiet", "--return", "--command", &line, "/dev/null"]).stdin(Stdio::piped()).stdout(Stdio::piped());

        let mut process = script.spawn().unwrap();
        process.stdin.take().unwrap().write_all(answer.as_bytes()).unwrap();
        Finished::from(process.wait_with_output().unwrap()).outcome()
    };

    for words in ["3", "3 --wait", "3 --accept-loss"] {
        admin.fails(&format!("cluster remove {words}"), "add --yes");
    }
    let (is_removed, said) = at_terminal("\n");
    assert!(!is_removed && said.contains("survives no failure") && said.contains("[y/N]"), "{said}");
    admin.succeeds("cluster remove 3 --dry-run", "node 3 can be removed");

    let (is_removed, said) = at_terminal("y\n");
    assert!(is_removed && said.contains("node 3 is being removed"), "{said}");
    admin.run("cluster remove 3 --wait --timeout 90").success();

    // Two nodes have no tolerance to lose.
    admin.succeeds("cluster remove 2 --wait --timeout 90", "node 2 is removed");
}
