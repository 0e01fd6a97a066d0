//! A site grows from one machine. The second is a learner until there is a third.

use std::ops::ControlFlow;

use conclave_daemon::admin::cluster::{ClusterStatus, RaftGroupRow};
use conclave_preload::Orders;
use conclave_testkit::{CLUSTER_LIMIT, Cluster, within};
use serde::Deserialize;
use serde_json::Value;

use crate::archive::{files, log_in, make_room, texts};
use crate::common::files::{WITH_UPLOADS, web};
use crate::common::{CONCLAVE, RawClient};
use crate::faulty_disk;

fn await_members(cluster: &Cluster, machine: usize, voters: &[u32], learners: &[u32]) {
    cluster.admin(machine).await_status("the members", |status: &ClusterStatus| {
        status.groups.iter().all(|group| group.voters == voters && group.learners == learners && !group.is_moving())
    });
}

/// Returns the owner of a room with one message.
fn two_of(machines: usize) -> (Cluster, RawClient) {
    let mut cluster = Cluster::new(CONCLAVE, machines, WITH_UPLOADS);
    cluster.start([1]);
    let mut owner = make_room(cluster.node(1));
    owner.say("annals", "night");

    cluster.start_unbalanced([2]);
    cluster.admin(2).succeeds("cluster wait --timeout 90", "as safe as one machine");
    await_members(&cluster, 1, &[1], &[2]);
    (cluster, owner)
}

#[test]
fn the_first_machine_serves_when_the_second_dies_and_removes_it() {
    let (mut cluster, mut owner) = two_of(2);
    assert_eq!(files(&cluster[2].data), files(&cluster[1].data));
    cluster.admin(1).run("cluster can-stop 2").success();
    cluster.admin(1).fails("cluster can-stop 1", "quorum");

    cluster.crash([2]);
    owner.say("annals", "rain");
    owner.upload(web(cluster.node(1)), b"picture");

    cluster.admin(1).succeeds("cluster remove 2 --wait --timeout 90", "is removed");
    await_members(&cluster, 1, &[1], &[]);

    let identity = cluster[1].data.join("raft/identity");
    within(CLUSTER_LIMIT, "the note", || std::fs::read_to_string(&identity).ok().filter(|text| text.contains("alone = true")));
    cluster.stop([1]);
    cluster.admin(1).succeeds("cluster accept-loss", "No corruption found");
}

#[test]
fn a_third_machine_gives_all_a_vote_but_not_while_the_second_is_down() {
    let (mut cluster, mut owner) = two_of(3);
    cluster.crash([2]);
    cluster.start_unbalanced([3]);
    within(CLUSTER_LIMIT, "a copy", || (files(&cluster[3].data) == files(&cluster[1].data)).then_some(()));

    cluster.crash([3]);
    owner.say("annals", "rain");

    cluster.start([2, 3]);
    await_members(&cluster, 2, &[1, 2, 3], &[]);
    cluster.crash([1]);
    cluster.admin(2).await_status("new leaders", |status: &ClusterStatus| status.groups.iter().all(|group| group.is_led()));
    assert_eq!(texts(&mut log_in(cluster.node(2))), "night rain");
}

#[test]
fn the_removal_of_the_sole_voter_promotes_its_learner() {
    let (mut cluster, mut owner) = two_of(2);
    let slot = owner.upload(web(cluster.node(1)), b"picture");

    cluster.admin(2).succeeds("cluster remove 1 --wait --timeout 90", "is removed");
    assert!(cluster[1].await_exit().success());

    await_members(&cluster, 2, &[2], &[]);
    assert_eq!(texts(&mut log_in(cluster.node(2))), "night");
    slot.get(web(cluster.node(2))).has(b"picture");
}

/// How a newcomer fails.
#[derive(Clone, Copy, Debug)]
enum Failure {
    /// It is killed. Each sync is a step.
    Killed,
    /// Its disk is full. Each call that takes space is a step.
    Filled,
}

/// Lets the last of `machines` fail at a `step` of its join. Breaks if the join has fewer steps.
fn fail_join(machines: usize, failure: Failure, step: u32) -> ControlFlow<()> {
    let mut cluster = Cluster::new(CONCLAVE, machines, WITH_UPLOADS);
    cluster.start([1]);
    let mut owner = make_room(cluster.node(1));
    owner.say("annals", "night");
    let early = owner.upload(web(cluster.node(1)), b"early");
    cluster.grow(2..machines);

    let orders = match failure {
        // A call that hangs keeps the node at its step until the kill.
        Failure::Killed => Orders { slow_fail_ms: Some(3_600_000), ..Orders::fail(&format!("sync:{step}:EIO")) },
        Failure::Filled => Orders::fail(&format!("space:{step}:ENOSPC")),
    };
    let disk = faulty_disk::attach(&mut cluster[machines], orders);
    cluster.spawn([machines]);

    let has_joined = || cluster.admin(1).status().is_ok_and(|status| has_all_members(&status, machines));
    within(CLUSTER_LIMIT, "the step", || (disk.hit().is_some() || has_joined()).then_some(()));
    let Some(hit) = disk.hit() else { return ControlFlow::Break(()) };
    println!("{failure:?} at {hit}");

    if let Failure::Killed = failure {
        cluster.crash([machines]);
    }
    owner.say("annals", "rain");
    owner.upload(web(cluster.node(1)), b"late").get(web(cluster.node(1))).has(b"late");
    early.get(web(cluster.node(1))).has(b"early");
    assert_eq!(texts(&mut owner), "night rain");

    cluster.run(1, "user add newer").success();

    // With two voters, the next failure would stop the site.
    let status = ClusterStatus::deserialize(cluster.admin(1).status().unwrap()).unwrap();
    assert!(status.groups.iter().all(|group| group.voters.len() != 2), "{:?}", status.groups);
    ControlFlow::Continue(())
}

/// Whether the join has ended: each group has all `machines`, and each of them has all data.
fn has_all_members(status: &Value, machines: usize) -> bool {
    let status = ClusterStatus::deserialize(status).unwrap();
    let is_complete = |group: &RaftGroupRow| group.voters.len() + group.learners.len() == machines && !group.is_moving();
    status.groups.iter().all(is_complete) && status.view().is_settled()
}

fn fail_each_step(machines: usize, failure: Failure) {
    let steps = (1..).take_while(|step| fail_join(machines, failure, *step).is_continue()).count();
    assert!(steps >= 10, "a join has only {steps} steps");
}

#[test]
fn the_first_machine_serves_wherever_the_second_is_killed() {
    fail_each_step(2, Failure::Killed);
}

#[test]
fn the_first_machine_serves_wherever_the_second_disk_fills() {
    fail_each_step(2, Failure::Filled);
}

#[test]
fn the_first_machine_serves_wherever_the_third_is_killed() {
    fail_each_step(3, Failure::Killed);
}

#[test]
fn the_first_machine_serves_wherever_the_third_disk_fills() {
    fail_each_step(3, Failure::Filled);
}
