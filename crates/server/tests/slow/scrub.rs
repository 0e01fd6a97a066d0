//! Damage that no reader has met yet: `cluster verify` repairs it, and no removal makes it a loss.

use std::fs;
use std::path::{Path, PathBuf};

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_testkit::{CLUSTER_LIMIT, Cluster, Machine, within};

use crate::archive::{files, log_in, make_room, texts};
use crate::common::files::{Slot, WITH_UPLOADS, bytes, on_disk, web};
use crate::common::{CONCLAVE, between};

const FILE_BYTES: usize = 600_000;

/// Gives each node one segment and one upload.
fn fill(cluster: &Cluster) -> Slot {
    let mut owner = make_room(cluster.node(1));
    ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
    assert_eq!(texts(&mut owner), "night rain door");
    owner.upload(web(cluster.node(1)), &bytes(FILE_BYTES))
}

fn upload_at(machine: &Machine) -> PathBuf {
    let is_kept = |path: &PathBuf| path.parent().is_some_and(|dir| dir.ends_with("0"));
    within(CLUSTER_LIMIT, "a copy of the upload", || on_disk(&machine.data).into_iter().find(is_kept))
}

fn damage_message(machine: &Machine) {
    let (name, offset) = within(CLUSTER_LIMIT, "a copy of the message", || {
        let (name, segment) = files(&machine.data).pop_last()?;
        Some((name, segment.windows(6).position(|part| part == b">rain<")?))
    });
    overwrite(&machine.data.join("archive").join(name), offset);
}

fn last_scrub(cluster: &Cluster, node: usize) -> Option<u64> {
    let status: ClusterStatus = serde_json::from_value(cluster.admin(1).status().ok()?).unwrap();
    status.nodes[node - 1].inventory.as_ref()?.verified_at_ms
}

fn overwrite(path: &Path, offset: usize) {
    let file = fs::File::options().write(true).open(path).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, &[0xff], offset as u64).unwrap();
}

#[test]
fn verify_repairs_what_it_can_and_fails_on_the_rest() {
    let mut cluster = CONCLAVE.cluster(3, WITH_UPLOADS);
    fill(&cluster);
    assert_eq!(last_scrub(&cluster, 3), None);

    overwrite(&upload_at(&cluster[1]), 500_000);
    fs::remove_file(upload_at(&cluster[2])).unwrap();
    damage_message(&cluster[3]);
    let said = cluster.run(1, "cluster verify --timeout 90").success();
    for machine in cluster.all() {
        assert!(said.contains(&format!("node {machine}: found damage in 1 of its files")), "{said}");
        assert!(fs::read(upload_at(&cluster[machine])).unwrap() == bytes(FILE_BYTES));
    }
    assert_eq!(files(&cluster[3].data), files(&cluster[1].data));

    let verified_at = within(CLUSTER_LIMIT, "the time of the scrub", || last_scrub(&cluster, 3));
    cluster.crash([3]);
    let (is_verified, said) = cluster.run(1, "cluster verify --timeout 90").outcome();
    assert!(!is_verified && said.contains("node 3: unchecked, because it is down"), "{said}");

    cluster.start_unbalanced([3]);
    cluster.run(1, "cluster wait --timeout 90").success();
    assert_eq!(within(CLUSTER_LIMIT, "the time after a restart", || last_scrub(&cluster, 3)), verified_at);

    cluster.all().for_each(|machine| overwrite(&upload_at(&cluster[machine]), 0));
    let (is_verified, said) = cluster.run(1, "cluster verify --timeout 90").outcome();
    assert!(!is_verified && said.contains("no replica has 1 of the uploaded files"), "{said}");

    CONCLAVE.run(&cluster[1].data, &["file", "delete", &between(&said, "`conclave file delete ", " --now`"), "--now"]).success();
    within(CLUSTER_LIMIT, "the deletion", || cluster.all().all(|node| on_disk(&cluster[node].data).is_empty()).then_some(()));
    assert!(cluster.run(1, "cluster verify --slow --timeout 90").success().contains("found no damage"));
}

#[test]
fn a_removal_keeps_the_last_intact_copies_although_nobody_has_met_the_damage() {
    let cluster = CONCLAVE.cluster(3, WITH_UPLOADS);
    let slot = fill(&cluster);
    upload_at(&cluster[3]);
    overwrite(&upload_at(&cluster[1]), 500_000);
    fs::remove_file(upload_at(&cluster[2])).unwrap();
    (1..=2).for_each(|machine| damage_message(&cluster[machine]));

    cluster.run(1, "cluster remove 3 --yes --wait --timeout 90").success();
    for node in [cluster.node(1), cluster.node(2)] {
        slot.get(web(node)).has(&bytes(FILE_BYTES));
        assert_eq!(texts(&mut log_in(node)), "night rain door");
    }
}
